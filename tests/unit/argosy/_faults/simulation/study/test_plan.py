"""Each variant's recording gets its own file, with the extension that the user chose."""

import pytest

from argosy._faults.simulation.scenario import Scenario
from argosy._faults.simulation.study.plan import Plan


@pytest.mark.parametrize(
    ("given", "expected"),
    [("out/run.jsonl.gz", "out/run-keda.jsonl.gz"), ("v1.2.gz", "v1.2-keda.gz"), ("run", "run-keda")],
)
def test_a_variants_name_goes_before_the_extension(given, expected):
    scenarios = [Scenario(duration_s=1), Scenario(name="keda", duration_s=1)]
    assert [job.recording for job in Plan(scenarios, range(1, 2), recording=given).list_jobs()] == [given, expected]

"""Each check of `argosy explore` that needs no API fault finds its bug, and none blames a correct operator."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.root import ROOT

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]
OPERATORS = ROOT / "tests" / "operators"


def start(bugs: str, name: str = "shop") -> str:
    return shlex.join(["env", f"BUGS={bugs}", sys.executable, str(OPERATORS / f"{name}.py")])


def explore(bugs: str, results: Path, *flags: str, name: str = "shop") -> dict:
    command = [sys.executable, "-m", "argosy.cli", "explore", "--operator", start(bugs, name), "--nodes=1", "--json"]
    command += [f"--scenario={OPERATORS}/scenarios/{name}", f"--results={results}", "--patience=5s", *flags]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    return json.loads(done.stdout)


def test_a_correct_operator_passes_every_check(tmp_path: Path) -> None:
    report = explore("", tmp_path, "--fault=spec,actors,restart,crash-before", "--upgrade-from", start(""))
    assert [finding["summary"] for finding in report["findings"]] == []
    assert {point: result for point, result in report["points"].items() if result != "passed"} == {}
    assert len({point.partition(",")[0] for point in report["points"]}) == 14


@pytest.mark.parametrize(
    ("bug", "fault", "summary"),
    [
        ("write-loop", "restart", "never stops writing Shop default/corner"),
        ("error-status", "restart", "is left with status.phase Failed"),
        ("rejected", "restart", "is rejected with 422"),
        ("panic", "restart", "panics: panic: assignment to entry in nil map"),
        ("logged-error", "restart", "keeps logging an error: ERROR cannot render the page"),
        ("error-after-crash", "crash", "keeps logging an error: ERROR cannot render the page"),
        ("roll", "restart", "replaced the pods of Deployment default/web"),
        ("leftover", "update", "the change of spec.metrics is applied wrongly: ConfigMap default/metrics exists"),
        ("bad-value", "bad-value", 'status.phase "Failed" instead of "Open"'),
        ("child", "child-edited", "data.text of ConfigMap default/page is not restored"),
        ("foreign-label", "foreign-label", "removes that label from ConfigMap default/page"),
        ("foreign-finalizer", "foreign-finalizer", "removes that finalizer"),
        ("namespace-deleted", "namespace-deleted", "stays terminating"),
        ("pod-failed", "pod-failed", "the failed Pod default/till is not replaced"),
    ],
)
def test_a_bug_is_found(bug: str, fault: str, summary: str, tmp_path: Path) -> None:
    (finding,) = explore(bug, tmp_path, f"--fault={fault}")["findings"]
    assert summary in finding["summary"]


@pytest.mark.parametrize("bug", ["", "key"])
def test_a_deleted_sample_must_leave_no_key_in_a_shared_object(bug: str, tmp_path: Path) -> None:
    report = explore(bug, tmp_path, "--fault=restart", name="phone_book")
    found = ["ConfigMap default/book still has data." in finding["summary"] for finding in report["findings"]]
    assert (found, report["kinds"][0]["cleans_up"]) == ([True] * bool(bug), not bug)


def test_an_upgrade_that_replaces_pods_is_found_although_it_ends_well(tmp_path: Path) -> None:
    (finding,) = explore("", tmp_path, "--fault=upgrade", "--upgrade-from", start("roll"))["findings"]
    assert "the running Pod default/web-" in finding["summary"]

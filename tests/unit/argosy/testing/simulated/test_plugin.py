"""Test that seeds find a bug that depends on the order of events, and that the printed command replays it."""

import re
import shlex

import pytest

from tests.support.soak import SOAKING

pytest_plugins = ["pytester"]

RACY = """
import pytest
from argosy import Reconciler, Watch

class Copies(Reconciler):
    resource, labels = "configmaps", "app=copy"
    watches = (Watch("secrets"),)  # The bug: a Secret that arrives after its ConfigMap triggers nothing.

    async def reconcile(self, obj):
        if self.get("secrets", "token", namespace="default"):
            await self.client.configmaps.patch("copy", {"data": {"done": "yes"}}, namespace="default")

@pytest.mark.simulated(seeds=8)
def test_copy(simulated_cluster):
    simulated_cluster.run_operator(Copies)
    simulated_cluster.apply(
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "token"}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy", "labels": {"app": "copy"}}},
    )
    print("applied at", simulated_cluster.now())
    simulated_cluster.wait("configmap/copy", "jsonpath={.data.done}=yes", timeout_s=5)
"""
CRASHING = """
from argosy import Reconciler

class Crashing(Reconciler):
    resource = "secrets"

    async def reconcile(self, obj):
        obj["spec"]

def test_ends_at_once(simulated_cluster):
    simulated_cluster.run_operator(Crashing)
    simulated_cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "token"}})
"""
KEEPING = """
import asyncio
from argosy import Reconciler

async def fail():
    raise KeyError("spec")

def failed_future():
    future = asyncio.get_running_loop().create_future()
    future.set_exception(KeyError("spec"))
    return future

async def fail_in_a_reference_cycle():
    task = asyncio.current_task()
    await fail()

def drop_a_task():
    asyncio.create_task(fail_in_a_reference_cycle())

async def handle_later():
    task = asyncio.create_task(fail())
    await asyncio.sleep(30)
    await asyncio.gather(task, return_exceptions=True)

def cancelled_gather():
    future = asyncio.gather(asyncio.sleep(1))
    future.cancel()
    return future

class Keeping(Reconciler):
    resource = "secrets"

    async def reconcile(self, obj):
        self.kept = {kept}

def test_keeps(simulated_cluster):
    simulated_cluster.run_operator(Keeping, expected_errors=[{expected}])
    simulated_cluster.apply({{"apiVersion": "v1", "kind": "Secret", "metadata": {{"name": "token"}}}})
"""
SOAK = pytest.mark.soak


def run(pytester: pytest.Pytester, *arguments: str) -> pytest.RunResult:
    return pytester.runpytest_inprocess("-p", "no:cacheprovider", *arguments)


@pytest.fixture(autouse=True)
def _keep_imports() -> None:
    """Import the simulator first, because pytester forgets the modules that a run imported."""
    import argosy.testing.simulated.simulation  # noqa: F401


def test_some_seeds_find_a_race_and_the_printed_command_replays_it(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_racy=RACY)
    first = run(pytester)
    outcomes = first.parseoutcomes()
    assert outcomes["passed"] and outcomes["failed"] and outcomes["passed"] + outcomes["failed"] == 8
    seed, command = re.search(r"failed with seed (\d+)\..*\n(.*)", first.stdout.str()).groups()
    words = shlex.split(command)
    assert words[-2:] == [f"test_racy.py::test_copy[seed{seed}]", f"--argosy-seed={seed}"]

    replay = pytester.runpytest_subprocess(*words[-2:], timeout=240) if SOAKING else run(pytester, *words[-2:])
    replay.assert_outcomes(failed=1)
    applied = [re.search(r"applied at 2.*", result.stdout.str())[0] for result in (first, replay)]
    assert applied[0] == applied[1]
    (recording,) = pytester.path.glob("argosy-results/*/recording.html")
    assert f"Open the recording in a browser: {recording}" in replay.stdout.str()


@SOAK
def test_an_exception_that_the_last_line_causes_fails_the_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_crashing=CRASHING)
    result = run(pytester, "--show-capture=no")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(['>*obj[[]"spec"]', "E*KeyError: 'spec'", "*pytest*--argosy-seed=1"])


@pytest.mark.parametrize(
    "kept",
    [
        "asyncio.create_task(fail())",
        pytest.param("asyncio.gather(fail())", marks=SOAK),
        pytest.param("failed_future()", marks=SOAK),
        pytest.param("drop_a_task()", marks=SOAK),
    ],
)
def test_an_exception_that_nothing_retrieves_fails_the_test(pytester: pytest.Pytester, kept: str) -> None:
    pytester.makepyfile(test_keeping=KEEPING.format(kept=kept, expected="ValueError"))
    result = run(pytester, "--show-capture=no")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*KeyError: 'spec'", "E*SimulationFailed: *expected_errors*", "*--argosy-seed=1"])


@pytest.mark.parametrize(
    ("kept", "expected"),
    [
        ("asyncio.create_task(handle_later())", ""),
        pytest.param("asyncio.create_task(fail())", "KeyError", marks=SOAK),
        pytest.param("cancelled_gather()", "", marks=SOAK),
    ],
)
def test_a_kept_task_may_be_handled_later_expected_or_cancelled(
    pytester: pytest.Pytester, kept: str, expected: str
) -> None:
    pytester.makepyfile(test_keeping=KEEPING.format(kept=kept, expected=expected))
    run(pytester).assert_outcomes(passed=1)


@SOAK
def test_options_override_the_marker_and_mistakes_are_named(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_racy=RACY)
    assert re.findall(r"seed\d+", run(pytester, "--co", "--argosy-seeds=2").stdout.str()) == ["seed1", "seed2"]
    assert "--argosy-seeds must be from 1 to 10000, not 0" in run(pytester, "--argosy-seeds=0").stderr.str()
    pytester.makepyfile(test_racy=RACY.replace("seeds=8", "seed=8"))
    assert "test_copy: the simulated marker takes seeds=N and nodes=N" in run(pytester).stdout.str()

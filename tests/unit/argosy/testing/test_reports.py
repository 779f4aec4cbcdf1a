"""Test which failures get a cause in pytest's report and in the recording."""

import contextlib
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._base.host import RealClock
from argosy._diagnosis.recording import file
from argosy._diagnosis.recording.history import resolve_patches
from argosy._diagnosis.ui.story.story import TimelineBuilder
from argosy.testing import options, reports, tracked
from argosy.testing.recordings import TestRecording


class PartitionedCluster:
    """A cluster with an unhealthy Deployment and a fault that was just healed."""

    name, spawned = "shop", ()

    def ask(self, work: object) -> list[str]:
        return ["deployment/web is unhealthy"]

    def _read_recording(self, since_s: float, title: str, extra_lines: list[dict]) -> list[dict]:
        fault = {"type": "fault", "t": since_s, "id": 1, "state": "struck", "text": "node-1 | cp-1", "targets": []}
        return [{"type": "recording", "t": since_s, "version": 1}, fault, *extra_lines]


@pytest.mark.parametrize(
    ("error", "has_causes"),
    [
        (TypeError("object of type 'NoneType' has no len()"), False),
        (UnboundLocalError("pods"), False),
        (ModuleNotFoundError("shop"), False),
        (ExceptionGroup("tasks", [AttributeError("nmae")]), False),
        (ExceptionGroup("tasks", [AttributeError("nmae"), TimeoutError()]), True),
        (AssertionError(), True),
        (KeyError("readyReplicas"), True),
        (ConnectionRefusedError(), True),
    ],
    ids=repr,
)
def test_a_programming_error_gets_no_cause(
    request: pytest.FixtureRequest,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    error: Exception,
    has_causes: bool,
) -> None:
    def fail() -> None:
        raise error

    chosen = replace(options.read_options(request.config), results=tmp_path, keep="never", recording="failed")
    reporter = reports.FailureReporter(chosen)
    reporter._recording, reporter._begun_s = TestRecording(request.node), RealClock.now()
    call = pytest.CallInfo.from_call(fail, "call")
    report = pytest.TestReport.from_item_and_call(request.node, call)
    with monkeypatch.context() as patch, contextlib.suppress(StopIteration):
        patch.setattr(tracked, "used", {"shop": PartitionedCluster()})
        patch.setattr(request.node, "user_properties", [])
        next(hook := reporter.pytest_runtest_makereport(request.node, call))
        hook.send(report)
    shown = report.sections[-1][1]
    assert "Open the recording" in shown
    assert ("Injected fault" in shown, "is unhealthy" in shown) == (has_causes, has_causes)
    (saved,) = tmp_path.glob("*/recording.jsonl.gz")
    assert bool(TimelineBuilder().build_part(resolve_patches(file.read_recording(saved)))["findings"]) == has_causes

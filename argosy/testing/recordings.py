"""Saves a test's recording and its HTML view (docs/guides/testing/dashboard.md).

A cluster is recorded from its start, and a test's part is extracted only if it will be kept. The test's own steps
stay in memory until then, so a passing test makes no extra requests.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import pytest

from argosy._base.host import RealClock
from argosy._kube.objects.types import JsonObject
from argosy.testing import results, steps
from argosy.testing.failures import is_programming_error

if TYPE_CHECKING:
    from argosy.testing.clusters import Cluster

TEST_STEP_ID: Final = "test"
"""The ID of the step that represents the whole test."""
MAX_OUTPUT_LINES: Final = 5000
"""How many of the last lines of each output stream are kept."""
MAX_FAILURE_CHARS: Final = 20_000
"""The maximum length of pytest's failure text in a recording."""
SAME_MOMENT_S: Final = 5.0


class TestRecording:
    """The recording of one test, created when the test starts."""

    __test__ = False

    def __init__(self, item: pytest.Item) -> None:
        self._item = item
        self._begun_s = RealClock.now()
        self.is_saved = False
        steps.recorded_steps.clear()

    def save(
        self, directory: Path, report: pytest.TestReport, call: pytest.CallInfo[None], clusters: Sequence[Cluster]
    ) -> Iterator[str]:
        """Save each cluster's recording, and yield a message with its location or the reason why it failed."""
        self.is_saved = True
        for cluster in clusters:
            name = "recording" if len(clusters) == 1 else f"recording-{cluster.name}"
            try:
                cause = self._write(
                    directory / name, cluster, [*self._steps(report, call), *self._output(report, call, cluster)]
                )
            except Exception as error:  # An error here must not hide the test's own failure.
                yield (
                    f"Could not save a recording of cluster {cluster.name!r}: {cluster.recording_problem or error}"
                )
            else:
                if cause and report.failed:
                    yield f"The recording suggests this cause: {cause}"
                yield f"Open the recording in a browser: {directory / name}.html"

    def _write(self, stem: Path, cluster: Cluster, extra_lines: list[JsonObject]) -> str:
        from argosy._diagnosis.recording import file
        from argosy._diagnosis.ui import page

        lines = cluster._read_recording(self._begun_s, self._item.nodeid, extra_lines)
        lines = _move_last_facts_into_test(lines)
        with results.open_test_directory(stem.parent):
            file.write_recording(f"{stem}.jsonl.gz", lines)
            return page.write_recording_html(lines, f"{stem}.html")

    def _steps(self, report: pytest.TestReport, call: pytest.CallInfo[None]) -> Iterator[JsonObject]:
        test = {"type": "step", "id": TEST_STEP_ID, "name": self._item.nodeid}
        yield {**test, "t": self._begun_s, "state": "begun"}
        yield from steps.step_lines(TEST_STEP_ID)
        if not report.failed:
            yield {**test, "t": call.stop, "state": "passed"}
            return
        failure: JsonObject = {
            "message": report.longreprtext[:MAX_FAILURE_CHARS],
            "details": report.longreprtext[-MAX_FAILURE_CHARS:],
        }
        if call.excinfo is not None:
            failure["message"] = call.excinfo.exconly().removeprefix("AssertionError: ")[:MAX_FAILURE_CHARS]
            if is_programming_error(call.excinfo.value):
                failure["programming_error"] = True
            if own := [entry for entry in call.excinfo.traceback if entry.path == self._item.path]:
                failure["place"] = f"{self._item.nodeid.partition('::')[0]}:{own[-1].lineno + 1}"
        yield {**test, "t": call.stop, "state": "failed", **failure}

    def _output(
        self, report: pytest.TestReport, call: pytest.CallInfo[None], cluster: Cluster
    ) -> Iterator[JsonObject]:
        """Yield recording lines for the test's captured logging, stdout and stderr, and for its spawned programs'
        output and exits.

        pytest does not record when stdout and stderr were written, so those lines get the time at which the test
        ended.
        """
        handler = getattr(self._item.config.pluginmanager.get_plugin("logging-plugin"), "report_handler", None)
        for record in getattr(handler, "records", [])[-MAX_OUTPUT_LINES:]:
            assert handler is not None
            yield {"type": "log", "t": record.created, "source": record.name, "text": handler.format(record)}
        for source, text in (("stdout", report.capstdout), ("stderr", report.capstderr)):
            for line in text.splitlines()[-MAX_OUTPUT_LINES:]:
                yield {"type": "log", "t": call.stop, "source": source, "text": line}
        for at, spawned in enumerate(cluster.spawned, start=1):
            for t, line in spawned.timed_lines()[-MAX_OUTPUT_LINES:]:
                yield {"type": "log", "t": min(t, call.stop), "source": spawned.command, "text": line}
            if ended := spawned.own_exit():
                restarted = any(later.command == spawned.command for later in cluster.spawned[at:])
                line_of_exit = {"type": "exit", "source": spawned.command, "code": ended[1], "restarted": restarted}
                yield {**line_of_exit, "t": min(ended[0], call.stop)}


def _move_last_facts_into_test(lines: list[JsonObject]) -> list[JsonObject]:
    """Date the pods' facts that were collected after the test at the moment of its failure, which they describe."""
    *others, end = (at for at, line in enumerate(lines) if line["type"] == "step")
    # If the last operation has failed a moment ago, the web UI takes its end for that moment.
    if others and lines[others[-1]]["state"] == "failed" and lines[end]["t"] - lines[others[-1]]["t"] < SAME_MOMENT_S:
        end = others[-1]
    facts = [{**line, "t": lines[end]["t"]} for line in lines[end:] if line["type"] == "facts"]
    return [*lines[:end], *facts, *(line for line in lines[end:] if line["type"] != "facts")]

"""Finds likely causes in what programs did: they exited, their containers restarted, or they logged errors."""

import re
from collections import Counter
from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.recording.exits import describe_exit_code
from argosy._diagnosis.ui.story.suspects import (
    MAX_EVIDENCE,
    Evidence,
    HistoryWindow,
    LikelyCause,
    format_times,
    group_by_size,
)
from argosy._diagnosis.ui.story.unhealthy import format_evidence
from argosy._diagnosis.why import Snapshot
from argosy._diagnosis.why.rules.container import build_container_diagnosers, describe_exit, get_container_state
from argosy._kube.objects import meta

MAX_LINE_CHARS: Final = 400
LEVEL_CHARS: Final = 120
"""How far into a log line its level is searched for."""
_ERROR: Final = re.compile(r"(error|exception)\b|\b(panic|fatal|forbidden|failed)\b|^E\d{4} ", re.IGNORECASE)
_NO_ERROR: Final = re.compile(
    r"""\b(0|no) (failed|error|exception)\b"""
    r"""|\b(error|failed)["']? ?[=:] ?(0\b(?!\S*\d)|false|<?nil|null|none|""|'')""",
    re.IGNORECASE,
)
"""Matches reports of success that contain one of the words for an error, such as `1 succeeded; 0 failed`."""
_LEVEL: Final = re.compile(
    r"""^(?P<klog>[IWEF])\d{4} |\b(?P<upper>TRACE|DEBUG|INFO|WARN|WARNING|ERROR|CRITICAL|FATAL)\b"""
    r"""|\b(?:level|severity)"?[=:] ?"?(?P<field>\w+)"""
)
_QUIET_LEVELS: Final = ("i", "trace", "debug", "info")


def find_exits(window: HistoryWindow, *, failed: bool) -> Iterator[LikelyCause]:
    """Yield a likely cause of a test's failure for each of its programs that exited and was not started again.

    `failed` selects whether to report the exits with an error or those without one.
    """
    for each in window.exits:
        if not each.get("restarted") and bool(each["code"]) == failed:
            output = [line for line in window.logs if line["source"] == each["source"] and line["text"].strip()]
            evidence = [Evidence(line["t"], line["text"][:MAX_LINE_CHARS]) for line in output[1 - MAX_EVIDENCE :]]
            how = describe_exit_code(each["code"])
            text = "It was no longer running when the test failed."
            yield LikelyCause(f"{each['source']} {how}", text, None, [*evidence, Evidence(each["t"], f"it {how}")])


def find_container_restarts(window: HistoryWindow, snapshot: Snapshot) -> Iterator[LikelyCause]:
    """Yield a likely cause of a test's failure for each container that restarted, even if its pod is healthy
    again. `snapshot` is of the window's end.
    """
    restarts = (
        (change, edit.path[2])
        for change in window.changes
        for edit in change.edits
        if change.track.kind == "Pod" and edit.path[:2] == ("status", "containerStatuses")
        if edit.path[3:] == ("restartCount",) and edit.new
    )
    for same in group_by_size(restarts, lambda each: (each[0].track, each[1])):
        change, index = same[-1]
        status = meta.status(change.body)["containerStatuses"][index]
        ended = get_container_state(status, "terminated", "lastState")
        title = f"Container {status.get('name')} of Pod {change.track.name} restarted {format_times(len(same))}"
        evidence = Evidence(change.t, f"it restarted after {describe_exit(ended)}" if ended else "it restarted")
        text = ""
        for container in build_container_diagnosers(snapshot, change.body):
            if ended and container.name == status.get("name") and (probe := container.find_killing_probe(ended)):
                title += f", because its {probe} probe failed"
                finding = container.explain_probe(probe, f"fails its {probe} probe")
                text = "\n".join([finding.cause, format_evidence(finding)])
        yield LikelyCause(title, text, change.track.id, [evidence], "logs")


def find_logged_errors(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield the most frequent error in each log as a likely cause of a test's failure.

    The last error wins a tie, because a traceback ends with its cause.
    """
    errors = (line for line in window.logs if _is_error(line["text"]))
    for lines in group_by_size(errors, lambda line: (line["object"], line["source"])):
        counts = Counter(re.sub(r"\d+", "", line["text"]) for line in lines)
        last = max(reversed(lines), key=lambda line: counts[re.sub(r"\d+", "", line["text"])])
        source = last["source"] if last["object"] is None else window.tracks.all[last["object"]].name
        title = f"{source} logged an error {format_times(max(counts.values()))}"
        evidence = Evidence(last.get("happened") or last["t"], last["text"][:MAX_LINE_CHARS])
        yield LikelyCause(title, "", last["object"], [evidence], "logs")


def _is_error(text: str) -> bool:
    """Return whether a log line reports an error. Indented lines continue another, as in a traceback."""
    if text.startswith(" ") or not _ERROR.search(text):
        return False
    level = _LEVEL.search(text[:LEVEL_CHARS])
    if level and (level["klog"] or level["upper"] or level["field"]).lower() in _QUIET_LEVELS:
        return False
    return _ERROR.search(_NO_ERROR.sub("", text)) is not None

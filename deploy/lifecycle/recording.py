"""Starts, stops and saves a cluster's recording, for `argosy record` and the pytest plugin.

There is no recorder process. The cluster's processes write their own parts, and resume after a restart.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import replace

from argosy.base.places import which
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import HOLLOW_LABEL, Layout
from argosy.host import RealClock
from argosy.recording import file, folder, follower, switch
from argosy.recording.file import Line, RecordingError
from argosy.recording.folder import DEFAULT_LIMIT_BYTES, LEAST_LIMIT_BYTES, MACHINE, Settings


def is_on(layout: Layout) -> bool:
    return folder.in_force(layout.recording) is not None


def start(layout: Layout, limit_bytes: int = DEFAULT_LIMIT_BYTES) -> bool:
    """Start a recording, replacing a stopped one. Return False if one is running. Raises UserError or OSError."""
    config = cluster.current(layout)
    if limit_bytes < LEAST_LIMIT_BYTES:
        raise RecordingError(
            f"a recording's limit must be at least {LEAST_LIMIT_BYTES >> 20}Mi, not {limit_bytes} bytes"
        )
    if not config.has_control_plane:
        raise RecordingError("this machine is only a node: record on one that has an API server")
    if is_on(layout):
        switch.call_all(layout.recording)  # An interrupted start may not have told the processes.
        return False
    if not _api_servers(switch.call_all(layout.recording)):
        raise RecordingError(
            f"no API server of cluster {layout.name!r} responds: run `argosy start{which(layout.name)}` to start "
            f"it; if an earlier release started it, run `argosy stop{which(layout.name)}` first"
        )
    settings = Settings(layout.name, RealClock().now(), limit_bytes, config.apiservers)
    folder.begin(layout.recording, settings)
    if not _api_servers(switch.call_all(layout.recording)):
        stop(layout)
        raise RecordingError(f"cannot write to {layout.recording}; see the API server's log for the reason")
    return True


def stop(layout: Layout) -> bool:
    """Stop recording and keep the data. Return False if no recording was running. Raises UserError or OSError."""
    cluster.current(layout)
    settings = folder.in_force(layout.recording)
    if settings is None:
        switch.call_all(layout.recording)  # An interrupted stop may not have told the processes.
        return False
    # The first call flushes everything so far, because a follower stops soon after it sees the end.
    missing_s = _missing_since(layout)
    folder.put(layout.recording, replace(settings, ended_s=RealClock().now(), missing_s=missing_s))
    switch.call_all(layout.recording)
    return True


def lines(layout: Layout, *, since_s: float = 0.0, title: str = "", further: Iterable[Line] = ()) -> Iterator[Line]:
    """Return the recording from `since_s` until now, with `further` lines merged in. Raises UserError or OSError."""
    config = cluster.current(layout)
    settings = folder.settings(layout.recording)
    if settings is None:
        start_it = f"run `argosy record start{which(layout.name)}` to start one"
        raise RecordingError(f"cluster {layout.name!r} has no recording; {start_it}")
    if settings.ended_s is None:
        missing_s = _missing_since(layout)
        settings = replace(settings, ended_s=RealClock().now(), missing_s=missing_s)
    return _with_other_machines(follower.whole(layout.recording, settings, since_s, title, further), config)


def save(layout: Layout, path: file.Path) -> None:
    """Save the recording to a file without stopping it. Raises UserError or OSError."""
    file.write(path, lines(layout))


def _api_servers(names: Iterable[str]) -> list[str]:
    return [name for name in names if name not in (MACHINE, folder.LOGS)]


def _missing_since(layout: Layout) -> float | None:
    """Flush all writers. Return None, or the time of the API servers' last write if none of them responds."""
    if _api_servers(switch.call_all(layout.recording)):
        return None
    found = folder.segments(layout.recording)
    paths = [folder.segment_path(layout.recording, part, found[part][-1]) for part in _api_servers(found)]
    return max(map(os.path.getmtime, paths), default=0.0)


def _with_other_machines(recorded: Iterator[Line], config: ClusterConfig) -> Iterator[Line]:
    """Insert `gap` lines before the end for the data that only other machines have."""
    begun_s, here, nodes = 0.0, set(), set()
    for line in recorded:
        if line["type"] == "recording":
            begun_s = line["t"]
        elif line["type"] == "process":
            here.add(line["name"])
        elif "object" in line and line["key"].startswith("nodes/"):
            if HOLLOW_LABEL.partition("=")[0] not in (line["object"]["metadata"].get("labels") or {}):
                nodes.add(line["key"].removeprefix("nodes/"))
        elif line["type"] == "end" and here and (others := sorted(nodes - here)):
            text = f"logs and processes are missing for nodes that run on other machines: {', '.join(others)}"
            yield {"type": "gap", "t": line["t"], "since": begun_s, "what": "logs", "text": text}
        if line["type"] == "end" and config.endpoint is not None:
            text = "authors and rejections are missing for requests that API servers on other machines handled"
            yield {"type": "gap", "t": line["t"], "since": begun_s, "what": "authors", "text": text}
        yield line

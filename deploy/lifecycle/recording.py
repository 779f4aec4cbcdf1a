"""Starts, stops and saves a cluster's recording, for `argosy record` and the pytest plugin.

There is no recorder process. The cluster's processes write their own parts, and resume after a restart.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import replace

from argosy.base.well_known import cluster_name_flag
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.known_secrets import load_secret_values
from argosy.deploy.spec.layout import HOLLOW_LABEL, Layout
from argosy.host import RealClock
from argosy.recording import control_socket, file, follower, recording_dir
from argosy.recording.file import RecordingError, RecordingLine
from argosy.recording.recording_dir import DEFAULT_LIMIT_BYTES, MACHINE_PART, MIN_LIMIT_BYTES, RecordingSettings


def is_recording(layout: Layout) -> bool:
    """Return whether a recording of the cluster's activity is in progress."""
    return recording_dir.read_active_settings(layout.recording_dir) is not None


def start(layout: Layout, limit_bytes: int = DEFAULT_LIMIT_BYTES) -> bool:
    """Start recording the cluster's activity, replacing any stopped recording, and return True.

    Return False if a recording is already in progress. Raises UserError or OSError.
    """
    config = cluster.require_config(layout)
    if limit_bytes < MIN_LIMIT_BYTES:
        raise RecordingError(
            f"a recording's limit must be at least {MIN_LIMIT_BYTES >> 20}Mi, not {limit_bytes} bytes"
        )
    if not config.has_control_plane:
        raise RecordingError("this machine is only a node: record on one that has an API server")
    if is_recording(layout):
        control_socket.notify_all_processes(
            layout.recording_dir
        )  # An interrupted start may not have told the processes.
        return False
    if not _api_servers(control_socket.notify_all_processes(layout.recording_dir)):
        raise RecordingError(
            f"no API server of cluster {layout.name!r} responds: run `argosy start{cluster_name_flag(layout.name)}` "
            "to start "
            f"it; if an earlier release started it, run `argosy stop{cluster_name_flag(layout.name)}` first"
        )
    settings = RecordingSettings(layout.name, RealClock().now(), limit_bytes, config.apiservers)
    recording_dir.start_recording(layout.recording_dir, settings)
    if not _api_servers(control_socket.notify_all_processes(layout.recording_dir)):
        stop(layout)
        raise RecordingError(f"cannot write to {layout.recording_dir}; see the API server's log for the reason")
    return True


def stop(layout: Layout) -> bool:
    """Stop recording and keep the data. Return False if no recording was running. Raises UserError or OSError."""
    cluster.require_config(layout)
    settings = recording_dir.read_active_settings(layout.recording_dir)
    if settings is None:
        control_socket.notify_all_processes(
            layout.recording_dir
        )  # An interrupted stop may not have told the processes.
        return False
    # The first call flushes everything so far, because a follower stops soon after it sees the end.
    missing_s = _missing_since(layout)
    recording_dir.write_settings(
        layout.recording_dir, replace(settings, ended_s=RealClock().now(), missing_s=missing_s)
    )
    control_socket.notify_all_processes(layout.recording_dir)
    return True


def read_recording(
    layout: Layout, *, since_s: float = 0.0, title: str = "", extra_lines: Iterable[RecordingLine] = ()
) -> Iterator[RecordingLine]:
    """Return the lines of the cluster's recording from the time `since_s` onwards, with `extra_lines` merged in.

    Raises UserError if the cluster has no recording, or OSError.
    """
    config = cluster.require_config(layout)
    settings = recording_dir.read_settings(layout.recording_dir)
    if settings is None:
        start_it = f"run `argosy record start{cluster_name_flag(layout.name)}` to start one"
        raise RecordingError(f"cluster {layout.name!r} has no recording; {start_it}")
    if settings.ended_s is None:
        missing_s = _missing_since(layout)
        settings = replace(settings, ended_s=RealClock().now(), missing_s=missing_s)
    load_secret_values(layout)
    return _with_other_machines(
        follower.read_merged_recording(layout.recording_dir, settings, since_s, title, extra_lines), config
    )


def save(layout: Layout, path: file.Path) -> None:
    """Save the recording to a file without stopping it. Raises UserError or OSError."""
    file.write_recording(path, read_recording(layout))


def _api_servers(names: Iterable[str]) -> list[str]:
    return [name for name in names if name not in (MACHINE_PART, recording_dir.LOGS_PART)]


def _missing_since(layout: Layout) -> float | None:
    """Ask every process to flush its recorded lines, and return the time from which API server data is missing.

    That is None if any API server responds. Otherwise it is the Unix time of their last write to the recording.
    """
    if _api_servers(control_socket.notify_all_processes(layout.recording_dir)):
        return None
    found = recording_dir.list_segments(layout.recording_dir)
    paths = [recording_dir.segment_path(layout.recording_dir, part, found[part][-1]) for part in _api_servers(found)]
    return max(map(os.path.getmtime, paths), default=0.0)


def _with_other_machines(recorded: Iterator[RecordingLine], config: ClusterConfig) -> Iterator[RecordingLine]:
    """Yield a recording's lines, adding `gap` lines before its end to note what was not recorded because it ran on
    other machines.
    """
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

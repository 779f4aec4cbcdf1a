"""Reads the logs of the services that a node log query names.

Nodes have no journal, so this filters the log files of the kubelet and containerd as journalctl would. Other services
are looked up as files, as in upstream's pkg/kubelet/kubelet_server_journal.go, `heuristicsCopyFileLogs`.
"""

import contextlib
import heapq
import math
import re
from collections import deque
from collections.abc import Iterator
from datetime import datetime
from itertools import islice
from typing import Final, NamedTuple

from argosy._base.logs.log_file import KEPT_FILES
from argosy._kube.cel.patterns import compile_pattern
from argosy.node_agent.kubelet_api.container_lookup import LookupFailure
from argosy.node_agent.kubelet_api.host_logs import CHUNK_BYTES, HOST_LOG_DIR, LogFile, open_host_log
from argosy.node_agent.kubelet_api.log_query import LogQuery
from argosy.node_agent.machine.facts import node_boot_time

NODE_SERVICE_LOGS: Final = {"kubelet": "argosy/agent.log", "containerd": "argosy/containerd.log"}
LINES_PER_CHUNK: Final = 1000
_TIME: Final = re.compile(rb'(?:time=")?(\d{4}-\d\d-\d\d[ T][0-9:.,Z+-]+)')


class _Line(NamedTuple):
    time_s: float
    text: bytes


def read_services(query: LogQuery, root: str = HOST_LOG_DIR) -> Iterator[bytes]:
    """Yield the response to a valid query for services, in non-empty chunks. Each step blocks on the disk."""
    if paths := [path for name, path in NODE_SERVICE_LOGS.items() if name in query.services]:
        lines = _select_lines(query, paths, root)
        yield next(lines, b"-- No entries --\n")
        while chunk := b"".join(islice(lines, LINES_PER_CHUNK)):
            yield chunk
    others = [name for name in query.services if name not in NODE_SERVICE_LOGS]
    if others and query.has_options:
        yield f"\noptions present and query resolved to log files for [{' '.join(others)}]\n".encode()
        yield b"try without specifying options\n"
        return
    for name in others:
        if file := next(_open_existing([name, f"{name}.log", f"{name}/{name}.log"], root), None):
            with file:
                yield from iter(file.read, b"")
        else:
            yield f"\nlog not found for {name}\n".encode()


def _select_lines(query: LogQuery, paths: list[str], root: str) -> Iterator[bytes]:
    since_s = max(query.since_s or 0.0, 0.0 if query.boot is None else node_boot_time())
    until_s = math.inf if query.until_s is None else query.until_s
    merged = heapq.merge(*(_read_timed_lines(path, root) for path in paths), key=lambda line: line.time_s)
    lines = (line.text for line in merged if since_s <= line.time_s <= until_s)
    if query.pattern:
        # journalctl ignores case unless the pattern has a capital letter.
        pattern = compile_pattern(("(?i)" if query.pattern.islower() else "") + query.pattern)
        lines = (text for text in lines if pattern.search(text.decode(errors="replace")))
    for text in lines if query.tail_lines is None else deque(lines, query.tail_lines):
        yield text + b"\n"


def _read_timed_lines(path: str, root: str) -> Iterator[_Line]:
    """Yield a log's lines, from its oldest rotated file on. A line without a time has that of the line before."""
    time_s = 0.0
    names = [*(f"{path}.{age}" for age in range(KEPT_FILES, 0, -1)), path]
    with contextlib.ExitStack() as stack:
        # All are opened first, because a rotation renumbers them, and a slow reader would skip one.
        for file in [stack.enter_context(each) for each in _open_existing(names, root)]:
            for text in _split_lines(file):
                if found := _TIME.match(text):
                    with contextlib.suppress(ValueError):
                        time_s = datetime.fromisoformat(found[1].decode()).timestamp()
                yield _Line(time_s, text)


def _split_lines(file: LogFile) -> Iterator[bytes]:
    rest = b""
    while chunk := file.read():
        # An overlong line is cut, to bound the buffer.
        *lines, rest = (rest[:CHUNK_BYTES] + chunk).split(b"\n")
        yield from lines
    if rest:
        yield rest


def _open_existing(paths: list[str], root: str) -> Iterator[LogFile]:
    for path in paths:
        with contextlib.suppress(LookupFailure):
            if isinstance(found := open_host_log(path, root), LogFile):
                yield found

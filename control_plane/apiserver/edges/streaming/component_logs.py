"""Serves `kubectl logs` for the pods that stand for Argosy's own processes, from those processes' log files.

No kubelet runs these pods, so the API server reads the files itself. A file continues across restarts, so `previous`
changes nothing.
"""

import asyncio
import io
import os
import re
import threading
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final
from urllib.parse import parse_qsl

from argosy._base import component_pods
from argosy._base.host import Clock
from argosy._base.logs.reading import POSSIBLE_LOSS_NOTICE, LogReader
from argosy._kube.objects import errors
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._wire.streaming.pipe import CHUNK_BYTES
from argosy.control_plane.apiserver.config import Config

FOLLOW_POLL_S: Final = 0.25
_PROCESS_NAME: Final = re.compile(r"(etcd|apiserver|controllers|scheduler|dns)-\d+|[a-z0-9][a-z0-9.-]*/proxy")
_LOCAL_TIME: Final = re.compile(rb"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}")
"""The time at the start of a line that `argosy._base.logs` wrote. The lines of a traceback have none."""


@dataclass(frozen=True)
class ComponentLogs:
    """Opens the logs in `directory`, which belong to the processes of the machine whose address is `machine`."""

    directory: str
    machine: str
    clock: Clock

    @staticmethod
    def from_config(config: Config, clock: Clock) -> ComponentLogs:
        """Return the logs that the API server's flags give it access to."""
        return ComponentLogs(config.component_log_dir, config.advertise_address, clock)

    def open_log(self, pod: JsonObject, kubelet_path: str) -> LogFile:
        """Open a component pod's log, with the validated options in the query of `kubelet_path`.

        The caller must close the result. Raises ApiError 400 if this machine does not have the log.
        """
        process, machine = component_pods.process_name(pod), component_pods.machine_address(pod)
        if not self.directory or not _PROCESS_NAME.fullmatch(process):
            raise errors.bad_request(f"pod {pod['metadata']['name']} has no log, because no kubelet runs it")
        if machine not in ("", self.machine):
            raise errors.bad_request(f"this log is on the control plane {machine}; run `argosy logs {process}` there")
        options = dict(parse_qsl(kubelet_path.partition("?")[2]))
        since_s = parse_rfc3339(options["sinceTime"]) if "sinceTime" in options else 0.0
        if "sinceSeconds" in options:
            since_s = self.clock.now() - int(options["sinceSeconds"])
        try:
            return LogFile(os.path.join(self.directory, f"{process}.log"), options, since_s)
        except OSError as error:
            raise errors.bad_request(f"cannot read the log of the process {process}: {error.strerror}") from None


class LogFile:
    """An open log file that is read like a kubelet's response. Raises OSError if the file cannot be opened."""

    def __init__(self, path: str, options: dict[str, str], since_s: float) -> None:
        self._options = options
        self._since_s = since_s
        self._reader = LogReader(path)
        self._reading = threading.Lock()
        """A cancelled request's thread may still be reading when the file is closed."""
        self._line_s = 0.0
        """The time of the last line that had one."""

    async def body(self) -> AsyncIterator[bytes]:
        """Yield the selected lines and, with `follow`, those that are appended, across rotations."""
        tail = int(self._options["tailLines"]) if "tailLines" in self._options else None
        left_bytes = int(self._options["limitBytes"]) if "limitBytes" in self._options else None
        while left_bytes != 0:
            data, tail = await asyncio.to_thread(self._read, tail), None
            if data is not None:
                data = data[:left_bytes]
                left_bytes = None if left_bytes is None else left_bytes - len(data)
                for start in range(0, len(data), CHUNK_BYTES):
                    yield data[start : start + CHUNK_BYTES]
            elif "follow" in self._options:
                await asyncio.sleep(FOLLOW_POLL_S)
            else:
                return

    def close(self) -> None:
        with self._reading:
            self._reader.close()

    def _read(self, tail: int | None) -> bytes | None:
        """Return the selected ones of the next lines, or of the last `tail`, or None if nothing is unread."""
        with self._reading:
            if tail is not None:
                self._reader.seek_tail(tail)
            data = self._reader.read()
        if data.lstrip(b"\n") == POSSIBLE_LOSS_NOTICE:  # The SDK recognizes it by its lack of a timestamp.
            return data
        return b"".join(self._select(io.BytesIO(data).readlines())) if data else None

    def _select(self, lines: list[bytes]) -> Iterator[bytes]:
        """Yield the lines that are recent enough, with their time in front if `timestamps` is set."""
        if not self._since_s and "timestamps" not in self._options:
            yield from lines
            return
        for line in lines:
            if found := _LOCAL_TIME.match(line):
                self._line_s = datetime.fromisoformat(found[0].decode()).timestamp()
            if self._line_s >= self._since_s:
                moment = datetime.fromtimestamp(self._line_s, UTC)
                yield (
                    f"{moment:%Y-%m-%dT%H:%M:%S.%f}000Z ".encode() if "timestamps" in self._options else b""
                ) + line

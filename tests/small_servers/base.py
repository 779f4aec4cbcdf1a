"""What the small servers that test `argosy chaos test` have in common, and a correct store on which many build.

A server does all its I/O through a `Machine`, so the same code runs in a pod and on virtual time. The modules of the
servers use only the standard library, because they are copied into the pods.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Coroutine
from random import Random
from typing import Any, ClassVar, Protocol

PORT = 7000
BACKEND = "backend-0"
Message = dict[str, Any]


class Machine(Protocol):
    """The surroundings of one process. A file is a list of JSON records."""

    name: str
    members: list[str]
    """The names of all replicas, including this one."""
    random: Random

    def load(self, file: str) -> list[Any]: ...
    def append(self, file: str, *records: object, sync: bool = True) -> None: ...
    def remove(self, file: str) -> None: ...
    def now(self) -> float: ...
    def monotonic(self) -> float: ...
    def spawn(self, work: Coroutine) -> asyncio.Task: ...
    async def sleep(self, seconds: float) -> None: ...

    async def call(self, peer: str, request: Message, timeout_s: float) -> Message:
        """Return a peer's response. Raises OSError, after which the peer may still act on the request."""


class Refusal(Exception):
    """Tells the client that its request was not carried out, and never will be."""


class Server:
    """Keeps a list of values under each key. The request `{"op": "x", ...}` calls `on_x` with the other fields."""

    replicas: ClassVar[int] = 1
    backend: ClassVar[type[Server] | None] = None
    """The server that runs in one more pod, which `BACKEND` names."""
    controller: ClassVar[str] = "StatefulSet"
    is_linearizable: ClassVar[bool] = False
    """Whether it promises that, so that it is tested with `--linearizable`."""
    uses_clock: ClassVar[bool] = False
    """Whether its test includes `skew-clock`, which is not a default kind."""
    can_delete: ClassVar[bool] = False
    """Whether it has `on_delete`, so that it is tested with deletions."""
    changes: ClassVar[tuple[str, ...]] = ()
    """The planned changes that it promises to survive. Its test then has these instead of the default faults."""
    max_downtime_s: ClassVar[float | None] = None
    """How long it promises that one of them stops the writes to a key at most."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    async def start(self) -> None:
        """Recover. The server then listens and is ready, unless an exception has ended the process."""

    async def stop(self) -> None:
        """Handle SIGTERM. The server listens until this returns."""

    async def handle(self, request: Message) -> Message:
        fields = dict(request)
        try:
            return await getattr(self, f"on_{fields.pop('op')}")(**fields) or {}
        except Refusal as error:
            return {"refused": str(error)}
        except OSError as error:
            return {"error": repr(error)}


class Store(Server):
    """One correct server, which syncs its log before it acknowledges a write."""

    async def start(self) -> None:
        self.values: dict[str, list[int]] = defaultdict(list)
        self.replay()

    def replay(self) -> None:
        for key, value in self.machine.load("log"):
            self.values[key].append(value)

    def save(self, key: str, value: int) -> None:
        self.machine.append("log", [key, value])

    async def on_write(self, key: str, value: int) -> Message | None:
        self.save(key, value)
        self.values[key].append(value)

    async def on_read(self, key: str) -> Message:
        return {"values": list(self.values[key])}

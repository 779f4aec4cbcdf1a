"""The process that holds a node's pauses, stress and network faults: `python -m argosy.node_agent.faults.injector`.

It prints its PID, then reads lists of injections from stdin and answers each with their errors. It is separate from
the kubelet so that pods heal whatever happens to either: it undoes everything when stdin closes, and each injection
at its deadline. If it is killed, the kernel bypasses its packet queue, its stress workers exit, and its successor
thaws what the journal lists.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import signal
import sys
from pathlib import Path

import msgspec
from argosy.node_agent.faults.packet_relay import PacketRelay

from argosy.base.errors import describe_error
from argosy.host import Host, real_host
from argosy.node_agent.faults.injection import JOURNAL, Injection
from argosy.node_agent.faults.stress import StressWorkers
from argosy.node_agent.volumes.local import freezer

Cgroups = tuple[str, ...]


class Pauses:
    """Freezes containers for PodFaults that pause them.

    Each container is recorded in a journal file before it is frozen, so that the next injector process can thaw it
    after a crash.
    """

    def __init__(self, journal: Path) -> None:
        self._journal = journal
        self._frozen: set[Cgroups] = set()
        with contextlib.suppress(FileNotFoundError, msgspec.DecodeError):
            self._frozen = msgspec.json.decode(journal.read_bytes(), type=set[Cgroups])
        journal.touch()

    def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Freeze the containers of these injections and thaw all others. Return an error message for each failure, by
        injection ID.
        """
        wanted, errors = {each.cgroups for each in injections}, {}
        for cgroups in self._frozen - wanted:
            freezer.thaw(cgroups)
        self._frozen &= wanted
        for each in injections:
            try:
                if each.cgroups not in self._frozen:
                    draft = self._journal.with_suffix(".new")
                    draft.write_bytes(msgspec.json.encode(wanted))
                    draft.rename(self._journal)
                    self._frozen.add(each.cgroups)
                freezer.freeze(each.cgroups)
            except OSError as error:
                errors[each.id] = f"cannot freeze the container: {describe_error(error)}"
        return errors


class FaultInjector:
    """The core of the fault injector process, which pauses containers, runs stress workers and disturbs packets for
    PodFaults.
    """

    def __init__(self, host: Host, journal: Path) -> None:
        self._clock = host.clock
        self._pauses = Pauses(journal)
        self._stress = StressWorkers(host.clock)
        self._relay = PacketRelay(host)
        self._active: list[Injection] = []

    def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Apply these PodFault injections and undo all others. Injections whose deadline has passed are left out.

        Return an error message for each injection that failed, by injection ID.
        """
        now_s = self._clock.monotonic()
        self._active = [each for each in injections if each.deadline_s is None or each.deadline_s > now_s]
        return {
            **self._pauses.apply([each for each in self._active if "pause" in each.effects]),
            **self._stress.apply([each for each in self._active if each.cgroups and "pause" not in each.effects]),
            **self._relay.apply([each for each in self._active if each.addresses]),
        }

    def serve(self, requests: int, responses: int) -> None:
        """Apply network faults to packets, and answer the kubelet's requests, until the kubelet disconnects.

        `requests` and `responses` are file descriptors. Each request is a line of JSON that lists the injections to
        make active, and its response holds their errors.
        """
        pending = b""
        while True:
            deadlines = [each.deadline_s for each in self._active if each.deadline_s is not None]
            due = [*deadlines, *self._relay.next_due()]
            timeout_s = max(0.0, min(due) - self._clock.monotonic()) if due else None
            ready, _, _ = select.select([requests, *self._relay.descriptors()], [], [], timeout_s)
            self._relay.pump()
            if deadlines and min(deadlines) <= self._clock.monotonic():
                self.apply(self._active)
            if requests in ready:
                if not (data := os.read(requests, 1 << 16)):
                    return
                *lines, pending = (pending + data).split(b"\n")
                for line in lines:
                    errors = self.apply(msgspec.json.decode(line, type=list[Injection]))
                    os.write(responses, msgspec.json.encode(errors) + b"\n")


def main(directory: str) -> None:
    """Detach from the kubelet and apply the faults that it sends on stdin, then undo them all on exit. `directory`
    holds the journal of frozen containers, and is locked so that only one injector runs at a time.
    """
    # Leave the kubelet's process tree. Pausing the kubelet must not stop the packets that pass through here.
    if os.fork():
        os._exit(0)
    os.setsid()
    os.write(sys.stdout.fileno(), b"%d\n" % os.getpid())
    signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit(0))
    os.makedirs(directory, mode=0o700, exist_ok=True)
    # The injector of a kubelet that just crashed may still be healing.
    fcntl.flock(os.open(directory, os.O_RDONLY), fcntl.LOCK_EX)
    journal = Path(directory, JOURNAL)
    injector = FaultInjector(real_host(), journal)
    try:
        with contextlib.suppress(ConnectionError):
            injector.serve(sys.stdin.fileno(), sys.stdout.fileno())
    finally:
        injector.apply([])
        journal.unlink()


if __name__ == "__main__":
    main(sys.argv[1])

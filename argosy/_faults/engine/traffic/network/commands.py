"""Runs a user's command where the cluster's Services and routes resolve and are reachable, with its kubeconfig.

The command is a child of `command_host`, a process of its own, because only a process without threads can enter the
namespaces of a rootless cluster. It ends the command once its input is closed, so also if this process is killed.

Each host has a network of its own, unless a set-up command has left a server such as a port-forward behind. Later
commands then join that one's network, so that they reach the server on localhost.
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Final

import msgspec

from argosy._base.tasks import background
from argosy._faults.engine.changes.running import Failure
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.rootless_calls import HelperCall

HOST_MODULE: Final = "argosy._faults.engine.traffic.network.command_host"
SHOWN_LINES: Final = 15
FIRST_RUN_S: Final = 600.0
"""How long a repeated command may run until it has passed once."""
MIN_LIMIT_S: Final = 60.0
_shared_networks: dict[str, int] = {}
"""The PID of the host whose network further commands join, by cluster. An entry lasts no longer than its host."""


class Order(msgspec.Struct, frozen=True):
    """What `command_host` is to run."""

    namespace: str
    """The one whose Services have short names."""
    words: Sequence[str]
    environment: dict[str, str]
    is_repeated: bool
    joined_pid: int | None
    """The host whose network it joins, instead of creating one."""
    cuts_off: bool = False
    """Whether a repeated command runs once without a network, after it has first passed."""


class Run(msgspec.Struct, frozen=True):
    """One run of a command. It is reported when it begins, and again when it has ended. Times are Unix times."""

    begun_s: float
    ended_s: float | None = None
    failure: Failure | None = None
    services: tuple[str, ...] = ()
    """The keys of the Services to which this run or an earlier one has connected, directly or through a route."""
    serving_pid: int | None = None
    """The host's PID, if it goes on because a command that runs once has left descendants."""
    is_infallible: bool = False
    """Whether the command has also passed without a network, right after this run."""


def limit_run_s(usual_s: float | None) -> float:
    """Return after how long a run counts as hung, given the length of the first one that passed."""
    return FIRST_RUN_S if usual_s is None else max(MIN_LIMIT_S, 3 * usual_s)


class CommandHost:
    """A command that runs in the cluster's network, once or until it is stopped."""

    def __init__(
        self,
        cluster: str,
        namespace: str,
        words: Sequence[str],
        variables: Mapping[str, str],
        *,
        is_repeated: bool,
        cuts_off: bool = False,
    ) -> None:
        environment = {**os.environ, **variables}
        order = Order(namespace, words, environment, is_repeated, _shared_networks.get(cluster), cuts_off)
        self._call = HelperCall(cluster, "run", HOST_MODULE, order=msgspec.to_builtins(order))

    def read_runs(self) -> Iterator[Run]:
        """Yield the reports until the last run has ended. This blocks. Raises FaultError."""
        return (msgspec.convert(each, Run) for each in self._call.read_results())

    def stop(self) -> None:
        """End the present run, which is then not reported, and start no other."""
        self._call.stop()


@contextlib.asynccontextmanager
async def run_in_cluster_network(
    cluster: str, namespace: str, words: Sequence[str], variables: Mapping[str, str]
) -> AsyncIterator[Failure | None]:
    """Run a command once with further variables, and yield why it failed. Its descendants last for the block.

    It is ended if the caller is cancelled. Raises FaultError if the network cannot be set up.
    """
    host = CommandHost(cluster, namespace, words, variables, is_repeated=False)
    runs = host.read_runs()
    reading = asyncio.ensure_future(asyncio.to_thread(next, (each for each in runs if each.ended_s), None))
    run = None
    try:
        if (run := await background.shield(reading)) is None:
            raise FaultError("the process that ran the command has ended without a result")
        if run.serving_pid:
            _shared_networks.setdefault(cluster, run.serving_pid)
        yield run.failure
    finally:
        if run and run.serving_pid and _shared_networks.get(cluster) == run.serving_pid:
            del _shared_networks[cluster]
        host.stop()
        await asyncio.wait([reading])
        with contextlib.suppress(FaultError):  # Its result is known, or no longer wanted.
            await asyncio.to_thread(list, runs)

"""Keeps the calls that the cluster's pods make, each with the pod that made it."""

import asyncio
import contextlib
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Collection, Iterator
from typing import Any, Final, NamedTuple

import msgspec

from argosy._base.tasks import background
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.groups import addresses_of, node_of
from argosy._faults.engine.application.observer import Observer
from argosy._kube.objects import meta
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.calls import Call, Report
from argosy.deploy.faults.rootless_calls import HelperCall

HELPER_MODULE: Final = "argosy.deploy.faults.pods.call_capture"
MAX_KEPT: Final = 200_000
PORTS_EVERY_S: Final = 2.0
_ENDED: Final = ("Succeeded", "Failed")


class Made(NamedTuple):
    """A call, and who made it."""

    pod: str
    workload: str
    call: Call


class CallLog:
    """The calls of one namespace's pods. It is used only in the check's event loop."""

    def __init__(self) -> None:
        self.problem: str | None = "they are not being watched"
        """Why there are no calls, or no more of them."""
        self.missed_s = 0.0
        """When calls last went uncounted."""
        self._made = OrderedDict[tuple[str, int], Made]()

    def __iter__(self) -> Iterator[Made]:
        return iter(self._made.values())

    @contextlib.asynccontextmanager
    async def watch(
        self, cluster: str, namespace: str, nodes: Collection[str], observer: Observer, ports: Callable[[], set[int]]
    ) -> AsyncIterator[None]:
        """Collect the calls on some nodes during a block. `ports` returns those of the known dependencies."""

        def list_ports() -> list[int]:
            # Until the dependencies are known, any port that the objects declare may be one's.
            services = (
                one["port"] for each in observer.services.list() for one in meta.spec(each).get("ports") or ()
            )
            containers = (one for each in observer.pods.list(namespace) for one in meta.spec(each)["containers"])
            declared = (one["containerPort"] for each in containers for one in each.get("ports") or ())
            return list(dict.fromkeys([*sorted(ports()), 80, *declared, *services]))

        async def update_ports(known: list[int]) -> None:
            while True:
                await asyncio.sleep(PORTS_EVERY_S)
                if known != (known := list_ports()):
                    helper.write(known)

        async def follow() -> None:
            try:
                while (found := await asyncio.to_thread(next, results, None)) is not None:
                    self._add(found, namespace, observer)
            except FaultError as error:
                self.problem = str(error)

        helper = HelperCall(cluster, "watch", HELPER_MODULE, nodes=list(nodes), ports=(first := list_ports()))
        results = helper.read_results()
        async with contextlib.AsyncExitStack() as stack:
            stack.callback(helper.stop)
            try:
                await asyncio.to_thread(next, results, None)  # The first result says that the capture runs.
            except FaultError as error:
                self.problem = str(error)
            else:
                self.problem = None
                for task in (background.spawn(update_ports(first), "ports"), background.spawn(follow(), "calls")):
                    stack.push_async_callback(background.cancel_and_wait, task)
            yield

    def _add(self, found: Any, namespace: str, observer: Observer) -> None:
        # A pod that has ended keeps its address in its status, although another one may have that by now.
        pods = (each for each in observer.pods.list(namespace) if meta.status(each).get("phase") not in _ENDED)
        callers = {(node_of(pod), address): pod for pod in pods for address in addresses_of(pod)}
        for report in msgspec.convert(found, list[Report]):
            self.missed_s = observer.now() if report.has_missed else self.missed_s
            # Other nodes see the same calls arrive.
            for call, pod in ((each, callers.get((report.node, each.client))) for each in report.calls):
                if pod and not meta.spec(pod).get("hostNetwork"):
                    self._made[report.node, call.number] = Made(meta.name(pod), name_workload(pod), call)
        while len(self._made) > MAX_KEPT:
            self._made.popitem(last=False)

"""Keeps the facts about each of a node's pods, from its first sandbox until the pod is removed.

A pod that floods its capture cannot keep the kubelet busy: the node reads a fixed number of packets per second, and
the kernel drops the rest.
"""

import asyncio
import contextlib
import functools
import socket
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import msgspec

from argosy._base import logs, packet_socket
from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._base.host import Clock
from argosy._base.tasks import background
from argosy._diagnosis.pod_facts import FactKind, Listener, PodFacts
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.observation import capture, sockets
from argosy.node_agent.observation.traffic import TrafficTracker
from argosy.node_agent.pod.observation_hooks import NetworkObserver
from argosy.node_agent.runtime.interface import Sandbox
from argosy.node_agent.runtime.pod_link import call_in_namespace, find_network_namespace
from argosy.node_agent.runtime.pod_state import PodState
from argosy.node_agent.runtime.shims import ShimManager

log = logs.get("node_agent.observation")

PACKETS_PER_S: Final = 2000
"""The most packets that the node reads from all captures together."""
MIN_READ_GAP_S: Final = 0.05
MAX_FLOOD_GAP_S: Final = 1.0
MAX_BATCH: Final = 1024
"""More packets than a capture's queue holds, so that only a flood can reach this limit."""
_TRAFFIC: Final[tuple[FactKind, ...]] = ("connections", "lookups")
_NOT_WATCHED: Final = "the pod has not run since its kubelet started"


@dataclass
class _WatchedPod:
    tracker: TrafficTracker
    sandbox_id: str = ""
    """The sandbox that is watched, or "" after it has stopped."""
    namespace_path: str = ""
    capture: socket.socket | None = None
    resumption: asyncio.TimerHandle | None = None
    """Set while the capture waits for its next turn to be read."""
    last_listeners: dict[str, tuple[Listener, ...]] = field(default_factory=dict)
    lacking: dict[FactKind, str] = field(default_factory=dict)


class PodNetworkObserver(NetworkObserver):
    """The observer of a real node. `list_pids` takes a pod's UID and a container's ID."""

    def __init__(
        self, clock: Clock, shims: ShimManager, list_pids: Callable[[str, str], list[int]], checkpoint_path: str
    ) -> None:
        self._clock = clock
        self._shims = shims
        self._list_pids = list_pids
        self._checkpoint_path = checkpoint_path
        self._pods: dict[str, _WatchedPod] = {}
        self._earlier: dict[str, PodFacts] = {}
        """What the previous kubelet knew about the pods that this one has not watched, by UID."""
        self._next_read_s = 0.0
        self._has_news = False
        with contextlib.suppress(OSError, ValueError), open(checkpoint_path, "rb") as file:
            self._earlier = msgspec.json.decode(file.read(), type=dict[str, PodFacts])

    async def watch(self, pod: JsonObject, sandbox: Sandbox, search_domains: Sequence[str]) -> None:
        """Capture in a pod's sandbox, unless that is done already. A failure only makes the facts lacking."""
        uid = meta.uid(pod)
        if uid not in self._pods:
            earlier = self._earlier.pop(uid, None)
            start = replace(earlier, is_sampled=True) if earlier else PodFacts()
            self._pods[uid] = _WatchedPod(TrafficTracker(search_domains, start))
        watched = self._pods[uid]
        if watched.sandbox_id == sandbox.id:
            return
        self.stop_watching(uid)
        watched.lacking = {}
        if meta.spec(pod).get("runtimeClassName") and not self._shims.shim_pid(sandbox.id):
            watched.lacking["sockets"] = "the pod's RuntimeClass hides them from the node"
        if sandbox.host_network:
            watched.lacking |= dict.fromkeys(_TRAFFIC, "with hostNetwork, the pod's packets look like the node's")
        else:
            try:
                path = find_network_namespace(sandbox.id) or f"/proc/{self._shims.init_pid(sandbox.id)}/ns/net"
                watched.namespace_path = path
                watched.capture = await asyncio.to_thread(call_in_namespace, path, capture.open_capture)
                self._resume(watched)
            except OSError as error:
                reason = f"the node cannot capture the pod's packets: {describe_error(error)}"
                watched.lacking |= dict.fromkeys(_TRAFFIC, reason)
        watched.sandbox_id = sandbox.id

    def stop_watching(self, pod_uid: str) -> None:
        """Close a pod's capture, which would keep its network namespace alive. Its facts remain."""
        if (watched := self._pods.get(pod_uid)) is None:
            return
        if watched.capture:
            self._read(watched)
            asyncio.get_running_loop().remove_reader(watched.capture.fileno())
            if watched.resumption:
                watched.resumption.cancel()
            # Closing blocks for an RCU grace period.
            background.spawn(asyncio.to_thread(watched.capture.close), "close capture")
        watched.sandbox_id, watched.namespace_path, watched.capture, watched.resumption = "", "", None, None

    async def note_listeners(self, pod_uid: str, pod_state: PodState, container_name: str) -> None:
        """Remember what a container listens on, because it is about to be killed."""
        if watched := self._pods.get(pod_uid):
            listeners = (await self._read_sockets(pod_uid, watched, pod_state)).listeners
            own = tuple(each for each in listeners if each.container in (container_name, ""))
            watched.last_listeners[container_name] = own

    async def report(self, pod_uid: str, pod_state: PodState) -> PodFacts:
        """Return the facts about a pod."""
        watched = self._pods.get(pod_uid)
        if watched is None:
            facts = self._earlier.get(pod_uid) or PodFacts.unavailable(_NOT_WATCHED)
            return replace(facts, now_s=self._clock.now())
        found = await self._read_sockets(pod_uid, watched, pod_state)
        return replace(
            self._report_history(watched),
            listeners=found.listeners,
            open_connections=found.open_connections,
            now_s=self._clock.now(),
            lacking=found.lacking | watched.lacking,
        )

    def retain(self, pod_uids: Collection[str]) -> None:
        """Forget all other pods, and leave the facts for the next kubelet if they have changed."""
        for uid in {*self._pods, *self._earlier}.difference(pod_uids):
            self.stop_watching(uid)
            self._pods.pop(uid, None)
            self._earlier.pop(uid, None)
            self._has_news = True
        if self._has_news:
            self.save()

    def save(self) -> None:
        """Leave the facts for the next kubelet. The file is only a cache, so a failure is ignored."""
        facts = self._earlier | {uid: self._report_history(each) for uid, each in self._pods.items()}
        self._has_news = False
        try:
            atomic_file.write_unsynced(self._checkpoint_path, msgspec.json.encode(facts))
        except OSError as error:
            log.debug("cannot save the pods' facts", error=error)

    def _report_history(self, watched: _WatchedPod) -> PodFacts:
        self._read(watched)
        facts = watched.tracker.report(self._clock.now())
        return replace(facts, listeners_when_killed=dict(watched.last_listeners), lacking=watched.lacking)

    async def _read_sockets(self, pod_uid: str, watched: _WatchedPod, pod_state: PodState) -> PodFacts:
        path, running = watched.namespace_path, pod_state.running_containers()

        def read() -> PodFacts:
            pids = {each.name: self._list_pids(pod_uid, each.id) for each in running}
            if not path and not any(pids.values()):
                return PodFacts(lacking={"sockets": "with hostNetwork, telling them from the node's needs cgroups"})
            read_tables = functools.partial(sockets.read_sockets, sockets.find_owners(pids), is_shared=not path)
            return call_in_namespace(path, read_tables) if path else read_tables()

        try:
            return await asyncio.to_thread(read) if watched.sandbox_id and running else PodFacts()
        except OSError as error:
            return PodFacts(lacking={"sockets": f"the node cannot read them: {describe_error(error)}"})

    def _resume(self, watched: _WatchedPod) -> None:
        assert watched.capture is not None
        watched.resumption = None
        asyncio.get_running_loop().add_reader(watched.capture.fileno(), self._pause, watched)

    def _pause(self, watched: _WatchedPod) -> None:
        assert watched.capture is not None
        asyncio.get_running_loop().remove_reader(watched.capture.fileno())
        self._take_turn(watched)

    def _take_turn(self, watched: _WatchedPod) -> None:
        """Read a capture, and then leave it alone for as long as the node's budget requires.

        The event loop watches it again only once a turn finds it empty, because that costs more than the packets.
        """
        loop = asyncio.get_running_loop()
        count, drops = self._read(watched)
        if not count:
            self._resume(watched)
            return
        self._next_read_s = max(self._next_read_s, loop.time()) + count / PACKETS_PER_S
        # A flood's facts are only a sample anyway, so it is read seldom. The gap shrinks again at any rate below the
        # budget, because fewer packets are then dropped in it.
        flood_gap_s = min(MAX_FLOOD_GAP_S, drops / PACKETS_PER_S)
        delay_s = max(MIN_READ_GAP_S, flood_gap_s, self._next_read_s - loop.time())
        watched.resumption = loop.call_later(delay_s, self._take_turn, watched)

    def _read(self, watched: _WatchedPod) -> tuple[int, int]:
        """Pass a capture's queued packets to its tracker, and return their number and that of the dropped ones."""
        count = drops = 0
        if watched.capture:
            with contextlib.suppress(OSError):  # The queue is empty.
                while count < MAX_BATCH:
                    watched.tracker.add_packet(watched.capture.recv(capture.SNAP_BYTES), self._clock.now())
                    count += 1
            drops = packet_socket.count_drops(watched.capture)
        watched.tracker.catch_up(self._clock.now(), has_missed_packets=drops > 0 or count == MAX_BATCH)
        self._has_news |= count > 0
        return count, drops

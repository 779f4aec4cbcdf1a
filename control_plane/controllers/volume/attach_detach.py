"""The attach-detach controller, which keeps a VolumeAttachment for exactly the CSI volumes each node's pods need.

The driver's external-attacher does the attaching. Once it reports success, the volume is listed in the node's
`volumesAttached` and the kubelet may mount it. Queue keys are node names. The messages follow upstream's
`pkg/controller/volume/attachdetach`.

A volume is never detached while a node uses it: the kubelet adds it to `volumesInUse` before reading
`volumesAttached`, and this controller removes it from `volumesAttached` before reading `volumesInUse`. The only
exception is a forced detach from an unhealthy or out-of-service node.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final

from argosy import logs
from argosy.control_plane.controllers.base import Context, Controller, ResourceName
from argosy.control_plane.controllers.volume import attachments
from argosy.control_plane.controllers.volume.attach_metrics import AttachMetrics
from argosy.control_plane.controllers.volume.attachments import Attachments, Wanted
from argosy.daemon.exposition import Lines
from argosy.lookup.resource_names import (
    CSI_DRIVERS,
    NODES,
    PERSISTENT_VOLUME_CLAIMS,
    PODS,
    VOLUME_ATTACHMENTS,
    VOLUMES,
)
from argosy.objects import conditions, meta, storage
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.scheduling.taints import OUT_OF_SERVICE
from argosy.work_queue import WorkQueue

log = logs.get("controllers.volume.attach_detach")

UNMOUNT_WAIT_S: Final = 360.0
"""How long an unhealthy node may keep a volume that no pod there needs, before it is detached by force."""
ATTACH_WAIT_S: Final = 120.0
"""The time until pods get an attach timeout event, and the interval at which failure events are repeated."""
SWITCH_WAIT_S: Final = 60.0
"""How long an attachment is kept after its driver stops requiring one, as upstream. A mount may still use it."""
MAX_RETRY_S: Final = 120.0
WORKERS: Final = 5


@dataclass
class _Progress:
    """The in-memory state of one volume on one node. Its timers start over when the process restarts."""

    wanted_s: float | None = None
    """When pods started waiting for the attachment."""
    unwanted_s: float | None = None
    """When the last pod stopped needing the volume."""
    detaching_s: float | None = None
    deleted_uid: str = ""
    """The UID of the most recently deleted VolumeAttachment, whose deletion the cache may not show yet."""
    told: tuple[object, ...] = ()
    told_s: float = 0.0

    def is_going(self, attachment: JsonObject) -> bool:
        return meta.is_deleting(attachment) or meta.uid(attachment) == self.deleted_uid

    def is_attached(self, attachment: JsonObject) -> bool:
        return bool(meta.status(attachment).get("attached")) and not self.is_going(attachment)


@dataclass
class _Pass:
    """The state of one reconcile of a node."""

    name: str
    node: JsonObject
    """The Node object as last seen, or empty if it was never seen."""
    now_s: float
    again_s: list[float] = field(default_factory=list)
    errors: list[ApiError] = field(default_factory=list)


class AttachDetachController(Controller):
    name = "persistentvolume-attach-detach-controller"
    event_source = "attachdetach-controller"
    watches = (PODS, NODES, PERSISTENT_VOLUME_CLAIMS, VOLUMES, CSI_DRIVERS, VOLUME_ATTACHMENTS)
    writes = (NODES, VOLUME_ATTACHMENTS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.queue = WorkQueue(max_s=MAX_RETRY_S, clock=self.host.clock)
        self._state = state = Attachments(
            pods=self.informer(PODS),
            claims=self.informer(PERSISTENT_VOLUME_CLAIMS),
            volumes=self.informer(VOLUMES),
            drivers=self.informer(CSI_DRIVERS),
            attachments=self.informer(VOLUME_ATTACHMENTS),
        )
        self._metrics = AttachMetrics(state, self.informer(VOLUME_ATTACHMENTS))
        self._progress: dict[str, dict[str, _Progress]] = {}
        """The progress by node name and then by unique volume name."""
        self._holding: dict[str, set[str]] = {}
        """For each unique volume name, the nodes whose attachment was requested and is not yet known to be gone.

        The cache may not show the attachment yet, and its PV may be deleted before it is.
        """
        self._blocked: dict[str, set[str]] = {}
        """For each unique volume name, the nodes that are waiting for another node to release the volume."""
        self._gone: dict[str, JsonObject] = {}
        """Deleted nodes that had volumes in use. Their machines may still be writing to them."""
        self.informer(NODES).add_handler(added=self._node_added, updated=self._node_updated, deleted=self._node_gone)
        for resource, nodes in (
            (PODS, attachments.claiming_node),
            (PERSISTENT_VOLUME_CLAIMS, lambda claim: state.nodes_of_claim(meta.key(claim))),
            (VOLUMES, lambda volume: state.nodes_of_volume(volume) if storage.csi_source(volume) else ()),
            (CSI_DRIVERS, lambda driver: state.nodes_of_driver(meta.name(driver))),
            (VOLUME_ATTACHMENTS, lambda attachment: (attachments.node_of(attachment),)),
        ):
            self._follow(resource, nodes)

    @property
    def workers(self) -> int:
        return WORKERS

    def metrics(self) -> Iterator[Lines]:
        return self._metrics.families()

    # Event handlers.

    def _follow(self, resource: ResourceName, nodes: Callable[[JsonObject], Iterable[str]]) -> None:
        def changed(obj: JsonObject) -> None:
            self._wake(nodes(obj))

        def updated(old: JsonObject, new: JsonObject) -> None:
            if resource is not PODS:
                changed(new)
            elif nodes(old) != nodes(new):
                self._wake((attachments.node_of(new),))

        self.informer(resource).add_handler(added=changed, updated=updated, deleted=changed)

    def _wake(self, nodes: Iterable[str]) -> None:
        for node in sorted(nodes):
            self.queue.add(node)

    def _node_added(self, node: JsonObject) -> None:
        self._gone.pop(meta.name(node), None)
        if attachments.listed(node) or self._state.concerns(meta.name(node)):
            self.enqueue(node)

    def _node_updated(self, old: JsonObject, new: JsonObject) -> None:
        if (attachments.listed(new) or self._state.concerns(meta.name(new))) and _part(old) != _part(new):
            self.enqueue(new)

    def _node_gone(self, node: JsonObject) -> None:
        if attachments.in_use(node):
            self._gone[meta.name(node)] = node
            self.enqueue(node)

    # Reconciling a node's volumes.

    async def reconcile(self, key: str) -> float | None:
        node = self.informer(NODES).get(key) or self._gone.get(key) or {}
        now = _Pass(key, node, self.host.clock.monotonic())
        progress = self._progress.setdefault(key, {})
        wanted = self._state.wanted(key)
        found = self._state.on_node(key, [*wanted, *progress, *attachments.listed(node)])
        for unique in (*wanted, *found):
            progress.setdefault(unique, _Progress())
        for unique in found:
            self._holding.setdefault(unique, set()).add(key)
        leaving = {
            unique: forced
            for unique, attachment in found.items()
            if unique not in wanted and not progress[unique].is_going(attachment)
            if (forced := self._may_detach(now, unique, progress[unique])) is not None
        }
        ready = [each for each in found if progress[each].is_attached(found[each]) and each not in leaving]
        live = await self._list_on_node(now, ready, must_ask=bool(leaving))
        for unique, forced in leaving.items():
            if forced or not self._state.is_needed_by(live, unique):
                await self._detach(now, unique, found[unique], forced)
        for unique, want in wanted.items():
            await self._attach(now, unique, want, found.get(unique))
        for unique in [each for each in progress if each not in wanted and each not in found]:
            await self._forget(now, unique)
        if not progress:
            del self._progress[key]
            self._gone.pop(key, None)
        if now.errors:
            raise now.errors[0]
        return min(now.again_s, default=None)

    async def _list_on_node(self, now: _Pass, ready: list[str], *, must_ask: bool) -> JsonObject:
        """Write the node's `volumesAttached` and return the resulting node. `must_ask` forces a request."""
        if self.informer(NODES).get(now.name) is None:
            return now.node
        if not must_ask and set(ready) == set(attachments.listed(now.node)):
            return now.node
        status = {"volumesAttached": [{"name": unique, "devicePath": ""} for unique in sorted(ready)] or None}
        return await self.writer(NODES).patch(now.name, {"status": status}, subresource="status")

    # Attaching

    async def _attach(self, now: _Pass, unique: str, want: Wanted, attachment: JsonObject | None) -> None:
        progress = self._progress[now.name][unique]
        progress.unwanted_s = None
        if attachment is not None and progress.is_attached(attachment):
            if progress.wanted_s is not None:
                self._metrics.took("volume_attach", unique, now.now_s - progress.wanted_s)
                progress.wanted_s, progress.told = None, ()
                for pod in want.pods:
                    self._event(pod, "Normal", "SuccessfulAttachVolume", "AttachVolume.Attach succeeded", want, "")
            return
        if attachment is None:
            if self.informer(NODES).get(now.name) is None or not _is_managed(now.node):
                return
            others = (self._state.holders(unique) | self._holding.get(unique, set())) - {now.name}
            if others and not storage.is_shared(want.volume):
                self._holding.get(unique, set()).discard(now.name)
                self._blocked.setdefault(unique, set()).add(now.name)
                self._tell_taken(now, unique, want, others)
                return
        if progress.wanted_s is None:
            progress.wanted_s, progress.told = now.now_s, ()
        if attachment is None:
            progress.detaching_s = None
            problem = await self._create(now, unique, want)
        elif progress.is_going(attachment):
            problem = "volume attachment is being deleted"
        else:
            problem = (meta.status(attachment).get("attachError") or {}).get("message") or ""
        left_s = progress.wanted_s + ATTACH_WAIT_S - now.now_s
        if not problem and left_s <= 0:
            driver, handle = attachments.driver_of(unique), unique.partition("^")[2]
            problem = f"timed out waiting for external-attacher of {driver} CSI driver to attach volume {handle}"
        if not problem:
            now.again_s.append(left_s)
        elif self._is_news(now, unique, want, problem):
            for pod in want.pods:
                self._event(pod, "Warning", "FailedAttachVolume", "AttachVolume.Attach failed", want, f": {problem}")

    async def _create(self, now: _Pass, unique: str, want: Wanted) -> str:
        """Create the VolumeAttachment. Return an error message, or "" on success."""
        self._holding.setdefault(unique, set()).add(now.name)
        attachment = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "VolumeAttachment",
            "metadata": {"name": attachments.attachment_name(unique, now.name)},
            "spec": {
                "attacher": attachments.driver_of(unique),
                "nodeName": now.name,
                "source": {"persistentVolumeName": meta.name(want.volume)},
            },
        }
        try:
            await self.writer(VOLUME_ATTACHMENTS).create(attachment)
        except ApiError as error:
            if error.reason != "AlreadyExists":
                now.errors.append(error)
                return f"{storage.CSI_PLUGIN}: attacher.Attach failed: {error.message}"
        else:
            log.info("attaching", volume=meta.name(want.volume), node=now.name)
        return ""

    def _tell_taken(self, now: _Pass, unique: str, want: Wanted, others: set[str]) -> None:
        if not self._is_news(now, unique, want, "taken"):
            return
        elsewhere = (self._state.wanted(node).get(unique) for node in sorted(others))
        users = [pod for each in elsewhere if each is not None for pod in each.pods]
        for pod in want.pods:
            self._event(pod, "Warning", "FailedAttachVolume", "Multi-Attach error", want, _taken_by(users, pod))

    def _is_news(self, now: _Pass, unique: str, want: Wanted, problem: str) -> bool:
        """Return whether to record an event for the problem. Lasting problems are repeated because events expire."""
        progress, told = self._progress[now.name][unique], (problem, *map(meta.uid, want.pods))
        is_news = told != progress.told or now.now_s >= progress.told_s + ATTACH_WAIT_S
        if is_news:
            progress.told, progress.told_s = told, now.now_s
        now.again_s.append(progress.told_s + ATTACH_WAIT_S - now.now_s)
        return is_news

    def _event(self, pod: JsonObject, type_: str, reason: str, what: str, want: Wanted, detail: str) -> None:
        message = f'{what} for volume "{meta.name(want.volume)}" {detail}'
        self.events.event({**pod, "apiVersion": "v1", "kind": "Pod"}, type_, reason, message)

    # Detaching

    def _may_detach(self, now: _Pass, unique: str, progress: _Progress) -> str | None:
        """Return None if the volume must stay attached, "" for a normal detach, or the reason for a forced detach."""
        progress.wanted_s = None
        if progress.unwanted_s is None:
            progress.unwanted_s = now.now_s
        if not self._state.is_attachable(unique) and (left_s := progress.unwanted_s + SWITCH_WAIT_S - now.now_s) > 0:
            now.again_s.append(left_s)
            return None
        if not self._state.is_needed_by(now.node, unique):
            return ""
        if _is_out_of_service(now.node):
            return "out-of-service"
        is_healthy = now.name not in self._gone and conditions.is_true(now.node, "Ready")
        if is_healthy or self.config.disable_force_detach_on_timeout:
            return None
        left_s = progress.unwanted_s + UNMOUNT_WAIT_S - now.now_s
        if left_s <= 0:
            return "timeout"
        now.again_s.append(left_s)
        return None

    async def _detach(self, now: _Pass, unique: str, attachment: JsonObject, forced: str) -> None:
        if await self._delete(now, unique):
            progress = self._progress[now.name][unique]
            progress.detaching_s, progress.deleted_uid = now.now_s, meta.uid(attachment)
            log.info("detaching", volume=unique, node=now.name, forced=forced or "no")
            if forced:
                self._metrics.forced[forced,] += 1

    async def _delete(self, now: _Pass, unique: str) -> bool | None:
        """Delete the VolumeAttachment. Return whether it existed, or None if the request failed."""
        try:
            await self.writer(VOLUME_ATTACHMENTS).delete(attachments.attachment_name(unique, now.name))
        except ApiError as error:
            if error.code == 404:
                return False
            now.errors.append(error)
            return None
        return True

    async def _forget(self, now: _Pass, unique: str) -> None:
        """Forget a volume that is neither wanted nor attached on this node, and requeue the nodes waiting for it."""
        progress = self._progress[now.name][unique]
        # An attachment that was just requested may exist although the cache does not show it.
        if progress.wanted_s is not None and await self._delete(now, unique) is not False:
            now.again_s.append(1.0)
            return
        if progress.detaching_s is not None:
            self._metrics.took("volume_detach", unique, now.now_s - progress.detaching_s)
        del self._progress[now.name][unique]
        for nodes in (self._holding, self._blocked):
            nodes.get(unique, set()).discard(now.name)
            if not nodes.get(unique):
                nodes.pop(unique, None)
        self._wake(self._blocked.get(unique, ()))


def _is_managed(node: JsonObject) -> bool:
    return storage.CONTROLLER_ATTACHES in meta.annotations(node)


def _is_out_of_service(node: JsonObject) -> bool:
    return any(taint.get("key") == OUT_OF_SERVICE for taint in meta.spec(node).get("taints") or ())


def _part(node: JsonObject) -> tuple[object, ...]:
    """Return the parts of a node that this controller acts on."""
    volumes = attachments.listed(node), attachments.in_use(node)
    return volumes, _is_managed(node), conditions.is_true(node, "Ready"), _is_out_of_service(node)


def _taken_by(users: list[JsonObject], pod: JsonObject) -> str:
    """Return the Multi-Attach error detail. Pods in other namespaces are counted but not named."""
    names = [meta.name(user) for user in users if meta.namespace(user) == meta.namespace(pod)]
    parts = [f"pod(s) {', '.join(names)}"] if names else []
    if len(users) > len(names):
        parts.append(f"{len(users) - len(names)} pod(s) in different namespaces")
    if not parts:
        return "Volume is already exclusively attached to one node and can't be attached to another"
    return f"Volume is already used by {' and '.join(parts)}"

"""ResourceClaims in the life of their pods: made from templates, and given back when the pods are done.

Upstream: `pkg/controller/resourceclaim`. The scheduler allocates and reserves; only a pod that came to its node
without one is reserved for here. Keys are `pod:` or `claim:` and the object's own.
"""

from __future__ import annotations

from typing import Final

from argosy.client import PatchType
from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common import guarded_delete, pod_status
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.resource_names import PODS, RESOURCE_CLAIM_TEMPLATES, RESOURCE_CLAIMS
from argosy.scheduling.devices import claims

CLAIM_INDEX: Final = "resource-claims"
"""Of pods."""
TEMPLATE_INDEX: Final = "awaited-claim-templates"
MAX_PREFIX: Final = 57
"""With its random ending a claim's name fits into a label."""


def is_done(pod: JsonObject) -> bool:
    """It will never run again."""
    return pod_status.is_terminal(pod) or (meta.is_deleting(pod) and not meta.spec(pod).get("nodeName"))


def claim_for(pod: JsonObject, entry: str, template: JsonObject) -> JsonObject:
    name, given = meta.name(pod), meta.spec(template)
    prefix = f"{name}-{entry}-"
    if len(prefix) > MAX_PREFIX:
        # A name must not end in a dot where it is cut.
        name, part = (text[: len(text) * MAX_PREFIX // len(prefix)].rstrip(".") for text in (name, entry))
        prefix = f"{name}-{part}".lstrip("-")
    metadata = {
        "generateName": prefix,
        "namespace": meta.namespace(pod),
        "labels": meta.labels(given),
        "annotations": {**meta.annotations(given), claims.ENTRY_ANNOTATION: entry},
        "ownerReferences": claims.owned_by(pod),
    }
    spec = meta.spec(given)
    return {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "metadata": metadata, "spec": spec}


def _awaited_templates(pod: JsonObject) -> list[str]:
    return [f"{meta.namespace(pod)}/{entry.template}" for entry in claims.entries(pod) if entry.claim is None]


def _owning_pod(claim: JsonObject) -> JsonObject | None:
    """The reference to it."""
    owner = meta.controller_of(claim)
    return owner if owner and (owner.get("apiVersion"), owner.get("kind")) == ("v1", "Pod") else None


class ResourceClaimController(Controller):
    name = "resourceclaim-controller"
    event_source = "resource_claim"
    watches = (PODS, RESOURCE_CLAIMS, RESOURCE_CLAIM_TEMPLATES)
    writes = (PODS, RESOURCE_CLAIMS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._pods, self._claims = self.informer(PODS), self.informer(RESOURCE_CLAIMS)
        self._pods.add_index(CLAIM_INDEX, claims.claim_keys)
        self._pods.add_index(TEMPLATE_INDEX, _awaited_templates)
        self._pods.add_handler(added=self._pod_put, updated=lambda _, new: self._pod_put(new), deleted=self._pod_done)
        self._claims.add_handler(added=self._claim_put, updated=self._claim_updated, deleted=self._enqueue_users)
        self.informer(RESOURCE_CLAIM_TEMPLATES).add_handler(added=self._template_added)

    @property
    def workers(self) -> int:
        return 8

    def _pod_put(self, pod: JsonObject) -> None:
        if not claims.has_claims(pod):
            return
        if is_done(pod):
            self._pod_done(pod)
        else:
            self.queue.add(f"pod:{meta.key(pod)}")

    def _pod_done(self, pod: JsonObject) -> None:
        for key in (*claims.claim_keys(pod), *map(meta.key, self._claims.by_owner(meta.uid(pod)))):
            self.queue.add(f"claim:{key}")

    def _claim_put(self, claim: JsonObject) -> None:
        self.queue.add(f"claim:{meta.key(claim)}")
        self._enqueue_users(claim)

    def _claim_updated(self, old: JsonObject, new: JsonObject) -> None:
        self.queue.add(f"claim:{meta.key(new)}")
        if claims.allocation(old) != claims.allocation(new) or len(claims.consumers(new)) < len(
            claims.consumers(old)
        ):
            for pod in self._pods.by_index(CLAIM_INDEX, meta.key(new)):
                if meta.spec(pod).get("nodeName") and not claims.is_reserved_for(new, pod):
                    self.queue.add(f"pod:{meta.key(pod)}")

    def _enqueue_users(self, claim: JsonObject) -> None:
        for pod in self._pods.by_index(CLAIM_INDEX, meta.key(claim)):
            self.queue.add(f"pod:{meta.key(pod)}")
        if owner := _owning_pod(claim):
            self.queue.add(f"pod:{meta.namespace(claim)}/{owner['name']}")

    def _template_added(self, template: JsonObject) -> None:
        for pod in self._pods.by_index(TEMPLATE_INDEX, meta.key(template)):
            self._pod_put(pod)

    async def reconcile(self, key: str) -> float | None:
        sort, _, own = key.partition(":")
        if self.is_behind(key):
            return 0.1
        if sort == "claim":
            if (claim := self._claims.get(own)) is not None:
                await self._reconcile_claim(claim)
        elif (pod := self._pods.get(own)) is not None and not meta.is_deleting(pod) and not is_done(pod):
            await self._reconcile_pod(key, pod)
        return None

    async def _reconcile_pod(self, key: str, pod: JsonObject) -> None:
        made, is_placed = [], bool(meta.spec(pod).get("nodeName"))
        for entry in claims.entries(pod):
            claim = self._claims.get(f"{meta.namespace(pod)}/{entry.claim}") if entry.claim else None
            if claim is None or claims.not_owned(pod, entry, claim):
                if entry.template:
                    made.append({"name": entry.name, "resourceClaimName": await self._make(key, pod, entry)})
            elif is_placed and claims.allocation(claim) is not None and not claims.is_reserved_for(claim, pod):
                await self.writer(RESOURCE_CLAIMS).update_status(claims.with_consumer(claim, pod))
        if made:
            written = await self.writer(PODS).patch(
                meta.name(pod),
                {"metadata": {"uid": meta.uid(pod)}, "status": {"resourceClaimStatuses": made}},
                namespace=meta.namespace(pod),
                subresource="status",
                type=PatchType.STRATEGIC,
            )
            self.wrote(key, PODS, written)

    async def _make(self, key: str, pod: JsonObject, entry: claims.Entry) -> str:
        """The claim's name; one may be there of which the pod's status does not know. Raises ApiError."""
        for claim in self._claims.by_owner(meta.uid(pod)):
            if meta.annotations(claim).get(claims.ENTRY_ANNOTATION) == entry.name and meta.is_controlled_by(
                claim, pod
            ):
                return meta.name(claim)
        space, step = meta.namespace(pod), f'resource claim template "{entry.template}"'
        try:
            template = self.informer(RESOURCE_CLAIM_TEMPLATES).get(f"{space}/{entry.template}")
            template = template or await self.reader(RESOURCE_CLAIM_TEMPLATES).get(entry.template, namespace=space)
            step = "create ResourceClaim"
            claim = await self.writer(RESOURCE_CLAIMS).create(claim_for(pod, entry.name, template))
        except ApiError as error:
            message = f"PodResourceClaim {entry.name}: {step}: {error.message}"
            self.events.event(pod, "Warning", "FailedResourceClaimCreation", message)
            raise
        self.wrote(key, RESOURCE_CLAIMS, claim)
        return meta.name(claim)

    async def _reconcile_claim(self, claim: JsonObject) -> None:
        """Only what has the finalizer was allocated by a scheduler, and is deallocated here."""
        writer, before = self.writer(RESOURCE_CLAIMS), claims.consumers(claim)
        left = [item for item in before if await self._still_uses(meta.namespace(claim), item)]
        if claims.FINALIZER in meta.finalizers(claim) and not left and (before or meta.is_deleting(claim)):
            if meta.status(claim):
                claim = await writer.update_status({**claim, "status": {}})
            claim = await writer.update(claims.without_finalizer(claim))
        elif len(left) < len(before):
            claim = await writer.update_status({**claim, "status": {**meta.status(claim), "reservedFor": left}})
        if not left:
            await self._delete_if_orphaned(claim)

    async def _still_uses(self, namespace: str, consumer: JsonObject) -> bool:
        """Consumers other than pods are their own controllers' to remove."""
        if consumer.get("apiGroup") or consumer.get("resource") != "pods":
            return True
        pod = self._pods.get(f"{namespace}/{consumer['name']}")
        if pod is None or meta.uid(pod) != consumer["uid"]:
            try:
                pod = await self.reader(PODS).get(consumer["name"], namespace=namespace)
            except ApiError as error:
                if error.code != 404:
                    raise
                return False
        return meta.uid(pod) == consumer["uid"] and not is_done(pod)

    async def _delete_if_orphaned(self, claim: JsonObject) -> None:
        """That of a pod which is done and still there; once it is gone, the garbage collector does it."""
        owner = _owning_pod(claim)
        pod = self._pods.get(f"{meta.namespace(claim)}/{owner['name']}") if owner else None
        if pod is not None and meta.is_controlled_by(claim, pod) and is_done(pod) and not meta.is_deleting(claim):
            await guarded_delete.delete(self.writer(RESOURCE_CLAIMS), claim)

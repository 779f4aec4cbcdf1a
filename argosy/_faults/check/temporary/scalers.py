"""Keeps the workloads under Argosy's KEDA at the size that production has at the least, so that they can be tested.

The temporary cluster has no queue with work in it, and may lack a trigger's source. KEDA would then scale a workload
to zero, to its fallback, or not at all. This steers it with KEDA's own annotations.
"""

import asyncio
from typing import Final

from argosy._faults.check.temporary.stand_ins.addons import KEDA_GROUP
from argosy._faults.check.temporary.stand_ins.inventory import count_min_replicas, name_object
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy._sdk.manifests.reading import Manifest
from argosy.control_plane.autoscaler.event_driven.keda_status import PAUSED_ANNOTATION
from argosy.control_plane.autoscaler.event_driven.scaled_objects import spec as keda
from argosy.control_plane.autoscaler.event_driven.scaled_objects.status import CHECK_FAILED_REASON

PATIENCE_S: Final = 60.0
POLL_S: Final = 0.3
_NAME: Final = "argosy-check-keda"
_HELD: Final = "argosy.dev/held-because"
"""The annotation of a ScaledObject that the check has paused, with the reason."""
_RBAC: Final = "rbac.authorization.k8s.io"


async def allow_secrets(client: Client) -> None:
    """Let the add-on read the triggers' credentials, as KEDA's operator may. Raises ApiError."""
    role = {"rules": [{"apiGroups": [""], "resources": ["secrets", "configmaps"], "verbs": ["get"]}]}
    binding = {
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": _NAME},
        "subjects": [{"apiGroup": _RBAC, "kind": "User", "name": "system:argosy-autoscaler"}],
    }
    common = {"apiVersion": f"{_RBAC}/v1", "metadata": {"name": _NAME}}
    objects = common | role | {"kind": "ClusterRole"}, common | binding | {"kind": "ClusterRoleBinding"}
    await Applier(client).apply([Manifest("the check", each) for each in objects])


async def steer(client: Client) -> list[str]:
    """Wait until each ScaledObject's workload has its size, and return what is not covered. Raises ApiError."""
    resource = client.resource(KEDA_GROUP, "v1alpha1", "scaledobjects")
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + PATIENCE_S
    while True:
        found = (await resource.list(namespace="")).items
        is_settled = True
        for each in (each for each in found if not _is_paused_by_user(each)):
            if annotations := choose_annotations(each):
                patch = {"metadata": {"annotations": annotations}}
                await resource.patch(meta.name(each), patch, namespace=meta.namespace(each))
            if annotations or not conditions.get(each, "Ready") or await _is_resizing(client, each):
                is_settled = False
        if is_settled or now_s() > deadline_s:
            break
        await asyncio.sleep(POLL_S)
    jobs = (await client.resource(KEDA_GROUP, "v1alpha1", "scaledjobs").list(namespace="")).items
    return [
        *filter(None, map(_describe, found)),
        *(f"the Jobs of scaledjob/{meta.name(each)}, unless its triggers have found work" for each in jobs),
    ]


def choose_annotations(scaled: JsonObject) -> dict[str, str]:
    """Return the annotations that a ScaledObject lacks, going by its status."""
    present, wanted = meta.annotations(scaled), {}
    if reason := present.get(_HELD) or _find_trouble(scaled):
        wanted = {_HELD: reason, keda.PAUSED_REPLICAS_ANNOTATION: str(_count_least(scaled))}
    elif not count_min_replicas(scaled) or meta.spec(scaled).get("idleReplicaCount") is not None:
        wanted = {keda.FORCE_ACTIVATION_ANNOTATION: "true"}
    return {key: value for key, value in wanted.items() if present.get(key) != value}


def _find_trouble(scaled: JsonObject) -> str:
    """Say why KEDA would not keep a workload at its minimum. It does so despite a trigger that merely fails."""
    ready = conditions.get(scaled, "Ready") or {}
    if ready.get("reason") == CHECK_FAILED_REASON:
        return str(ready["message"])
    if any(each.get("numberOfFailures") for each in (meta.status(scaled).get("health") or {}).values()):
        return "a trigger fails here, which would bring its fallback"
    return ""


def _count_least(scaled: JsonObject) -> int:
    return max(1, count_min_replicas(scaled))


def _is_paused_by_user(scaled: JsonObject) -> bool:
    present = meta.annotations(scaled)
    is_paused = keda.PAUSED_REPLICAS_ANNOTATION in present or present.get(PAUSED_ANNOTATION) == "true"
    return is_paused and _HELD not in present


async def _is_resizing(client: Client, scaled: JsonObject) -> bool:
    target = keda.get_scale_target(meta.spec(scaled))
    resource = {"Deployment": client.deployments, "StatefulSet": client.statefulsets}.get(target["kind"])
    if resource is None:
        return False
    try:
        replicas: int = meta.spec(await resource.get(target["name"], namespace=meta.namespace(scaled)))["replicas"]
    except ApiError as error:
        if error.code != 404:
            raise
        return False
    return replicas != _count_least(scaled) if _HELD in meta.annotations(scaled) else replicas < _count_least(scaled)


def _describe(scaled: JsonObject) -> str:
    name, present = name_object({**scaled, "kind": "ScaledObject"}), meta.annotations(scaled)
    if reason := present.get(_HELD):
        return f"the scaling by {name}, which was paused at a size of {_count_least(scaled)}: {reason}"
    if not conditions.is_true(scaled, "Ready"):
        return f"the scaling by {name} beyond its minimum, since a trigger could not be read after the installation"
    return f"the scaling by {name} to zero" if keda.FORCE_ACTIVATION_ANNOTATION in present else ""

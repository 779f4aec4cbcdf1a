"""Holds back a chart's post-install hooks, so that charts install whether or not they need Helm's `--wait`.

With `--wait`, pods that wait for a hook never become ready. Without it, a hook that needs the pods runs too early.
Trying both would run a migration twice. So Helm does not wait, and an admission policy suspends its hooks until the
pods are ready or have had their time.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Final

from argosy._kube.objects import meta
from argosy._kube.objects.helm_hooks import ANNOTATION, list_hook_events
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy._sdk.manifests.reading import Manifest
from argosy.deploy.faults.fault_objects import TIMEOUT_S

EVENT: Final = "post-install"
POLL_S: Final = 0.05
_NAME: Final = "argosy-check-holds-hooks"
_GATE: Final = "argosy.dev/pods-first"
_CONDITION: Final = (
    f"!has(object.metadata.ownerReferences) && object.metadata.?annotations[?'{ANNOTATION}'].orValue('')"
    f".contains('{EVENT}')"
)
_MUTATION: Final = (
    "request.resource.resource == 'jobs' ? [JSONPatch{op: 'add', path: '/spec/suspend', value: true}] : "
    f"[JSONPatch{{op: 'add', path: '/spec/schedulingGates', value: [{{'name': '{_GATE}'}}]}}]"
)
_RULES: Final = [
    {"apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [plural]}
    for group, plural in (("batch", "jobs"), ("", "pods"))
]
_SPECS: Final[dict[str, JsonObject]] = {
    "MutatingAdmissionPolicy": {
        "matchConstraints": {"resourceRules": _RULES},
        "matchConditions": [{"name": "is-hook", "expression": _CONDITION}],
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": _MUTATION}}],
        "reinvocationPolicy": "Never",
    },
    "MutatingAdmissionPolicyBinding": {"policyName": _NAME},
}


def is_held_back(obj: JsonObject) -> bool:
    """Return whether a rendered object is a hook that may need the chart's pods."""
    return obj["kind"] in ("Job", "Pod") and EVENT in list_hook_events(obj)


@contextlib.asynccontextmanager
async def hold_hooks(client: Client) -> AsyncIterator[None]:
    """Keep the post-install hooks that are created in the block from running. Raises ApiError or TimeoutError."""
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": _NAME}}
    manifests = [Manifest("the check", {**common, "kind": kind, "spec": spec}) for kind, spec in _SPECS.items()]
    await Applier(client).apply(manifests)
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "probe", "image": "none"}]}}
    metadata = {"name": _NAME, "annotations": {ANNOTATION: EVENT}}
    probe = {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": template}}
    async with asyncio.timeout(TIMEOUT_S):  # Admission learns of a policy a moment after it is stored.
        while not meta.spec(await client.jobs.create(probe, namespace="default", dry_run=True)).get("suspend"):  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
    yield
    await Applier(client).delete(manifests)


def is_held(obj: JsonObject) -> bool:
    """Return whether a Job or a pod in the cluster is a hook that waits for its release."""
    spec = meta.spec(obj)
    is_waiting = spec.get("suspend") or {"name": _GATE} in (spec.get("schedulingGates") or ())
    return bool(is_waiting) and EVENT in list_hook_events(obj)


async def release(client: Client, obj: JsonObject) -> None:
    """Let a held hook run. Raises ApiError."""
    is_pod = "containers" in meta.spec(obj)
    resource, change = (client.pods, {"schedulingGates": None}) if is_pod else (client.jobs, {"suspend": False})
    await resource.patch(meta.name(obj), {"spec": change}, namespace=meta.namespace(obj))

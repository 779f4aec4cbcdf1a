"""Applies objects in the phases and waves of Argo CD, if their annotations ask for that.

This follows https://argo-cd.readthedocs.io/en/stable/user-guide/sync-waves/. No sync here fails over to its
`SyncFail` hooks, because those notify people.
"""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from argosy._base.errors import UserError
from argosy._diagnosis.traffic.scene import group
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.helm_hooks import list_hook_events
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy._sdk.manifests.reading import KINDS_APPLIED_FIRST, Manifest
from argosy._sdk.rollouts import describe_progress

HOOK: Final = "argocd.argoproj.io/hook"
WAVE: Final = "argocd.argoproj.io/sync-wave"
DELETE_POLICY: Final = "argocd.argoproj.io/hook-delete-policy"
PHASES: Final = ("PreSync", "Sync", "PostSync")
WAVE_TIMEOUT_S: Final = 600.0
POLL_S: Final = 0.3
_HELM_PHASES: Final = {
    "pre-install": "PreSync",
    "pre-upgrade": "PreSync",
    "post-install": "PostSync",
    "post-upgrade": "PostSync",
}
_WORKLOADS: Final = ("Deployment", "StatefulSet", "DaemonSet")


def _read(obj: JsonObject, annotation: str) -> set[str]:
    return {each.strip() for each in str(dig(obj, "metadata", "annotations", annotation, default="")).split(",")} - {
        ""
    }


def is_hook(obj: JsonObject) -> bool:
    """Return whether an object is a hook of either tool, and so no lasting part of the application."""
    return bool(_read(obj, HOOK) or list_hook_events(obj))


def is_used(objects: Iterable[JsonObject]) -> bool:
    """Return whether any of these objects has a phase or a wave."""
    return any(_read(each, HOOK) or _read(each, WAVE) - {"0"} for each in objects)


def plan_waves(manifests: Sequence[Manifest]) -> list[list[Manifest]]:
    """Return what is applied together, in order. Raises UserError for a wave that is no number."""
    # Argo CD runs Helm's hooks only if there are none of its own.
    has_own_hooks = any(_read(each.obj, HOOK) for each in manifests)
    placed = []
    for each in manifests:
        phases = _read(each.obj, HOOK) or {"Sync"}
        if events := list_hook_events(each.obj):
            phases = _read(each.obj, HOOK) if has_own_hooks else {_HELM_PHASES.get(one, "") for one in events}
        text = min(_read(each.obj, WAVE) or _read(each.obj, "helm.sh/hook-weight") or {"0"})
        if not text.removeprefix("-").isdecimal():
            raise UserError(f"{each.kind} {each.name}: the wave {text} is no whole number")
        # A generated name ends with a hyphen, which no name may.
        named = replace(each, obj=each.obj | {"metadata": meta.metadata(each.obj) | {"name": each.name.rstrip("-")}})
        placed += [((PHASES.index(phase), int(text)), named) for phase in phases if phase in PHASES]
    waves = group(sorted(placed, key=lambda pair: pair[0]), lambda pair: pair[0]).values()
    return [
        sorted((each for _, each in wave), key=lambda each: each.kind not in KINDS_APPLIED_FIRST) for wave in waves
    ]


async def sync(client: Client, manifests: Sequence[Manifest], namespace: str, field_manager: str = "") -> None:
    """Apply each wave once the earlier ones are healthy. Raises UserError or ApiError."""
    applier, waves = Applier(client, namespace), plan_waves(manifests)
    for wave in waves:
        hooks = [each for each in wave if is_hook(each.obj)]
        await applier.delete(hooks)  # A Job's template cannot be changed, and a hook runs in each sync.
        applied = await applier.apply(wave, field_manager=field_manager, force=True)
        awaited = [each for each in applied if is_hook(each) or wave is not waves[-1]]
        try:
            async with asyncio.timeout(WAVE_TIMEOUT_S):
                for each in awaited:
                    while not await _is_healthy(client, each):  # noqa: ASYNC110
                        await asyncio.sleep(POLL_S)
        except TimeoutError:
            raise UserError(f"{each['kind']} {meta.name(each)} is not healthy after {WAVE_TIMEOUT_S:g} s") from None
    await applier.delete(
        [each for wave in waves for each in wave if "HookSucceeded" in _read(each.obj, DELETE_POLICY)]
    )


async def _is_healthy(client: Client, applied: JsonObject) -> bool:
    """Return whether a workload is rolled out, or a Job has completed. Raises UserError if one has failed."""
    kind, name = applied["kind"], meta.name(applied)
    if kind not in (*_WORKLOADS, "Job", "Pod"):
        return True
    api_group, _, version = applied["apiVersion"].rpartition("/")
    try:
        obj = await client.resource(api_group, version, f"{kind.lower()}s").get(
            name, namespace=meta.namespace(applied)
        )
        if kind in _WORKLOADS:
            return not describe_progress(obj | {"apiVersion": applied["apiVersion"], "kind": kind})
    except ApiError as error:
        if error.code in (400, 404):  # It is updated only on deletion, or a Job has been removed after its end.
            return True
        raise
    phase = meta.status(obj).get("phase")
    if phase == "Failed" or conditions.is_true(obj, "Failed"):
        raise UserError(f"{kind.lower()}/{name} has failed")
    is_serving = conditions.is_true(obj, "Ready") and not is_hook(obj)
    return phase == "Succeeded" or conditions.is_true(obj, "Complete") or is_serving

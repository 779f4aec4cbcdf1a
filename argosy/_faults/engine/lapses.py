"""Heals a scenario's fault, and finds out whether it was in effect until then. Otherwise, a pass proves nothing."""

from argosy._faults.engine.traffic.sending import Burst, Reads
from argosy._faults.injection import Injected
from argosy._kube.objects import meta
from argosy._kube.objects.chaos import pod_faults
from argosy._kube.objects.chaos.lapses import describe_lapses, describe_warnings
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.pods.injected import InjectedPodFault

Handle = InjectedPodFault | Injected | Burst | Reads


def find_early_end(handle: Handle) -> str | None:
    """Say how a fault that is about to be healed has already ended, if it has. This blocks. Raises FaultError."""
    if isinstance(handle, InjectedPodFault):
        return describe_early_end(handle.fault, handle._objects.get(handle.fault))
    if isinstance(handle, Injected) and handle.id and not handle._is_active():
        return f"fault {handle.id} expired or was healed by somebody else before the scenario's end"
    return None


def find_lapse(handle: Handle) -> str | None:
    """Say how a fault that has been healed had lapsed, if it had. This blocks."""
    if isinstance(handle, InjectedPodFault):
        return describe_escape(handle._final.fault or handle.fault)
    if isinstance(handle, Injected):
        return next(iter(handle._list_lapses()), None)
    return None


def describe_early_end(injected: JsonObject, latest: JsonObject | None) -> str | None:
    """Compare a PodFault as it was injected with its latest version, which is None if it is gone."""
    if pod_faults.effect_name(injected) in pod_faults.ONE_SHOT:
        return None
    if latest is None or meta.is_deleting(latest):
        how = "was deleted by somebody else"
    elif meta.spec(latest) != meta.spec(injected):
        how = "was changed by somebody else"
    elif meta.status(latest).get("phase") == pod_faults.FINISHED:
        how = "expired"
    else:  # A fault that selects no pods any more has held until the scenario replaced them.
        return None
    return f"fault {meta.name(injected)} {how} before the scenario's end"


def describe_escape(final: JsonObject) -> str | None:
    """Return the first lapse in the last version of a PodFault, if there is one."""
    found = describe_lapses(final)
    # The controller manager applies this effect and reports no lapses. It warns only of a time without the delay.
    if pod_faults.effect_name(final) == pod_faults.ENDPOINT_DELAY:
        found += describe_warnings(final)
    return next(iter(found), None)

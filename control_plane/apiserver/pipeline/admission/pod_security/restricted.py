"""The checks of the restricted Pod Security Standard, which adds least-privilege requirements to the baseline.

The checks, their versions and their messages follow k8s.io/pod-security-admission `policy`.
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.pod_security.baseline import (
    OWN_USERS_SINCE,
    PROFILES,
    added_capabilities,
    seccomp_types,
)
from argosy.control_plane.apiserver.pipeline.admission.pod_security.pod import (
    Breach,
    Candidate,
    context,
    in_containers,
    in_contexts,
    pluralise,
    quote,
    using,
)
from argosy.objects.types import JsonObject

VOLUMES: Final = frozenset(
    {
        "configMap",
        "csi",
        "downwardAPI",
        "emptyDir",
        "ephemeral",
        "image",
        "persistentVolumeClaim",
        "projected",
        "secret",
    }
)
WINDOWS_SINCE: Final = 25
"""From this minor release on, Windows pods need not set Linux-only fields."""


def _knows_no_linux(pod: Candidate) -> bool:
    return pod.is_windows and pod.minor >= WINDOWS_SINCE


def escalation(pod: Candidate) -> Breach | None:
    def faults(container: JsonObject) -> list[str]:
        return [] if context(container).get("allowPrivilegeEscalation") is False else ["true"]

    names, _ = in_containers(pod, faults)
    if not names or _knows_no_linux(pod):
        return None
    detail = f"{pluralise('container', names)} must set securityContext.allowPrivilegeEscalation=false"
    return Breach("allowPrivilegeEscalation != false", detail)


def capabilities(pod: Candidate) -> Breach | None:
    def keeps(container: JsonObject) -> list[str]:
        dropped = (context(container).get("capabilities") or {}).get("drop") or ()
        return [] if "ALL" in dropped else ["ALL"]

    if _knows_no_linux(pod):
        return None
    faults: list[str] = []
    keeping, _ = in_containers(pod, keeps)
    if keeping:
        faults.append(f'{pluralise("container", keeping)} must set securityContext.capabilities.drop=["ALL"]')
    adding, found = in_containers(pod, lambda container: added_capabilities(container, ("NET_BIND_SERVICE",)))
    if adding:
        faults.append(
            f"{pluralise('container', adding)} must not include {quote(found)} in securityContext.capabilities.add"
        )
    return Breach("unrestricted capabilities", "; ".join(faults)) if faults else None


def volumes(pod: Candidate) -> Breach | None:
    names: list[str] = []
    kinds: set[str] = set()
    for volume in pod.spec.get("volumes") or ():
        sources = {key for key, value in volume.items() if key != "name" and value is not None}
        if not sources & VOLUMES:
            names.append(str(volume.get("name")))
            kinds |= sources or {"unknown"}
    if not names:
        return None
    detail = f"{using('volume', names)} {pluralise('restricted volume type', sorted(kinds))}"
    return Breach("restricted volume types", detail)


def non_root(pod: Candidate) -> Breach | None:
    if pod.has_own_users and pod.minor >= OWN_USERS_SINCE:
        return None
    reason = "runAsNonRoot != true"
    who, _ = in_contexts(pod, lambda part: ["false"] if part.get("runAsNonRoot") is False else [])
    if who:
        return Breach(reason, f"{who} must not set securityContext.runAsNonRoot=false")
    if context(pod.spec).get("runAsNonRoot"):
        return None
    names, _ = in_containers(pod, lambda part: [] if context(part).get("runAsNonRoot") else ["unset"])
    detail = f"pod or {pluralise('container', names)} must set securityContext.runAsNonRoot=true"
    return Breach(reason, detail) if names else None


def user(pod: Candidate) -> Breach | None:
    if pod.has_own_users and pod.minor >= OWN_USERS_SINCE:
        return None
    who, _ = in_contexts(pod, lambda part: ["0"] if part.get("runAsUser") == 0 else [])
    return Breach("runAsUser=0", f"{who} must not set runAsUser=0") if who else None


def seccomp(pod: Candidate) -> Breach | None:
    if _knows_no_linux(pod):
        return None
    breach = seccomp_types(pod)
    if breach is not None or context(pod.spec).get("seccompProfile") is not None:
        return breach
    names, _ = in_containers(pod, lambda part: [] if context(part).get("seccompProfile") else ["unset"])
    detail = (
        f"pod or {pluralise('container', names)} must set securityContext.seccompProfile.type to "
        f'"{PROFILES[1]}" or "{PROFILES[0]}"'
    )
    return Breach("seccompProfile", detail) if names else None

"""Parse a namespace's Pod Security labels, and run the checks of a level and version against a pod."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.pod_security import baseline, restricted
from argosy.control_plane.apiserver.pipeline.admission.pod_security.pod import Breach, Candidate
from argosy.objects.errors import FieldError, invalid_value
from argosy.objects.types import JsonObject

PREFIX: Final = "pod-security.kubernetes.io/"
LATEST: Final = 1 << 30
"""The version "latest", represented as a number above every minor release."""
VERSION: Final = re.compile(r"v1\.(0|[1-9][0-9]{0,8})")


class SecurityLevel(IntEnum):
    """A Pod Security level. Higher values are stricter."""

    PRIVILEGED = 0
    BASELINE = 1
    RESTRICTED = 2


LEVELS: Final = {level.name.lower(): level for level in SecurityLevel}


@dataclass(frozen=True, slots=True)
class Standard:
    """A Pod Security level as defined in Kubernetes 1.`minor`."""

    level: SecurityLevel = SecurityLevel.PRIVILEGED
    minor: int = LATEST

    def __str__(self) -> str:
        return f"{self.level.name.lower()}:{'latest' if self.minor == LATEST else f'v1.{self.minor}'}"


@dataclass(frozen=True, slots=True)
class NamespacePolicy:
    enforce: Standard = Standard()
    """Pods that violate this standard are rejected."""
    audit: Standard = Standard()
    """Pods and pod templates that violate this standard get an audit annotation."""
    warn: Standard = Standard()
    """Pods and pod templates that violate this standard cause a warning to the client."""
    errors: Sequence[FieldError] = ()


OPEN: Final = NamespacePolicy()


def policy_of(labels: Mapping[str, str]) -> NamespacePolicy:
    """Return the policy that a namespace's labels select.

    An unknown level counts as restricted for enforce, and as privileged for audit and warn.
    """
    if not any(key.startswith(PREFIX) for key in labels):
        return OPEN
    errors: list[FieldError] = []
    enforce, audit, warn = (_standard(labels, mode, errors) for mode in ("enforce", "audit", "warn"))
    enforced = labels.get(f"{PREFIX}enforce") in LEVELS
    if enforced and f"{PREFIX}warn" not in labels and enforce.level > warn.level:
        versioned = f"{PREFIX}warn-version" in labels
        warn = replace(warn, level=enforce.level) if versioned else enforce
    return NamespacePolicy(enforce, audit, warn, tuple(errors))


def _standard(labels: Mapping[str, str], mode: str, errors: list[FieldError]) -> Standard:
    level, minor = SecurityLevel.PRIVILEGED, LATEST
    key = PREFIX + mode
    text = labels.get(key)
    if text is not None:
        unknown = SecurityLevel.RESTRICTED if mode == "enforce" else SecurityLevel.PRIVILEGED
        level = LEVELS.get(text, unknown)
        if text not in LEVELS:
            detail = f"must be one of {', '.join(LEVELS)}"
            errors.append(invalid_value(f"metadata.labels[{key}]", text, detail))
    key = f"{PREFIX}{mode}-version"
    text = labels.get(key, "latest")
    if text != "latest":
        match = VERSION.fullmatch(text)
        if match:
            minor = int(match[1])
        else:
            errors.append(invalid_value(f"metadata.labels[{key}]", text, 'must be "latest" or "v1.x"'))
    return Standard(level, minor)


Check = Callable[[Candidate], Breach | None]


@dataclass(frozen=True, slots=True)
class VersionedCheck:
    check: Check
    since: int = 0
    """The minor release that introduced the check."""
    instead_of: Check | None = None
    """The baseline check that this one supersedes."""


BASELINE: Final = (
    VersionedCheck(baseline.app_armor),
    VersionedCheck(baseline.capabilities),
    VersionedCheck(baseline.host_namespaces),
    VersionedCheck(baseline.host_paths),
    VersionedCheck(baseline.host_ports),
    VersionedCheck(baseline.probed_hosts, since=34),
    VersionedCheck(baseline.privileged),
    VersionedCheck(baseline.host_proc_mount),
    VersionedCheck(baseline.se_linux),
    VersionedCheck(baseline.seccomp),
    VersionedCheck(baseline.sysctls),
    VersionedCheck(baseline.host_process),
)
"""The baseline checks. They and the restricted checks are in the order of upstream's messages."""
RESTRICTED: Final = (
    VersionedCheck(restricted.escalation, since=8),
    VersionedCheck(restricted.capabilities, since=22, instead_of=baseline.capabilities),
    VersionedCheck(baseline.proc_mount, since=baseline.OWN_USERS_SINCE, instead_of=baseline.host_proc_mount),
    VersionedCheck(restricted.volumes, instead_of=baseline.host_paths),
    VersionedCheck(restricted.non_root),
    VersionedCheck(restricted.user, since=23),
    VersionedCheck(restricted.seccomp, since=19, instead_of=baseline.seccomp),
)


@functools.lru_cache(maxsize=64)
def _checks(standard: Standard) -> Sequence[Check]:
    rules = RESTRICTED if standard.level is SecurityLevel.RESTRICTED else ()
    own = [rule for rule in rules if rule.since <= standard.minor]
    replaced = {rule.instead_of for rule in own}
    common = [rule for rule in BASELINE if rule.since <= standard.minor and rule.check not in replaced]
    return [rule.check for rule in (*common, *own)]


def breaches(standard: Standard, pod: JsonObject) -> list[Breach]:
    """Return the violations of a standard by a pod or pod template."""
    if standard.level is SecurityLevel.PRIVILEGED:
        return []
    judged = Candidate.of(pod, standard.minor)
    return [breach for check in _checks(standard) if (breach := check(judged)) is not None]

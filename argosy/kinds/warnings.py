"""API warnings shared by several kinds: deprecated node labels, non-canonical IPs and fractional byte values.

A warning never rejects a request: `Kind.warnings` returns them for a valid object, and kubectl prints them. The
messages match upstream's `GetWarningsFor…` functions.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping
from typing import Final

from argosy.objects import names, quantity
from argosy.objects.types import JsonObject

OLD_LABELS: Final = {
    "beta.kubernetes.io/arch": 'deprecated since v1.14; use "kubernetes.io/arch" instead',
    "beta.kubernetes.io/os": 'deprecated since v1.14; use "kubernetes.io/os" instead',
    "failure-domain.beta.kubernetes.io/region": 'deprecated since v1.17; use "topology.kubernetes.io/region" instead',
    "failure-domain.beta.kubernetes.io/zone": 'deprecated since v1.17; use "topology.kubernetes.io/zone" instead',
    "beta.kubernetes.io/instance-type": 'deprecated since v1.17; use "node.kubernetes.io/instance-type" instead',
    "app.kubernetes.io/created-by": "deprecated since v1.19",
    "scheduler.alpha.kubernetes.io/preferAvoidPods": "deprecated since v1.22; use Taints and Tolerations instead",
    "node-role.kubernetes.io/master": 'use "node-role.kubernetes.io/control-plane" instead',
}
"""Deprecated node labels, each with the warning for a selector that uses it."""
OLD_CLASS: Final = "volume.beta.kubernetes.io/storage-class"
LONG: Final = 63


def old_keys(expressions: Iterable[JsonObject] | None, path: str) -> list[str]:
    """Return warnings for `matchExpressions` that use deprecated node labels."""
    found = []
    for index, expression in enumerate(expressions or ()):
        key = expression.get("key", "")
        if key in OLD_LABELS:
            found.append(f"{path}[{index}].key: {key} is {OLD_LABELS[key]}")
    return found


def node_selector(selector: Mapping[str, object] | None, path: str) -> list[str]:
    return [f"{path}[{key}]: {OLD_LABELS[key]}" for key in sorted(selector or ()) if key in OLD_LABELS]


def old_class(metadata: JsonObject) -> list[str]:
    """Return a warning if a PV or PVC has the deprecated storage class annotation."""
    if OLD_CLASS not in (metadata.get("annotations") or {}):
        return []
    return [f'metadata.annotations[{OLD_CLASS}]: deprecated since v1.8; use "storageClassName" attribute instead']


def fractions(amounts: Mapping[str, object] | None, path: str, *resources: str) -> list[str]:
    """Return a warning for each of `resources` whose quantity is not a whole number of bytes."""
    return [
        f'{path}[{name}]: fractional byte value "{amount}" is invalid, must be an integer'
        for name in resources
        if (amount := (amounts or {}).get(name)) is not None and quantity.milli(amount) % 1000
    ]


def address(text: object, path: str) -> list[str]:
    """Return a warning if an IPv6 address or CIDR is not in canonical form."""
    kind = "IPv6 CIDR value" if "/" in str(text) else "IPv6 address"
    try:
        usual = ipaddress.ip_network(str(text).strip()) if "/" in str(text) else ipaddress.ip_address(str(text))
    except ValueError:
        return []
    if usual.version == 4 or str(usual) == str(text):
        return []
    return [f'{path}: {kind} "{text}" should be in RFC 5952 canonical format ("{usual}")']


def host_name(name: str, used: str) -> list[str]:
    """Return a warning if a name used in pod hostnames is not a DNS label. `used` names that use in the message."""
    complaints = [] if len(name) <= LONG else [f"must be no more than {LONG} characters"]
    if "." in name:
        complaints.append("must not contain dots")
    if not complaints or names.check_subdomain(name):
        return []
    reasons = " ".join(complaints)
    return [
        f"metadata.name: this is used in {used}, which can result in surprising behavior; "
        f"a DNS label is recommended: [{reasons}]"
    ]

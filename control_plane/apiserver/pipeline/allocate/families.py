"""Default and validate a Service's ipFamilyPolicy, ipFamilies and clusterIPs so that they are consistent.

Upstream: KEP-563 and pkg/registry/core/service/storage/alloc.go.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence

from argosy.objects import errors
from argosy.objects.errors import FieldError
from argosy.objects.types import JsonObject

HEADLESS = "None"
SINGLE = "SingleStack"
REQUIRE = "RequireDualStack"
OTHER = {"IPv4": "IPv6", "IPv6": "IPv4"}


def family_of(address: str) -> str:
    """Return `IPv4` or `IPv6`, or "" if the text is not an IP address."""
    try:
        return f"IPv{ipaddress.ip_address(address).version}"
    except ValueError:
        return ""


def settle(spec: JsonObject, offered: Sequence[str]) -> list[FieldError]:
    """Set ipFamilies and ipFamilyPolicy in place, and return any errors.

    `offered` lists the cluster's IP families, the preferred one first.
    """
    if spec.get("clusterIP") and not spec.get("clusterIPs"):
        spec["clusterIPs"] = [spec["clusterIP"]]
    elif spec.get("clusterIPs") and not spec.get("clusterIP"):
        spec["clusterIP"] = spec["clusterIPs"][0]
    # A headless Service without a selector has user-managed endpoints, so it may use any family.
    is_free = spec.get("clusterIP") == HEADLESS and not spec.get("selector")
    policy = spec.get("ipFamilyPolicy") or (REQUIRE if is_free else SINGLE)
    families = list(spec.get("ipFamilies") or ())
    failures = _check_count(policy, spec.get("clusterIPs") or (), families) + _infer(spec, families, offered)
    if not failures and not is_free:
        failures = _check_offer(policy, families, offered)
    if failures:
        return failures
    families = families or [offered[0]]
    if policy != SINGLE and len(families) == 1 and (is_free or len(offered) > 1):
        families.append(OTHER[families[0]])
    spec["ipFamilyPolicy"] = policy
    spec["ipFamilies"] = families
    return []


def _check_count(policy: str, addresses: Sequence[str], families: Sequence[str]) -> list[FieldError]:
    counts = {"cluster IPs": len(addresses), "IP families": len(families)}
    detail = "must be 'RequireDualStack' or 'PreferDualStack' when multiple {} are specified"
    return [
        errors.invalid_value("spec.ipFamilyPolicy", policy, detail.format(what))
        for what, count in counts.items()
        if policy == SINGLE and count > 1
    ]


def _infer(spec: JsonObject, families: list[str], offered: Sequence[str]) -> list[FieldError]:
    """Append the families of the requested clusterIPs to `families`, and return any errors."""
    addresses = [text for text in spec.get("clusterIPs") or () if text and text != HEADLESS]
    for index, address in enumerate(addresses):
        family = family_of(address)
        if index < len(families):
            if families[index] != family:
                detail = f"expected an {families[index]} value as indicated by `ipFamilies[{index}]`"
                return [errors.invalid_value(f"spec.clusterIPs[{index}]", address, detail)]
        elif family not in offered:
            detail = f"{family} is not configured on this cluster"
            return [errors.invalid_value(f"spec.clusterIPs[{index}]", addresses, detail)]
        else:
            families.append(family)
    return []


def _check_offer(policy: str, families: Sequence[str], offered: Sequence[str]) -> list[FieldError]:
    failures = []
    if policy == REQUIRE and len(offered) < 2:
        detail = "this cluster is not configured for dual-stack services"
        failures.append(errors.invalid_value("spec.ipFamilyPolicy", policy, detail))
    return failures + [
        errors.invalid_value(f"spec.ipFamilies[{index}]", family, "not configured on this cluster")
        for index, family in enumerate(families)
        if family not in offered
    ]

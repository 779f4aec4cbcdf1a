"""Validators for single configuration values, shared by files and flags.

Each raises ValueError saying what is wrong with the value. The caller adds its location.
"""

import ipaddress
import os
import re
from typing import Final

from argosy._kube.objects import names as object_names
from argosy._kube.objects import quantity
from argosy.deploy.spec.cluster import Mount

TAINT_EFFECTS: Final = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_RESERVED_PREFIX: Final = re.compile(r"([a-z0-9-]+\.)*(kubernetes\.io|k8s\.io)/")
_KUBELET_LABELS: Final = re.compile(
    r"topology\.kubernetes\.io/(region|zone)=|([a-z0-9-]+\.)*(node|kubelet)\.kubernetes\.io/"
)


def validate_label(text: str) -> str:
    """Validate a node label of the form `KEY=VALUE`."""
    key, equals, value = text.partition("=")
    if not equals:
        raise ValueError(f"label {text!r}: expected KEY=VALUE")
    _check(f"label {text!r}", object_names.check_qualified_name(key) + object_names.check_label_value(value))
    return text


def validate_label_key(text: str) -> str:
    """Return `text` if it is a valid Kubernetes label key, or raise ValueError."""
    _check(repr(text), object_names.check_qualified_name(text))
    return text


def validate_label_value(text: str) -> str:
    """Return `text` if it is a valid Kubernetes label value, or raise ValueError."""
    _check(repr(text), object_names.check_label_value(text))
    return text


def validate_kubelet_label(text: str) -> str:
    """Validate a label that a node sets on itself when it registers."""
    validate_label(text)
    if not can_kubelet_set_label(text):
        raise ValueError(f"label {text!r}: a node may not set its own labels with the prefix {text.split('/')[0]}")
    return text


def can_kubelet_set_label(text: str) -> bool:
    """Return whether NodeRestriction lets a node set this label on itself."""
    return not _RESERVED_PREFIX.match(text) or _KUBELET_LABELS.match(text) is not None


def validate_taint(text: str) -> str:
    """Validate a taint of the form `KEY=VALUE:EFFECT`."""
    pair, colon, effect = text.rpartition(":")
    key, _, value = pair.partition("=")
    if not colon or effect not in TAINT_EFFECTS:
        raise ValueError(
            f"taint {text!r}: expected KEY=VALUE:EFFECT, where EFFECT is one of {', '.join(TAINT_EFFECTS)}"
        )
    _check(f"taint {text!r}", object_names.check_qualified_name(key) + object_names.check_label_value(value))
    return text


def parse_mount(text: str) -> Mount:
    """Parse a mount of the form `HOST_PATH:NODE_PATH`, which may end with `:ro` or `:rw`."""
    source, target, *mode = text.split(":") if ":" in text else (text, "")
    if not source or not target.startswith("/") or mode not in ([], ["ro"], ["rw"]):
        raise ValueError(f"mount {text!r}: expected HOST_PATH:NODE_PATH[:ro], where NODE_PATH is absolute")
    target = os.path.normpath("/" + target.lstrip("/"))
    if target == "/":
        raise ValueError(f"mount {text!r}: a node's root cannot be replaced")
    return Mount(os.path.abspath(os.path.expanduser(source)), target, read_only=mode == ["ro"])


def parse_size(text: str) -> int:
    """Parse a positive quantity such as `4Gi` into bytes."""
    try:
        found = quantity.parse_value(text)
    except ValueError:
        raise ValueError(f"{text!r}: expected a size such as 512Mi or 4Gi") from None
    if found <= 0:
        raise ValueError(f"{text!r}: the size must be greater than 0")
    return found


def validate_ip(text: str) -> str:
    """Validate an IPv4 or IPv6 address."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        raise ValueError(f"{text!r}: expected an IP address") from None
    return text


def parse_cidrs(text: str) -> tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, ...]:
    """Parse an IPv4 CIDR, an IPv6 CIDR, or one of each separated by a comma."""
    try:
        found = tuple(ipaddress.ip_network(part.strip(), strict=False) for part in text.split(","))
    except ValueError:
        raise ValueError(f"{text!r}: expected a CIDR such as 10.244.0.0/16 or fd00:10:244::/56") from None
    if len({item.version for item in found}) < len(found):
        raise ValueError(f"{text!r}: expected at most one CIDR per IP family")
    for item in found:
        first = item.network_address
        if item.version == 6 and (first.is_link_local or first.is_multicast or first.is_reserved):
            raise ValueError(f"{text!r}: {item} is not routable; unique local addresses begin with fd")
    return found


def _check(what: str, problems: list[str]) -> None:
    if problems:
        raise ValueError(f"{what}: {problems[0]}")

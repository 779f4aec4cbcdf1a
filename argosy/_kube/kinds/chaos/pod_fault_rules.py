"""Validates a PodFault. A field that the chosen effect would ignore is rejected."""

import ipaddress
import math
import re
from collections.abc import Callable
from typing import Final

from argosy._kube.kinds.chaos.api_fault_rules import validate_duration
from argosy._kube.kinds.chaos.pod_fault_io_rules import validate_http_options, validate_volume_options
from argosy._kube.kinds.label_rules import validate_selector
from argosy._kube.objects import durations, meta, names, quantity
from argosy._kube.objects.chaos import pod_faults
from argosy._kube.objects.errors import FieldError, forbidden_field, invalid_value, not_supported, required, too_many
from argosy._kube.objects.types import JsonObject

DNS_ACTIONS: Final = ("Error", "Random")
MAX_DELAY_S: Final = 60.0
MAX_IO_DELAY_S: Final = 86_400.0
MAX_PEERS: Final = 64
MIN_BITS_PER_S: Final = 8
_RANGES: Final = {
    "burstBytes": (1, 2**32 - 1),
    "code": (100, 999),
    "correlation": (0, 100),
    "errno": (1, 511),
    "gap": (0, 1_000_000),
    "gracePeriodSeconds": (0, 86_400),
    "limitBytes": (1, 2**32 - 1),
    "load": (1, 100),
    "maxLength": (1, 2**63 - 1),
    "maxOccurrences": (1, 10_000),
    "oomScoreAdj": (-1000, 1000),
    "port": (1, 65_535),
    "status": (200, 999),
    "timeoutSeconds": (1, 2**31 - 1),
    "workers": (1, pod_faults.MAX_CPU_WORKERS),
}
_PATTERN: Final = re.compile(r"[a-z0-9_.*?-]{1,253}", re.IGNORECASE | re.ASCII)


def validate(obj: JsonObject) -> list[FieldError]:
    """Validate a PodFault's target, duration, effects and network settings, and that they are compatible."""
    spec, effects = meta.spec(obj), pod_faults.effects(obj)
    target = spec.get("target") or {}
    errors = _validate_selector(target, "spec.target") + validate_duration(spec.get("duration"), "spec.duration")
    errors += _validate_items(target, "containers", "spec.target", names.check_dns_label)
    errors += _validate_items(target, "containerIDs", "spec.target", _check_id)
    if not effects:
        return [*errors, required("spec.effect", f"set one of {', '.join(pod_faults.EFFECTS)}")]
    if len(effects) > 1 and not any(effects.keys() <= set(group) for group in (pod_faults.SHAPING, pod_faults.HTTP)):
        detail = f"{' and '.join(effects)} cannot be combined; create one fault for each"
        return [*errors, forbidden_field("spec.effect", detail)]
    name = pod_faults.effect_name(obj)
    if name in pod_faults.ONE_SHOT and spec.get("duration"):
        detail = f"{name} happens once; use failure to keep containers down for some time"
        errors.append(forbidden_field("spec.duration", detail))
    if target.get("containers") and name not in pod_faults.ON_CONTAINERS:
        errors.append(forbidden_field("spec.target.containers", f"{name} applies to whole pods"))
    if target.get("containerIDs") and name not in (*pod_faults.STRESS, *pod_faults.TRACED):
        errors.append(forbidden_field("spec.target.containerIDs", "applies only to stress, volume and clock effects"))
    if spec.get("network") and name not in pod_faults.NETWORK:
        errors.append(forbidden_field("spec.network", f"applies only to {', '.join(pod_faults.NETWORK)}"))
    if "reorder" in effects and "delay" not in effects:
        errors.append(required("spec.effect.delay", "reorder needs a delay for packets to skip"))
    is_shaped = len(effects) > 1 or (spec.get("network") or {}).get("exclusive")
    if (loss := effects.get("loss", {})).get("resetReplies") and (is_shaped or loss.get("correlation")):
        detail = "cannot be combined with correlation, exclusive or another effect"
        errors.append(forbidden_field("spec.effect.loss.resetReplies", detail))
    for effect, options in effects.items():
        errors += _validate_options(effect, options)
    return errors + _validate_network(spec.get("network") or {})


def _validate_selector(selector: JsonObject, path: str) -> list[FieldError]:
    errors = validate_selector(selector.get("labelSelector"), f"{path}.labelSelector")
    if selector.get("labelSelector") is None and not selector.get("names") and not selector.get("service"):
        errors.append(required(path, "set names, service or labelSelector; an empty labelSelector selects all pods"))
    errors += _validate_items(
        selector, "namespaces", path, lambda item: [] if item == "*" else names.check_dns_label(item)
    )
    errors += _validate_items(selector, "names", path, _check_pod_name)
    errors += _validate_items(selector, "nodes", path, names.check_dns_subdomain)
    errors += _validate_items(selector, "uids", path, _check_id)
    if service := selector.get("service"):
        errors += [invalid_value(f"{path}.service", service, text) for text in names.check_dns_label(service)]
    if selector.get("count") is not None and selector.get("percent") is not None:
        errors.append(forbidden_field(f"{path}.percent", "cannot be combined with count"))
    errors += _validate_range(selector, "count", path, 1, pod_faults.MAX_PODS)
    return errors + _validate_range(selector, "percent", path, 1, 100)


def _validate_network(network: JsonObject) -> list[FieldError]:
    errors = _validate_items(network, "cidrs", "spec.network", _check_cidr)
    if network.get("direction") not in (None, *pod_faults.DIRECTIONS):
        errors.append(not_supported("spec.network.direction", network["direction"], pod_faults.DIRECTIONS))
    errors += _validate_items(network, "ports", "spec.network", _check_port)
    peers = network.get("peers") or []
    if len(peers) > MAX_PEERS:
        return [*errors, too_many("spec.network.peers", len(peers), MAX_PEERS)]
    for index, peer in enumerate(peers):
        errors += _validate_selector(peer or {}, f"spec.network.peers[{index}]")
    return errors


def _validate_options(effect: str, options: JsonObject) -> list[FieldError]:
    path = f"spec.effect.{effect}"
    errors = [error for field, ends in _RANGES.items() for error in _validate_range(options, field, path, *ends)]
    if effect == "dnsError":
        if options.get("action") not in DNS_ACTIONS:
            errors.append(not_supported(f"{path}.action", options.get("action"), DNS_ACTIONS))
        return errors + _validate_items(options, "patterns", path, _check_pattern)
    if options.get("openOnly") and options.get("refuse"):
        errors.append(forbidden_field(f"{path}.openOnly", "cannot be combined with refuse"))
    if effect in pod_faults.ON_VOLUMES:
        errors += validate_volume_options(effect, options, path)
    for index, clock in enumerate(options.get("clocks") or ()):
        if clock not in pod_faults.CLOCK_IDS:
            errors.append(not_supported(f"{path}.clocks[{index}]", clock, tuple(pod_faults.CLOCK_IDS)))
    if effect in pod_faults.HTTP:
        errors += validate_http_options(effect, options, path)
    if effect not in pod_faults.SHAPING and not _passes(_is_percentage, options.get("percent", 100)):
        errors.append(invalid_value(f"{path}.percent", options["percent"], _PERCENTAGE))
    if effect not in _AMOUNTS:
        return errors
    field, is_valid, expected = _AMOUNTS[effect]
    if options.get(field) is None:
        errors.append(required(f"{path}.{field}", expected))
    elif not _passes(is_valid, options[field]):
        errors.append(invalid_value(f"{path}.{field}", options[field], expected))
    if options.get("jitter") and not _passes(_is_delay, options["jitter"]):
        errors.append(invalid_value(f"{path}.jitter", options["jitter"], expected))
    return errors


def _passes(is_valid: Callable[[str], bool], value: object) -> bool:
    try:
        return is_valid(str(value))
    except ValueError:
        return False


def _is_delay(text: str) -> bool:
    return 0 <= durations.parse_go_duration(text) <= MAX_DELAY_S


def _is_offset(text: str) -> bool:
    return math.isfinite(durations.parse_go_duration(text))


def _is_percentage(text: str) -> bool:
    return 0 < float(text) <= 100


def _is_size(text: str) -> bool:
    return _is_percentage(text[:-1]) if text.endswith("%") else quantity.parse_milli(text) >= 1000


_PERCENTAGE: Final = "must be more than 0 and at most 100"
_CHANCE: Final = ("percent", _is_percentage, _PERCENTAGE)
_IO_DELAY: Final = (
    "latency",
    lambda text: 0 <= durations.parse_go_duration(text) <= MAX_IO_DELAY_S,
    "must be a duration of at most 24h, such as 100ms",
)
_AMOUNTS: Final[dict[str, tuple[str, Callable[[str], bool], str]]] = {
    **dict.fromkeys(("loss", "duplicate", "corrupt", "reorder"), _CHANCE),
    **dict.fromkeys(("ioDelay", "httpDelay", pod_faults.ENDPOINT_DELAY), _IO_DELAY),
    "delay": ("latency", _is_delay, "must be a duration of at most 1m, such as 100ms"),
    "clockSkew": ("offset", _is_offset, "must be a duration such as 10m or -90s"),
    "memoryStress": ("size", _is_size, "must be a quantity such as 256Mi or a percentage such as 50%"),
    "cpuLimit": ("cpu", lambda text: quantity.parse_milli(text) >= 10, "must be a quantity of at least 10m"),
    "bandwidth": (
        "rate",
        lambda text: pod_faults.bits_per_s(text) >= MIN_BITS_PER_S,
        "must be a rate of at least 8bit, such as 512kbit, 10mbit or 1gbit",
    ),
}
"""The required field of each effect that has one, with its check and what the check expects."""


def _validate_range(holder: JsonObject, field: str, path: str, least: int, most: int) -> list[FieldError]:
    if holder.get(field) is None or least <= holder[field] <= most:
        return []
    return [invalid_value(f"{path}.{field}", holder[field], f"must be between {least} and {most}")]


def _validate_items(holder: JsonObject, field: str, path: str, check: Callable[[str], list[str]]) -> list[FieldError]:
    items = holder.get(field) or []
    if len(items) > pod_faults.MAX_PODS:
        return [too_many(f"{path}.{field}", len(items), pod_faults.MAX_PODS)]
    return [
        invalid_value(f"{path}.{field}[{index}]", item, text)
        for index, item in enumerate(items)
        for text in check(item or "")
    ]


def _check_pod_name(text: str) -> list[str]:
    namespace, slash, name = text.rpartition("/")
    return (names.check_dns_label(namespace) if slash else []) + names.check_dns_subdomain(name)


def _check_id(text: str) -> list[str]:
    return [] if 0 < len(text) <= 253 else ["must have between 1 and 253 characters"]


def _check_port(port: object) -> list[str]:
    return [] if isinstance(port, int) and 1 <= port <= 65_535 else ["must be between 1 and 65535"]


def _check_cidr(text: str) -> list[str]:
    if "%" not in text and _passes(lambda cidr: bool(ipaddress.ip_network(cidr, strict=False)), text):
        return []
    return ["must be an IP address or a CIDR, such as 10.0.0.0/8"]


def _check_pattern(text: str) -> list[str]:
    return [] if _PATTERN.fullmatch(text) else ["must be a host name, which may contain * and ?"]

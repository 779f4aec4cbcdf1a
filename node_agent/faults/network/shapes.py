"""Translates a network injection to a shape, and says which mechanism it needs. Does no I/O."""

import math
from typing import Final

from argosy._kube.objects import durations
from argosy._kube.objects.chaos import pod_faults
from argosy._servers.shaping.shape import Chance, Shape
from argosy.node_agent.faults.injection import Injection

EXPIRY_GRACE_S: Final = 0.5
MIN_OFFLOADED_BITS_PER_S: Final = 100_000_000
"""Below this bandwidth, an offloaded TCP segment of 64 KiB would be a noticeable burst."""


def shape_of(injection: Injection) -> Shape:
    """Return what an injection does to each direction of the traffic that it selects."""
    effects = injection.effects
    delay = effects.get("delay", {})
    bandwidth = effects.get("bandwidth", {})

    def chance(name: str) -> Chance:
        options = effects.get(name, {})
        return Chance(options.get("percent") or 0, options.get("correlation") or 0)

    return Shape(
        delay_s=durations.parse_go_duration(delay.get("latency") or "0"),
        jitter_s=durations.parse_go_duration(delay.get("jitter") or "0"),
        jitter_correlation=delay.get("correlation") or 0,
        is_ordered=not delay.get("unordered"),
        bits_per_s=pod_faults.bits_per_s(bandwidth["rate"]) if bandwidth else 0,
        burst_bytes=bandwidth.get("burstBytes") or 0,
        limit_bytes=bandwidth.get("limitBytes") or 0,
        loss=Chance(100) if "partition" in effects else chance("loss"),
        duplicate=chance("duplicate"),
        corrupt=chance("corrupt"),
        reorder=chance("reorder"),
        reorder_gap=effects.get("reorder", {}).get("gap") or 1,
    )


def directions(injection: Injection) -> tuple[str, ...]:
    """Return the directions that an injection affects. Each is shaped independently."""
    return ("Egress", "Ingress") if injection.direction == "Both" else (injection.direction,)


def expiry_s(injection: Injection) -> float:
    """Return when the kernel and the relay end an injection. A running injector does so first."""
    return math.inf if injection.deadline_s is None else injection.deadline_s + EXPIRY_GRACE_S


def only_drops(injection: Injection) -> bool:
    """Return whether an nftables rule alone can apply an injection."""
    if injection.effects.keys() == {"loss"}:
        return not injection.effects["loss"].get("correlation") and not injection.is_exclusive
    return "partition" in injection.effects


def refuses(injection: Injection) -> bool:
    """Return whether an injection is a partition that tells the senders, instead of dropping packets silently."""
    return bool(injection.effects.get("partition", {}).get("refuse"))


def resets_replies(injection: Injection) -> bool:
    """Return whether an injection is a loss that turns the replies of TCP servers into resets."""
    return bool(injection.effects.get("loss", {}).get("resetReplies"))


def spares_new_connections(injection: Injection) -> bool:
    """Return whether an injection is a partition that only the TCP connections from before it suffer."""
    return bool(injection.effects.get("partition", {}).get("openOnly"))


def needs_content(injection: Injection) -> bool:
    """Return whether the relay needs whole packets as they would be on a wire, which is much slower than headers."""
    changes_content = not injection.effects.keys().isdisjoint(("dnsError", "corrupt", "duplicate"))
    shape = shape_of(injection)
    return changes_content or shape.limit_bytes > 0 or 0 < shape.bits_per_s < MIN_OFFLOADED_BITS_PER_S

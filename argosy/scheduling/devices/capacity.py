"""Computes how much of a device's capacity a request consumes, rounded up by the requestPolicy (KEP-5075)."""

from __future__ import annotations

from collections.abc import Mapping

from argosy.objects import quantity
from argosy.objects.quantity import Format, Quantity
from argosy.objects.types import JsonObject
from argosy.scheduling.devices.pools import Device

Share = dict[str, Quantity]


def share_of(device: Device, asked: Mapping[str, object]) -> Share | None:
    """Return how much of each capacity a request consumes, or None if even an unused device cannot satisfy it."""
    capacities = device.offer.get("capacity") or {}
    if not asked.keys() <= capacities.keys():
        return None
    share: Share = {}
    for name, capacity in capacities.items():
        whole, policy = quantity.parse(capacity.get("value", 0)), capacity.get("requestPolicy") or {}
        if name in asked:
            amount = _rounded(quantity.parse(asked[name]), policy)
        else:
            amount = whole if policy.get("default") is None else quantity.parse(policy["default"])
        if amount is None or not 0 <= amount.nano <= whole.nano:
            return None
        share[name] = amount
    return share


def has_room(device: Device, share: Share, *taken: Mapping[str, int]) -> bool:
    return all(
        amount.nano + sum(each.get(name, 0) for each in taken)
        <= quantity.parse(device.offer["capacity"][name].get("value", 0)).nano
        for name, amount in share.items()
    )


def _rounded(asked: Quantity, policy: JsonObject) -> Quantity | None:
    if asked.nano < 0:
        return None
    if values := policy.get("validValues"):
        return next((value for value in map(quantity.parse, values) if asked <= value), None)
    bounds = {name: quantity.parse(text) for name, text in (policy.get("validRange") or {}).items() if text}
    least, step = bounds.get("min", quantity.ZERO), bounds.get("step", quantity.ZERO).nano
    if asked < least:
        asked = least
    elif step > 0:
        asked = Quantity(asked.nano + (least.nano - asked.nano) % step, Format.BINARY_SI)
    return None if "max" in bounds and bounds["max"] < asked else asked

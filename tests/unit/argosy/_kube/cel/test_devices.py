"""Test the `device` variable in CEL device selectors."""

import pytest

from argosy._kube.cel import devices
from argosy._kube.cel.devices import match_device

OFFER = {
    "attributes": {"model": {"string": "large"}, "firmware": {"version": "1.10.0+b7"}, "bus.io/numa": {"int": 0}},
    "capacity": {"memory": {"value": "80Gi"}},
}
OWN = 'device.attributes["gpu.io"]'


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f'device.driver == "gpu.io" && {OWN}.model.startsWith("la")', True),
        ('device.attributes["bus.io"].numa == 0 && !device.allowMultipleAllocations', True),
        (f'{OWN}.firmware.isGreaterThan(semver("1.9.0")) && {OWN}.firmware == semver("1.10.0")', True),
        ('device.capacity["gpu.io"].memory.compareTo(quantity("81920Mi")) == 0', True),
        (f"{OWN}.size() == 2 && {OWN}.exists(name, name == 'firmware')", True),
        (f"cel.bind(gpu, {OWN}, gpu.model == 'small')", False),
        ('has(device.attributes["other.io"].model) || "memory" in device.capacity["more.io"]', False),
        ('device.attributes["other.io"].?model.orValue("none") == "none"', True),
        ('"other.io" in device.attributes && device.attributes["other.io"].model == "x"', False),
        (f"{OWN}.colour == 1", "CEL runtime error: no such key: colour"),
        ('device.attributes["other.io"].model == "x"', "CEL runtime error: no such key: model"),
        (f"{OWN}.model", "CEL runtime error: CEL result could not be converted to bool"),
        (
            "lists.range(200).all(a, lists.range(200).all(b, a + b >= 0))",
            "CEL runtime error: operation cancelled: actual cost limit exceeded",
        ),
    ],
)
def test_device_selector_expressions(text: str, expected: bool | str) -> None:
    assert match_device(text, "gpu.io", OFFER) == expected


def test_equivalent_devices_are_evaluated_once(monkeypatch: pytest.MonkeyPatch) -> None:
    evaluations, evaluate = [], devices._evaluate
    monkeypatch.setattr(devices, "_evaluate", lambda *given: evaluations.append(1) or evaluate(*given))
    offers = [{"attributes": {"serial": {"int": at}, "gpu.io/even": {"bool": not at % 2}}} for at in range(6)]
    assert [match_device(f"{OWN}.even", "gpu.io", offer) for offer in offers] == [True, False] * 3
    assert len(evaluations) == 2

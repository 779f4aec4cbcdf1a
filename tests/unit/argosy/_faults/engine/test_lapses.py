"""Test that a fault which was not in effect for all of its time becomes the scenario's lapse."""

import asyncio
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from argosy._faults.engine.bench import Bench
from argosy._faults.engine.caveats import collect_caveats
from argosy._faults.engine.usage_log import UsageLog
from argosy._faults.injection import Injected
from argosy.deploy.faults.fault import Fault
from argosy.deploy.faults.pods.injected import InjectedPodFault
from tests.unit.argosy._faults.engine.builders import evidence

LAPSE = {"name": "db-0", "namespace": "default", "startedAt": "2026-01-01T10:00:00Z", "reason": "rules were removed"}


def find_lapse(handle: object) -> str:
    async def insist(heal, _what) -> None:
        await heal()

    async def run() -> None:
        application = SimpleNamespace(journal=SimpleNamespace(insist=insist))
        bench = SimpleNamespace(application=application, usage=UsageLog(), now=float)
        async with Bench.inject(bench, lambda: handle):
            pass

    with collect_caveats(found := evidence("rollout", [])):
        asyncio.run(run())
    return found.lapse or ""


@pytest.mark.parametrize(
    ("effect", "status", "expected"),
    [
        ("partition", {"phase": "Active"}, ""),
        ("partition", {"phase": "NoPods"}, ""),
        ("partition", {"warnings": ["a peer shares its address"]}, ""),
        ("partition", None, "deleted by somebody else"),
        ("partition", {"phase": "Finished"}, "expired"),
        ("partition", {"lapses": [LAPSE]}, "rules were removed"),
        ("endpointDelay", {"warnings": ["the controller manager restarted"]}, "restarted"),
    ],
)
def test_a_pod_fault_must_hold_until_it_is_healed(effect: str, status: dict | None, expected: str) -> None:
    fault = {"metadata": {"name": "f", "uid": "1"}, "spec": {"effect": {effect: {}}}}
    latest = None if status is None else fault | {"status": status}
    handle = InjectedPodFault(Mock(get=lambda _: latest), fault)
    handle.heal = lambda: setattr(handle._final, "fault", latest)
    found = find_lapse(handle)
    handle._final.fault = None
    assert expected in found
    assert bool(found) is bool(expected)


@pytest.mark.parametrize("is_active", [True, False])
def test_a_node_fault_must_hold_until_it_is_healed(is_active: bool, tmp_path) -> None:
    fault = Fault("partition", ("node-1",), {}, id="1")
    chaos = Mock(active=lambda: [fault] * is_active, _layout=SimpleNamespace(chaos_dir=tmp_path))
    (handle := Injected(chaos, fault)).heal = bool
    assert bool(find_lapse(handle)) is not is_active

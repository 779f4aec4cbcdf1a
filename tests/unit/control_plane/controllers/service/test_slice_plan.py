"""Tests that EndpointSlice plans reach the desired endpoints with the fewest writes."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.common.service_pods import EndpointPort
from argosy.control_plane.controllers.service import slice_plan

PORTS = (EndpointPort("http", 80, "TCP"),)

OTHER = (EndpointPort("http", 81, "TCP"),)


def entry(uid: int, ready: bool) -> JsonObject:
    return {"addresses": [f"10.0.0.{uid}"], "conditions": {"ready": ready}, "targetRef": {"uid": str(uid)}}


@given(
    st.lists(st.dictionaries(st.integers(1, 30), st.tuples(st.booleans(), st.booleans())), min_size=1, max_size=6),
    st.integers(1, 7),
)
def test_slices_show_exactly_what_is_wanted_after_any_changes(
    steps: list[dict[int, tuple[bool, bool]]], most: int
) -> None:
    slices: dict[str, JsonObject] = {}
    count = 0
    for step in steps:
        wanted: dict[slice_plan.EndpointPorts, dict[str, JsonObject]] = {}
        for uid, (ready, other) in step.items():
            wanted.setdefault(OTHER if other else PORTS, {})[str(uid)] = entry(uid, ready)
        plan = slice_plan.plan_slices(list(slices.values()), wanted, "IPv4", most)
        for each in plan.to_update:
            assert slices[meta.name(each)] != each
            slices[meta.name(each)] = each
        for each in plan.to_delete:
            del slices[meta.name(each)]
        for each in plan.to_create:
            count += 1
            slices[str(count)] = {**each, "metadata": {"name": str(count)}}
        found: dict[tuple[Any, str], JsonObject] = {}
        for each in slices.values():
            assert len(each["endpoints"]) <= most
            for item in each["endpoints"]:
                key = (slice_plan.parse_ports(each), slice_plan.target_uid(item))
                assert key not in found
                found[key] = item
        assert found == {(ports, uid): item for ports, items in wanted.items() for uid, item in items.items()}
        assert slices
        again = slice_plan.plan_slices(list(slices.values()), wanted, "IPv4", most)
        assert not (again.to_create or again.to_update or again.to_delete)

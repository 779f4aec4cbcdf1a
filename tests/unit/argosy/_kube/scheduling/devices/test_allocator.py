"""Test which devices are allocated to claims on the node `a`."""

import itertools
import random
from collections.abc import Sequence

import pytest

from argosy._kube.cel.devices import match_device
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.devices import allocation, allocator, claims
from argosy._kube.scheduling.devices.pools import PoolIndex
from argosy._kube.scheduling.devices.requests import AllocationContext, AllocationError
from argosy._kube.scheduling.devices.usage import DeviceUsage
from tests.unit.argosy._kube.scheduling.devices.builders import (
    DRIVER,
    amounts,
    attribute_selector,
    claim,
    counter_slice,
    device,
    device_class,
    device_request,
    resource_slice,
)

RACK = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "In", "values": ["1"]}]}]}
ONLY_A = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]}]}
SAME = [{"matchAttribute": f"{DRIVER}/numa"}]


class Node:
    """A test node whose allocated devices stay in use for later allocations."""

    def __init__(self, *slices: JsonObject, classes: Sequence[JsonObject] = ()) -> None:
        self.pools, self._ids = PoolIndex(), map(str, itertools.count())
        by_name = {meta.name(each): each for each in (device_class(), *classes)}
        self.cluster = AllocationContext(by_name.get, DeviceUsage(), match_device)
        for each in slices:
            self.pools.put(each)

    def allocate(self, *wanted: JsonObject, steps: int = allocator.MAX_SEARCH_STEPS) -> list[JsonObject] | None:
        picks = allocator.allocate_devices(wanted, self.pools.pools_for_node("a", {"rack": "1"}), self.cluster, steps)
        if picks is None:
            return None
        found = [
            allocation.build_allocation(each, own, "a", self.cluster.get_device_class, self._ids.__next__)
            for each, own in zip(wanted, picks, strict=True)
        ]
        for each in found:
            self.cluster.usage.set_claim_results(next(self._ids), claims.allocation_results(each))
        return found

    def allocate_device_names(self, *requests: JsonObject | list[JsonObject], **devices: object) -> str | None:
        found = self.allocate(claim("c", *requests, **devices))
        return None if found is None else " ".join(result["device"] for result in claims.allocation_results(found[0]))


def shared_device(name: str = "nic", uses: dict[str, int] | None = None, **capacity: object) -> JsonObject:
    return device(name, uses, {"allowMultipleAllocations": True, "capacity": {"rate": {"value": "10", **capacity}}})


def rate(amount: str, count: int | None = 1) -> JsonObject:
    return device_request(count, capacity={"requests": {"rate": amount}})


def test_devices_go_in_the_order_of_pools_and_slices_and_once() -> None:
    late = device("late", offer={"bindingConditions": ["Attached"]})
    node = Node(
        resource_slice("y", "d2", of=2),
        resource_slice("x", "d0", "d1", of=2),
        resource_slice("attached", late, pool="0"),
        resource_slice("other", "far", node="b"),
    )
    assert [
        node.allocate_device_names(device_request(2)),
        node.allocate_device_names(),
        node.allocate_device_names(),
        node.allocate_device_names(),
    ] == ["d0 d1", "d2", "late", None]


def test_allocator_backtracks_to_satisfy_a_later_claim() -> None:
    node = Node(resource_slice("s", device("big", size=2), device("small", size=1)))
    found = node.allocate(claim("any"), claim("picky", device_request(1, attribute_selector("size", 2))))
    assert [claims.allocation_results(each)[0]["device"] for each in found] == ["small", "big"]


def test_only_the_newest_complete_pool_generation_is_used() -> None:
    node = Node(resource_slice("old", "d0"), resource_slice("new", "d1", generation=2, of=2))
    assert node.allocate_device_names() is None
    with pytest.raises(
        AllocationError, match=f"all devices, but resource pool {DRIVER}/a is currently being updated"
    ):
        node.allocate_device_names(device_request(None))
    node.pools.put(resource_slice("newer", "d1", generation=2, of=2))
    with pytest.raises(AllocationError, match="is currently invalid"):
        node.allocate_device_names(device_request(None))
    node.pools.put(resource_slice("newer", "d2", generation=2, of=2))
    assert node.allocate_device_names(device_request(None)) == "d1 d2"


def test_allocation_mode_all_needs_every_matching_local_device_free() -> None:
    node = Node(resource_slice("s", "d0", "d1", pool="p", of=2), resource_slice("t", "far", node="b", pool="p", of=2))
    assert node.allocate_device_names(device_request(None, "false")) is None
    assert node.allocate_device_names(device_request(None), device_request(1)) is None
    assert node.allocate_device_names(device_request(None)) == "d0 d1"
    assert node.allocate_device_names(device_request(None)) is None


def test_a_failed_alternative_for_all_devices_leaves_none_taken() -> None:
    node = Node(resource_slice("s", device("d0", kind="x"), device("d1", kind="y")))
    assert (
        node.allocate_device_names(
            [device_request(None), device_request(1)], device_request(1, attribute_selector("kind", "x"))
        )
        == "d1 d0"
    )
    assert Node().allocate_device_names([device_request(None), device_request(1)]) is None


def test_claim_is_limited_to_32_devices() -> None:
    many = resource_slice("s", *(f"d{number}" for number in range(40)))
    assert len(Node(many).allocate_device_names(device_request(32)).split()) == 32
    assert (
        len(Node(many).allocate_device_names(device_request(30), [device_request(3), device_request(2)]).split())
        == 32
    )
    with pytest.raises(AllocationError, match="number of requested devices 40 exceeds the claim limit of 32"):
        Node(many).allocate_device_names(device_request(None))


def test_admin_access_ignores_use_but_allocates_each_device_once() -> None:
    node = Node(resource_slice("s", "d0", "d1"))
    assert (
        node.allocate_device_names(device_request(2, adminAccess=True))
        == node.allocate_device_names(device_request(2))
        == "d0 d1"
    )
    assert (
        node.allocate_device_names(device_request(1, adminAccess=True), device_request(1, adminAccess=True))
        == "d0 d1"
    )
    assert node.allocate_device_names(device_request(3, adminAccess=True)) is None


def test_constraints_hold_for_each_device_of_the_requests_that_they_name() -> None:
    offered = resource_slice("s", "bare", *(device(f"d{at}", numa=numa) for at, numa in enumerate((0, "0", 1, 1))))
    distinct = [{"distinctAttribute": f"{DRIVER}/numa"}]
    assert Node(offered).allocate_device_names(device_request(2), constraints=SAME) == "d2 d3"
    assert Node(offered).allocate_device_names(device_request(3), constraints=distinct) == "d0 d1 d2"
    assert Node(offered).allocate_device_names(device_request(4), constraints=distinct) is None
    named = [{**SAME[0], "requests": ["r1", "r2/s1"]}]
    assert (
        Node(offered).allocate_device_names(
            device_request(), device_request(), [device_request(9), device_request()], constraints=named
        )
        == "bare d2 d3"
    )
    with pytest.raises(AllocationError, match="/bare because a claim constraint would not be satisfied"):
        Node(offered).allocate_device_names(device_request(None), constraints=SAME)


def test_taints_keep_devices_from_requests_that_do_not_tolerate_them() -> None:
    def tainted(name: str, effect: str) -> JsonObject:
        return device(name, offer={"taints": [{"key": "hot", "value": "yes", "effect": effect}]})

    node = Node(resource_slice("s", tainted("d0", "NoSchedule"), tainted("d1", "NoExecute"), tainted("d2", "None")))
    assert [
        node.allocate_device_names(),
        node.allocate_device_names(),
        node.allocate_device_names(device_request(tolerations=[{"key": "hot"}])),
    ] == ["d2", None, None]
    tolerations = [{"key": "hot", "operator": "Exists", "effect": "NoExecute"}]
    [result] = claims.allocation_results(node.allocate(claim("c", device_request(tolerations=tolerations)))[0])
    assert (result["device"], result["tolerations"]) == ("d1", tolerations)


def test_selector_error_is_raised_only_when_its_device_is_reached() -> None:
    node = Node(
        resource_slice("s", device("d0", size=1), "bare"),
        classes=[device_class("sized", attribute_selector("size", 1))],
    )
    assert node.allocate_device_names(device_request(deviceClassName="sized")) == "d0"
    with pytest.raises(AllocationError, match=r"^class sized: selector #0: CEL runtime error: no such key: size$"):
        node.allocate_device_names(device_request(deviceClassName="sized"))


# Partitions


def partitionable_card(*more: JsonObject, **options: object) -> tuple[JsonObject, JsonObject]:
    parts = [device("whole", {"memory": 8}, size=8), *(device(f"half{at}", {"memory": 4}, size=4) for at in (0, 1))]
    name = str(options.get("driver", "s"))
    return counter_slice(f"{name}-c", {"memory": 8}, of=2, **options), resource_slice(
        name, *more, *parts, of=2, **options
    )


def test_partitions_exclude_each_other_by_their_counters() -> None:
    node = Node(*partitionable_card())
    assert node.allocate_device_names(device_request(2)) == "half0 half1"
    assert node.allocate_device_names() is None
    node = Node(*partitionable_card())
    assert [
        node.allocate_device_names(device_request(1, attribute_selector("size", 4))),
        node.allocate_device_names(),
        node.allocate_device_names(),
    ] == ["half0", "half1", None]
    assert (
        Node(*partitionable_card()).allocate_device_names(device_request(None, attribute_selector("size", 4)))
        == "half0 half1"
    )


def test_rejected_candidate_consumes_no_counters() -> None:
    tainted = device("bad", {"memory": 8}, {"taints": [{"key": "k", "effect": "NoSchedule"}]}, size=8)
    assert Node(*partitionable_card(tainted)).allocate_device_names() == "whole"
    assert Node(*partitionable_card(device("other", {"memory": 4}))).allocate_device_names(
        device_request(2), constraints=[{"matchAttribute": f"{DRIVER}/size"}]
    )


def test_drivers_with_pools_of_one_name_have_their_own_counters() -> None:
    assert (
        Node(*partitionable_card(), *partitionable_card(driver="other.example.com")).allocate_device_names(
            device_request(2, "'size' in device.attributes[device.driver]")
        )
        == "whole whole"
    )


def test_a_device_of_another_node_draws_on_the_same_counters() -> None:
    here, there = (device(name, {"memory": 8}, {"nodeName": name}) for name in "ab")
    options = {"node": "", "pool": "p", "of": 2, "perDeviceNodeSelection": True}
    node = Node(counter_slice("c", {"memory": 8}, **options), resource_slice("s", there, here, **options))
    node.cluster.usage.set_claim_results("far", [{"driver": DRIVER, "pool": "p", "device": "b"}])
    assert node.allocate_device_names() is None
    node.cluster.usage.set_claim_results("far", [])
    assert node.allocate_device_names() == "a"


@pytest.mark.parametrize("asked", ["0", "1"])
def test_a_shared_partition_draws_on_its_counters_once(asked: str) -> None:
    node = Node(*partitionable_card(shared_device("nic", {"memory": 8})))
    assert [node.allocate_device_names(rate(asked), rate(asked)), node.allocate_device_names(rate(asked))] == [
        "nic nic",
        "nic",
    ]
    assert node.allocate_device_names(device_request(1, "device.allowMultipleAllocations == false")) is None


# Capacity


@pytest.mark.parametrize(
    ("policy", "asked", "consumed"),
    [
        (None, None, "10"),
        (None, "2500m", "2500m"),
        (None, "11", None),
        (None, "-1", None),
        (None, "1e30", None),
        ({"default": "2"}, None, "2"),
        ({"default": "2", "validValues": ["2", "4"]}, "3", "4"),
        ({"default": "2", "validValues": ["2", "4"]}, "5", None),
        ({"default": "2", "validRange": {"min": "2", "step": "3", "max": "8"}}, "1", "2"),
        ({"default": "2", "validRange": {"min": "2", "step": "3", "max": "8"}}, "6", "8"),
        ({"default": "2", "validRange": {"min": "2", "step": "3", "max": "8"}}, "9", None),
        ({"default": "1", "validRange": {"min": "100m", "step": "100m"}}, "250m", "300m"),
        ({"default": "1", "validRange": {"min": "1", "step": "0"}}, "3", "3"),
    ],
)
def test_a_share_is_rounded_up_by_the_policy(policy: JsonObject, asked: str | None, consumed: str | None) -> None:
    node = Node(resource_slice("s", shared_device(requestPolicy=policy)))
    found = node.allocate(claim("c", rate(asked) if asked else device_request()))
    assert (found and claims.allocation_results(found[0])[0]["consumedCapacity"]["rate"]) == consumed


def test_shares_add_up_and_all_devices_need_room_on_each() -> None:
    node = Node(resource_slice("s", shared_device("n0"), shared_device("n1")))
    assert [
        node.allocate_device_names(rate("6")),
        node.allocate_device_names(rate("6", None)),
        node.allocate_device_names(rate("4"), rate("4")),
    ] == [
        "n0",
        None,
        "n0 n1",
    ]
    assert node.allocate_device_names(rate("1", 2)) is None


def test_capacity_only_selects_among_devices_that_are_not_shared() -> None:
    offered = [device(name, offer={"capacity": amounts({"rate": size})}) for name, size in (("d0", 1), ("d1", 9))]
    [result] = claims.allocation_results(
        Node(resource_slice("s", "bare", *offered)).allocate(claim("c", rate("2")))[0]
    )
    assert result == {"request": "r0", "driver": DRIVER, "pool": "a", "device": "d1"}


# What is written


def test_allocation_node_selector_covers_all_its_devices() -> None:
    node = Node(
        resource_slice("p0", "anywhere", node="", allNodes=True),
        resource_slice("p1", "r0", "r1", "r2", node="", nodeSelector=RACK),
        resource_slice("p2", "own", pool="p2"),
        resource_slice("p3", device("bound", offer={"bindsToNode": True}), node="", allNodes=True),
    )
    found = [node.allocate(claim("c", device_request(count)))[0].get("nodeSelector") for count in (1, 2, 2, 1)]
    assert found == [None, RACK, ONLY_A, ONLY_A]


def test_allocation_config_comes_once_from_each_chosen_request() -> None:
    def opaque(text: str, *requests: str) -> JsonObject:
        return {
            "opaque": {"driver": DRIVER, "parameters": {"is": text}},
            **({"requests": list(requests)} if requests else {}),
        }

    node = Node(resource_slice("s", "d0", "d1"), classes=[device_class(config=[opaque("class")])])
    config = [opaque("all"), opaque("both", "r0", "r1"), opaque("first", "r1/s0"), opaque("second", "r1/s1")]
    [found] = node.allocate(claim("c", device_request(), [device_request(5), device_request()], config=config))
    assert found["devices"]["config"] == [
        {"source": "FromClass", **opaque("class", "r0", "r1/s1")},
        *({"source": "FromClaim", **config[at]} for at in (0, 1, 3)),
    ]


# The search


def test_equivalent_devices_are_not_retried_in_the_search() -> None:
    node = Node(resource_slice("s", *(f"d{number}" for number in range(31))))
    assert node.allocate(claim("c", device_request(16), device_request(16)), steps=5_000) is None


def test_search_stops_at_its_step_limit() -> None:
    offered = [device(f"d{number}", {"memory": 100 + number}) for number in range(30)]
    node = Node(counter_slice("c", {"memory": 1500}, of=2), resource_slice("s", *offered, of=2))
    with pytest.raises(allocator.SearchLimitError):
        node.allocate(claim("c", device_request(15)), steps=5_000)


def test_many_requests_do_not_hit_the_recursion_limit() -> None:
    node = Node(resource_slice("s", shared_device()))
    assert len(node.allocate(*(claim(f"c{at}", *[rate("1m")] * 32) for at in range(40)))) == 40


@pytest.mark.parametrize("seed", range(4))
def test_first_solution_matches_brute_force(seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(60):
        traits = [(rng.randrange(2), rng.randrange(2), rng.randrange(1, 3)) for _ in range(rng.randrange(3, 8))]
        asked = [(rng.randrange(1, 3), rng.choice([None, 0, 1])) for _ in range(rng.randrange(1, 4))]
        memory, constraints = rng.randrange(3, 10), rng.choice([[], SAME])
        offered = [
            device(f"d{at}", {"memory": size}, kind=kind, numa=numa) for at, (kind, numa, size) in enumerate(traits)
        ]
        choices = [
            itertools.combinations([at for at, each in enumerate(traits) if kind in (None, each[0])], count)
            for count, kind in asked
        ]
        solutions = (
            " ".join(f"d{at}" for at in flat)
            for flat in (sum(chosen, ()) for chosen in itertools.product(*choices))
            if len(set(flat)) == len(flat)
            and sum(traits[at][2] for at in flat) <= memory
            and (not constraints or len({traits[at][1] for at in flat}) == 1)
        )
        node = Node(counter_slice("c", {"memory": memory}, of=2), resource_slice("s", *offered, of=2))
        requests = [
            device_request(count) if kind is None else device_request(count, attribute_selector("kind", kind))
            for count, kind in asked
        ]
        assert node.allocate_device_names(*requests, constraints=constraints) == next(solutions, None)

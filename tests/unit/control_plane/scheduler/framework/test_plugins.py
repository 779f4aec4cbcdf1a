"""Tests that compare the vectorized plugins with a reference model on generated clusters."""

from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._base.host import SeededRng
from argosy._kube.objects import meta, selectors
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.plugins.node_resources_balanced import NodeResourcesBalancedAllocation
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from tests.unit.control_plane.scheduler.model import ReferenceScheduler
from tests.unit.control_plane.scheduler.world import node, pod

ZONE, HOST = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
NAMESPACE_LABELS = {"default": {"team": "a"}, "other": {"team": "b"}}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
TAINTS = [
    {"key": "k", "value": "v", "effect": effect} for effect in ("NoSchedule", "NoExecute", "PreferNoSchedule")
] + [{"key": "gpu", "effect": "PreferNoSchedule"}]
TOLERATIONS = [
    {"operator": "Exists"}, {"key": "k", "operator": "Exists"}, {"key": "k", "value": "v", "effect": "NoSchedule"},
    {"key": "gpu", "operator": "Exists", "effect": "PreferNoSchedule"},
]  # fmt: skip
SELECTORS = [
    {}, {"matchLabels": {"app": "a"}}, {"matchLabels": {"app": "b"}}, {"matchLabels": {"app": "a", "tier": "x"}},
    {"matchExpressions": [{"key": "app", "operator": "In", "values": ["a", "b"]}]},
    {"matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]},
]  # fmt: skip

POD_LABELS = st.fixed_dictionaries(
    {}, optional={"app": st.sampled_from(["a", "b"]), "tier": st.sampled_from(["x", "y"])}
)
NODES = st.builds(
    lambda cpu, memory, pods, labels, **spec: dict(cpu=cpu, memory=memory, pods=pods, labels=labels, **spec),
    cpu=st.sampled_from(["1", "2", "4"]),
    memory=st.sampled_from(["1Gi", "3Gi"]),
    pods=st.sampled_from([1, 3, 110]),
    labels=st.fixed_dictionaries(
        {}, optional={ZONE: st.sampled_from(["z1", "z2", "z3"]), "disk": st.sampled_from(["1", "2"])}
    ),
    taints=st.lists(st.sampled_from(TAINTS), max_size=2, unique_by=str),
    unschedulable=st.sampled_from([False, False, False, True]),
)
TERMS = st.builds(
    lambda selector, key, spaces: {"labelSelector": selector, "topologyKey": key, **spaces},
    st.sampled_from(SELECTORS),
    st.sampled_from([ZONE, HOST, "disk"]),
    st.sampled_from(
        [
            {},
            {},
            {"namespaces": ["other"]},
            {"namespaceSelector": {"matchLabels": {"team": "b"}}},
            {"namespaceSelector": {}},
        ]
    ),
)
WEIGHTED = st.builds(lambda term, weight: {"podAffinityTerm": term, "weight": weight}, TERMS, st.integers(1, 100))
POD_AFFINITIES = st.fixed_dictionaries(
    {}, optional={REQUIRED: st.lists(TERMS, max_size=2), PREFERRED: st.lists(WEIGHTED, max_size=2)}
)
EXPRESSIONS = st.sampled_from(
    [
        {"key": "disk", "operator": "In", "values": ["1"]}, {"key": "disk", "operator": "NotIn", "values": ["1"]},
        {"key": "disk", "operator": "Gt", "values": ["1"]}, {"key": "disk", "operator": "Lt", "values": ["2"]},
        {"key": ZONE, "operator": "Exists"}, {"key": ZONE, "operator": "DoesNotExist"},
        {"key": ZONE, "operator": "In", "values": ["z1", "z9"]},
    ]
)  # fmt: skip
NODE_TERMS = st.one_of(
    st.builds(lambda items: {"matchExpressions": items}, st.lists(EXPRESSIONS, max_size=2)),
    st.just({"matchFields": [{"key": "metadata.name", "operator": "NotIn", "values": ["n0"]}]}),
)
NODE_AFFINITY = st.fixed_dictionaries(
    {},
    optional={
        REQUIRED: st.builds(lambda terms: {"nodeSelectorTerms": terms}, st.lists(NODE_TERMS, min_size=1, max_size=2)),
        PREFERRED: st.lists(
            st.builds(lambda term, weight: {"preference": term, "weight": weight}, NODE_TERMS, st.integers(1, 100)),
            max_size=2,
        ),
    },
)
SPREAD = st.builds(
    lambda skew, key, when, selector, extra: {
        "maxSkew": skew, "topologyKey": key, "whenUnsatisfiable": when, "labelSelector": selector, **extra,
    },
    st.integers(1, 2),
    st.sampled_from([ZONE, HOST]),
    st.sampled_from(["DoNotSchedule", "ScheduleAnyway"]),
    st.sampled_from(SELECTORS),
    st.sampled_from([{}, {"nodeTaintsPolicy": "Honor"}, {"nodeAffinityPolicy": "Ignore"}, {"minDomains": 3}]),
)  # fmt: skip
PODS = st.builds(
    lambda affinity, **spec: {**spec, **({"affinity": affinity} if affinity else {})},
    cpu=st.sampled_from(["", "100m", "1"]),
    memory=st.sampled_from(["", "512Mi"]),
    namespace=st.sampled_from(["default", "other"]),
    labels=POD_LABELS,
    tolerations=st.lists(st.sampled_from(TOLERATIONS), max_size=2),
    nodeSelector=st.sampled_from([{}, {}, {"disk": "1"}]),
    ports=st.sampled_from(
        [[], [], [{"containerPort": 80, "hostPort": 80}], [{"hostPort": 80, "hostIP": "10.0.0.1"}]]
    ),
    topologySpreadConstraints=st.lists(SPREAD, max_size=2),
    affinity=st.fixed_dictionaries(
        {}, optional={"podAffinity": POD_AFFINITIES, "podAntiAffinity": POD_AFFINITIES, "nodeAffinity": NODE_AFFINITY}
    ),
)
DEFAULT = selectors.from_labels({"app": "a"})


def assert_matches_model(snapshot: Snapshot, model: ReferenceScheduler, wanted: JsonObject) -> None:
    profile = default_profile(lambda _pod: DEFAULT)
    info = PodInfo.from_pod(wanted)
    left, ruled_out = cycle.run_filters(info, snapshot, profile)
    rows = np.flatnonzero(left)
    names = [snapshot.names[row] for row in rows]
    assert set(names) == model.feasible(wanted)
    for place, failed in ruled_out:
        reasons = profile.filters[place].explain(info, snapshot, failed)
        explained = {int(row) for _, rows in reasons for row in rows}
        assert explained == {int(row) for row in failed}, "every node that was ruled out has a reason"
    if len(names) < 2:
        return
    total = np.zeros(len(rows), np.int64)
    for plugin in profile.scores:
        scores = plugin.score(info, snapshot, rows)
        if scores is not None:
            assert scores.min() >= 0 and scores.max() <= 100, plugin.name
            total += scores * plugin.weight
    found = dict(zip(names, total.tolist(), strict=True))
    expected = model.scores(wanted, names, DEFAULT)
    # A plugin that does not apply to the pod may omit its constant score, so allow a constant offset.
    assert len({found[name] - expected[name] for name in names}) == 1, (found, expected)
    decision = cycle.select_node(info, snapshot, profile, SeededRng(1))
    assert isinstance(decision, cycle.Placement)
    assert expected[decision.node_name] == max(expected.values())


@given(
    st.lists(NODES, min_size=1, max_size=5), st.lists(st.tuples(PODS, st.integers(0, 5)), max_size=8), PODS, st.data()
)
def test_vectorized_plugins_agree_with_the_reference_model(
    nodes: list[dict[str, Any]], placed: list[tuple[dict[str, Any], int]], wanted: dict[str, Any], data: Any
) -> None:
    made = [node(f"n{number}", **options) for number, options in enumerate(nodes)]
    holders = [(pod(f"p{number}", **options), f"n{place}") for number, (options, place) in enumerate(placed)]
    for holder, _ in holders[:1]:
        holder["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    snapshot = Snapshot()
    for name, labels in NAMESPACE_LABELS.items():
        snapshot.put_namespace(name, labels)
    steps: list[Any] = [*made, *holders]
    for step in data.draw(st.permutations(steps)):
        if isinstance(step, tuple):
            snapshot.put_pod(PodInfo.from_pod(step[0]), step[1])
        else:
            snapshot.put_node(step)
    model = ReferenceScheduler(made, holders, NAMESPACE_LABELS)
    new = pod("new", **wanted)
    assert_matches_model(snapshot, model, new)
    # Compare again after removals and additions, because columns are updated incrementally.
    if holders:
        gone, _ = holders.pop(0)
        assert snapshot.remove_pod(meta.uid(gone))
        assert_matches_model(snapshot, model, new)
    if len(made) > 1:
        name = meta.name(made[-1])
        snapshot.remove_node(name)
        del model.nodes[name]
        assert_matches_model(snapshot, model, new)
        changed = node(name, cpu="4", labels={ZONE: "z1"})
        snapshot.put_node(changed)
        model.nodes[name] = changed
        assert_matches_model(snapshot, model, new)


def test_image_locality_prefers_nodes_with_the_image() -> None:
    big = {"names": ["app:2"], "sizeBytes": 900 << 20}
    snapshot = Snapshot()
    for number in range(3):
        snapshot.put_node(node(f"n{number}", images=[big] if number == 1 else []))
    info = PodInfo.from_pod(pod("p", image="app:2"))
    decision = cycle.select_node(info, snapshot, default_profile(), SeededRng(1))
    assert isinstance(decision, cycle.Placement)
    assert decision.node_name == "n1"
    ((_, scores),) = decision.top_scored_nodes(1)
    assert scores["ImageLocality"] > 0
    for comes, goes in (("n2", "n1"), ("n0", "n2")):
        snapshot.put_node(node(comes, images=[big]))
        assert snapshot.image_bytes("app:2")[snapshot.rows[comes]] == big["sizeBytes"]
        snapshot.put_node(node(goes))
        decision = cycle.select_node(info, snapshot, default_profile(), SeededRng(1))
        assert isinstance(decision, cycle.Placement) and decision.node_name == comes


def test_image_locality_counts_image_volumes() -> None:
    snapshot = Snapshot()
    for number in range(3):
        snapshot.put_node(node(f"n{number}", images=[{"names": ["model:1"], "sizeBytes": 900 << 20}] * (number == 1)))
    mounting = pod("p", image="app:2", volumes=[{"name": "m", "image": {"reference": "model:1"}}])
    decision = cycle.select_node(PodInfo.from_pod(mounting), snapshot, default_profile(), SeededRng(1))
    assert isinstance(decision, cycle.Placement)
    assert decision.node_name == "n1"


@pytest.mark.parametrize(
    ("nodes", "used", "wanted", "scores"),
    [
        # Rows of upstream's TestNodeResourcesBalancedAllocation.
        ([(4000, 10000), (6000, 10000)], [], (3000, 5000), [68, 75]),
        ([(4000, 10000), (4000, 10000)], [], (0, 0), None),
        # The pod unbalances the first node and balances the second.
        ([(1000, 1000), (1000, 1000)], [(1, (500, 0))], (0, 500), [62, 87]),
        # A node without memory has nothing to balance.
        ([(1000, 0)], [], (500, 0), [75]),
    ],
)
def test_balanced_allocation_scores(nodes, used, wanted, scores) -> None:
    def asks(name: str, amounts: tuple[int, int]) -> PodInfo:
        return PodInfo.from_pod(pod(name, cpu=f"{amounts[0]}m", memory=str(amounts[1])))

    snapshot = Snapshot()
    for number, (milli, memory) in enumerate(nodes):
        snapshot.put_node(node(f"n{number}", cpu=f"{milli}m", memory=str(memory)))
    for number, amounts in used:
        snapshot.put_pod(asks(f"u{number}", amounts), f"n{number}")
    rows = np.arange(len(nodes), dtype=np.int64)
    found = NodeResourcesBalancedAllocation().score(asks("p", wanted), snapshot, rows)
    assert (None if found is None else found.tolist()) == scores


def schedule_pod(pod_: JsonObject, nodes: list[JsonObject], placed: list[tuple[JsonObject, str]]) -> str:
    snapshot = Snapshot()
    for item in nodes:
        snapshot.put_node(item)
    for other, name in placed:
        snapshot.put_pod(PodInfo.from_pod(other), name)
    decision = cycle.select_node(PodInfo.from_pod(pod_), snapshot, default_profile(), SeededRng(1))
    return decision.node_name if isinstance(decision, cycle.Placement) else decision.message()


def test_node_taints_policy_honor_excludes_tainted_zones_from_spread() -> None:
    """Zone z2 is empty but tainted. By default it keeps the minimum count at 0, so z1 would exceed the skew."""
    nodes = [node("a", labels={ZONE: "z1"}), node("b", labels={ZONE: "z2"}, taints=[TAINTS[0]])]
    placed = [(pod("q", labels={"app": "a"}), "a")]
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": SELECTORS[1]}
    assert "spread" in schedule_pod(pod("p", labels={"app": "a"}, topologySpreadConstraints=[rule]), nodes, placed)
    honoured = {**rule, "nodeTaintsPolicy": "Honor"}
    assert schedule_pod(pod("p", labels={"app": "a"}, topologySpreadConstraints=[honoured]), nodes, placed) == "a"


def test_terminating_pods_do_not_count_for_topology_spread() -> None:
    leaving = pod("q", labels={"app": "a"})
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    placed = [(leaving, "a"), (pod("r", labels={"app": "a"}), "b")]
    for action in ("DoNotSchedule", "ScheduleAnyway"):
        rule = {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": action, "labelSelector": SELECTORS[1]}
        wanted = pod("p", labels={"app": "a"}, topologySpreadConstraints=[rule])
        assert schedule_pod(wanted, [node("a"), node("b")], placed) == "a"

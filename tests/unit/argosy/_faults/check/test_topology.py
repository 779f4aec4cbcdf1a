"""Test how dependencies are learned, which pods may be replaced, and which requests and scenarios follow."""

import pytest

from argosy._diagnosis.pod_facts import Connections, Lookups, OpenConnections, PodFacts
from argosy._faults.check.learning.default_requests import list_candidates
from argosy._faults.check.options import CheckOptions
from argosy._faults.check.planning import plan_stages
from argosy._faults.engine.application.groups import Group, group_pods
from argosy._faults.engine.application.placement import choose_domain, find_early_eviction
from argosy._faults.engine.application.topology import Survey, Topology, learn_topology
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_entries import Entry
from tests.unit.argosy._faults.engine.builders import EMPTY_DIR, NAME, PVC, pod, service

API = [pod("deployment/api", number, f"node-{number}", f"10.244.0.{number}") for number in (1, 2)]
DB_IP = "10.96.0.5"


def made(address: str, port: int = 5432, at_s: float = 200.0, outcome: str = "connected") -> Connections:
    return Connections("TCP", address, port, outcome, 1, at_s, at_s)


def learn(others, facts: PodFacts, optional=(), more_facts=None, **fields) -> Topology:
    groups = group_pods([*API, *others])
    services = [service("api"), service("db", DB_IP)]
    usual = {"serving": {NAME: ["deployment/api"]}, "facts": {"api-1": facts, **(more_facts or {})}}
    targets = [each.workload for each in groups]
    survey = Survey(
        "default", groups, targets, services=services, pod_cidrs=["10.244.0.0/16"], since_s=100, **usual | fields
    )
    return learn_topology(survey, optional)


def test_dependencies_are_found_by_service_by_pod_and_outside_the_cluster() -> None:
    others = [
        pod("statefulset/db", volumes=[PVC]),
        pod("deployment/cache", ip="10.244.1.9"),
        pod("deployment/mailer"),
    ]
    facts = PodFacts(
        open_connections=(OpenConnections(DB_IP, 5432, 2),),
        connections=(
            *(made(each) for each in ("10.244.1.9", "192.0.2.7", "127.0.0.1", "10.244.0.2", "10.244.9.9")),
            made("10.96.0.10", 53),
            made("192.0.2.8", outcome="unanswered"),
        ),
        lookups=(Lookups("pay.example.com", "resolved", 1, 5, 5, addresses=("192.0.2.7",)),),
        now_s=200,
    )
    topology = learn(others, facts, ["service/db"])
    assert [(each.name, each.is_optional) for each in topology.dependencies] == [
        ("cache", False),
        ("db", True),
        ("pay.example.com", False),
    ]
    assert topology.components == ["deployment/api"]
    assert topology.uncovered == ["192.0.2.8:5432, which deployment/api cannot reach even without faults"]
    assert topology.workers == ["deployment/mailer"] and "could lose data" in topology.spared["deployment/mailer"]


def test_a_connection_from_before_a_pod_existed_was_to_another_pod() -> None:
    facts = PodFacts(connections=(made("10.244.1.9", at_s=5.0),))
    assert not learn([pod("deployment/cache", ip="10.244.1.9")], facts).dependencies


@pytest.mark.parametrize(
    ("pods", "loss"),
    [
        ([pod("statefulset/db", volumes=[PVC])], None),
        ([pod("statefulset/db", volumes=[PVC, EMPTY_DIR])], "its emptyDir volume scratch would not follow it"),
        ([pod("deployment/db")], "it has no PVC"),
        ([pod("deployment/db", 0), pod("deployment/db", 1)], "it has no PVC"),
        ([pod("pod/db", volumes=[PVC])], "no controller would replace it"),
    ],
)
def test_a_dependency_that_could_lose_data_is_never_replaced(pods, loss: str) -> None:
    topology = learn(pods, PodFacts(connections=(made(DB_IP),)))
    assert topology.losses == {"db": loss} and topology.components == ["deployment/api"]


def test_a_replicated_middle_tier_is_a_component_and_a_dependency() -> None:
    others = [*(pod("deployment/orders", each, ip=f"10.244.2.{each}") for each in (1, 2)), pod("deployment/db")]
    more = {"orders-1": PodFacts(connections=(made(DB_IP),))}
    topology = learn(others, PodFacts(connections=(made("10.244.2.1"),)), more_facts=more)
    assert topology.components == ["deployment/api", "deployment/orders"]
    assert topology.list_affected(topology.find("db")) == {"deployment/api", "deployment/orders"}


HTTP = {"ports": [{"name": "http", "containerPort": 80}]}


@pytest.mark.parametrize(
    ("backend", "has_callee", "is_temporary", "is_rolled"),
    [
        (pod("deployment/orders", **HTTP), False, True, True),
        (pod("deployment/orders", **HTTP), False, False, False),
        (pod("deployment/orders", **HTTP), True, False, True),
        (pod("statefulset/orders", **HTTP), True, False, True),
        (pod("statefulset/orders", **HTTP), False, True, False),
        (pod("deployment/orders"), True, True, False),
        (pod("deployment/orders", volumes=[EMPTY_DIR], **HTTP), True, True, False),
    ],
)
def test_a_lone_backend_is_rolled_or_listed(backend, has_callee, is_temporary, is_rolled) -> None:
    backend["status"]["podIPs"] = [{"ip": "10.244.2.1"}]
    more = {"orders-0": PodFacts(connections=(made(DB_IP),))} if has_callee else {}
    others = [backend, pod("statefulset/db", volumes=[PVC])]
    topology = learn(others, PodFacts(connections=(made("10.244.2.1"),)), more_facts=more, is_temporary=is_temporary)
    workload = topology.find("orders").workload
    planned = {str(each) for stage in plan_stages(topology, 0) for each in stage}
    assert ({f"rollout:{workload}", f"pod-kill:{workload}"} <= planned) is is_rolled
    assert (workload in topology.spared) is not is_rolled


@pytest.mark.parametrize(("volumes", "is_rolled"), [((), True), ([PVC], True), ([EMPTY_DIR], False)])
def test_a_worker_is_replaced_unless_that_could_lose_data(volumes, is_rolled: bool) -> None:
    others = [pod("statefulset/mailer", volumes=volumes), pod("statefulset/db", volumes=[PVC])]
    topology = learn(others, PodFacts(), more_facts={"mailer-0": PodFacts(connections=(made(DB_IP),))})
    assert topology.workers == ["statefulset/mailer"] and bool(topology.others) is is_rolled


def test_the_workloads_behind_one_service_are_one_dependency() -> None:
    versions = [pod(f"deployment/db-v{each}", **HTTP) for each in (1, 2)]
    for each in versions:
        each["metadata"]["labels"]["app"] = "db"
    topology = learn(versions, PodFacts(connections=(made(DB_IP),)), is_temporary=True)
    (found,) = topology.dependencies
    assert (found.name, found.replicas, found.workloads) == ("db", 2, ("deployment/db-v1", "deployment/db-v2"))
    assert set(found.workloads) < set(topology.components)


def test_a_store_that_only_a_guessed_request_reaches_is_spared_outside_a_temporary_cluster() -> None:
    fields = {
        "serving": {NAME: ["deployment/api"], "GET service/db/": ["deployment/db"]},
        "guessed": ["deployment/db"],
    }
    assert learn([pod("deployment/db")], PodFacts(), **fields).components == ["deployment/api"]
    assert "deployment/db" in learn([pod("deployment/db")], PodFacts(), is_temporary=True, **fields).components


def test_what_cannot_be_undone_is_planned_last_and_only_selects_by_any_name() -> None:
    topology = learn([pod("deployment/db")], PodFacts(connections=(made(DB_IP),)))
    assert [list(map(str, each)) for each in plan_stages(topology, 0)[1:]] == [
        ["upgrade"],
        ["dependency-restarts:db"],
        ["dependency-moves:db"],
    ]

    def select(*only: str) -> list[str]:
        chosen = CheckOptions("helm/shop", only=only).normalize().selection
        return [str(each) for stage in plan_stages(topology, 0, chosen) for each in stage]

    assert select("Rollout:api, drain:node-2", "dependency_hangs:service/db") == [
        "dependency-hangs:db",
        "drain:node-2",
        "rollout:deployment/api",
    ]
    with pytest.raises(FaultError, match="--only rollout:web: choose from rollout:deployment/api"):
        select("rollout:web")
    with pytest.raises(FaultError, match="--only roll: expected KIND"):
        select("roll")


def test_all_other_scenarios_run_on_the_version_that_the_steps_make() -> None:
    topology = learn([pod("statefulset/db", volumes=[PVC])], PodFacts(connections=(made(DB_IP),)))
    *early, rest = [list(map(str, each)) for each in plan_stages(topology, 1)]
    assert early == [[], ["upgrade"], ["step:1", "rollout-after-step:deployment/api"]]
    assert {"dependency-refuses:db", "drain", "dependency-restarts:db"} < set(rest)


def test_the_worst_node_is_chosen_and_otherwise_one_without_dependencies() -> None:
    nodes = {name: {name} for name in ("node-1", "node-2", "node-3")}
    db = group_pods([pod("statefulset/db")])
    assert choose_domain(nodes, group_pods(API), db) == "node-2"
    assert choose_domain(nodes, group_pods([*API, pod("deployment/web")]), db) == "node-1"
    assert choose_domain({"node-3": {"node-3"}}, group_pods(API)) is None


def test_a_pod_with_a_short_toleration_would_be_evicted_from_a_lost_node() -> None:
    for seconds, expected in ((300, None), (None, None), (30, "default/db-0")):
        db = pod("deployment/db")
        db["spec"]["tolerations"] = [{"key": "node.kubernetes.io/unreachable", "tolerationSeconds": seconds}]
        assert find_early_eviction(group_pods([db]), {"node-1"}, 200) == expected


def test_default_requests_prefer_routes_to_services_and_other_paths_to_those_of_probes() -> None:
    probed = {
        "ports": [{"name": "http", "containerPort": 8080}],
        "readinessProbe": {"httpGet": {"port": 8080, "path": "ready"}},
    }
    groups, services = (
        group_pods([pod("deployment/api", **probed), pod("deployment/db", **probed)]),
        [service("api"), service("db")],
    )
    entry = Entry(("ingress/default/shop",), "", "http", 80, "", "/", False, ("default/api",))
    assert [
        [(one.target, one.is_health_path) for one in each] for each in list_candidates(groups, services, [entry])
    ] == [
        [("ingress/shop/", False)],
        [("ingress/shop/ready", True)],
        [("service/api:80/", False)],
        [("service/api:80/ready", True)],
    ]
    assert [each.target for each in list_candidates(groups, services, [])[2]] == ["service/api:80/", "service/db:80/"]


@pytest.mark.parametrize(
    ("name", "is_temporary", "is_replaced"), [("blobs", False, False), ("blobs", True, True), ("tmp", False, True)]
)
def test_a_lone_server_with_data_in_an_empty_dir_keeps_its_pod(name, is_temporary, is_replaced) -> None:
    registry = pod("deployment/registry", volumes=[{"name": name, "emptyDir": {}}])
    topology = learn([registry], PodFacts(), serving={NAME: ["deployment/registry"]}, is_temporary=is_temporary)
    assert ("deployment/registry" in topology.components) is is_replaced
    assert any("at /blobs is deleted with the pod" in each for each in topology.spared.values()) is not is_replaced


@pytest.mark.parametrize(("workload", "is_at_risk"), [("deployment/wiki", True), ("daemonset/wiki", False)])
def test_a_host_path_is_data_unless_the_pod_returns_to_its_node(workload: str, is_at_risk: bool) -> None:
    pods = (pod("deployment/wiki", volumes=[{"name": "data", "hostPath": {"path": "/var/wiki"}}]),)
    assert bool(Group("default", workload, pods).describe_own_data()) == is_at_risk

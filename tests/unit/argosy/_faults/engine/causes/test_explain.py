"""Test that each common mistake gets its own cause and a patch that corrects it, and that nothing else gets one."""

import functools

import pytest

from argosy._diagnosis.pod_facts import Connections, Lookups, OpenConnections
from argosy._faults.engine.causes.facts import list_facts
from argosy._faults.engine.evidence import Cause, Exit, Failure, PodEvent, Symptom
from argosy.control_plane.apiserver.types.patch import strategic
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, SchemaRegistry
from tests.support.scenarios import API, DB, DB_IP, GET, LIVE, OLD_DB_POD_IP, Scenario

SLEEP = {"preStop": {"sleep": {"seconds": 5}}}
NO_RESPONSE = "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"


@functools.cache
def deployment_type():
    return SchemaRegistry(DefinitionCatalog.load()).for_kind("apps", "v1", "Deployment").type


def only(causes: list[Cause], rule: str) -> Cause:
    assert [each.rule for each in causes] == [rule], causes
    assert causes[0].fix or causes[0].advice
    return causes[0]


def fixed(run: Scenario, cause: Cause) -> dict:
    """Return the Deployment's spec with the fix, and with its pod spec and its container as `pod` and `main`."""
    (edit,) = (each for each in cause.fix.edits if each.target == API)
    spec = strategic.apply(run.deployment, edit.body, deployment_type())["spec"]
    return {**spec, "pod": spec["template"]["spec"], "main": spec["template"]["spec"]["containers"][0]}


def pdb(name: str = "api", **spec) -> dict:
    return {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {"app": "api"}}, **spec}}


# ---- shutdown


def test_pod_that_exits_while_it_is_an_endpoint() -> None:
    run = Scenario("rollout")
    run.delete(run.old[0], 105, 105.1)
    run.send(run.old[0], [104.8], "EOF", 0.3)
    run.send(run.old[0], [105.2, 106.9], "HTTP 502")
    cause = only(run.explain(), "exits-while-endpoint")
    assert cause.text.startswith("api exited 0.1 s after SIGTERM, and was still an endpoint for 2.0 s")
    assert fixed(run, cause)["main"]["lifecycle"] == SLEEP


@pytest.mark.parametrize(
    ("hook", "expected"),
    [
        ({"exec": {"command": ["sh", "-c", "sleep 1"]}}, SLEEP["preStop"]),
        (
            {"exec": {"command": ["nginx", "-s", "quit"]}},
            {"exec": {"command": ["sh", "-c", 'sleep 5; exec "$@"', "sh", "nginx", "-s", "quit"]}},
        ),
    ],
)
def test_fix_keeps_what_an_existing_hook_does(hook: dict, expected: dict) -> None:
    run = Scenario("rollout", lifecycle={"preStop": hook})
    run.delete(run.old[0], 105, 106.1)
    run.send(run.old[0], [106.2], "HTTP 502")
    assert fixed(run, only(run.explain(), "exits-while-endpoint"))["main"]["lifecycle"]["preStop"] == expected


def test_hook_that_stops_the_server_before_it_sleeps() -> None:
    run = Scenario("rollout", lifecycle={"preStop": {"exec": {"command": ["sh", "-c", "touch /drain; sleep 30"]}}})
    run.delete(run.old[0], 105, 135.2)
    run.send(run.old[0], [105.3], "HTTP 503")
    cause = only(run.explain(), "exits-while-endpoint")
    assert (
        cause.text.endswith("does not sleep first")
        and fixed(run, cause)["pod"]["terminationGracePeriodSeconds"] == 45
    )


def test_hook_that_fails_is_replaced_by_the_sleep_action() -> None:
    run = Scenario("rollout", lifecycle={"preStop": {"exec": {"command": ["/bin/sleep", "10"]}}})
    run.delete(run.old[0], 105, 105.3)
    run.old[0].events.append(PodEvent(105.1, "FailedPreStopHook", "", "main"))
    run.send(run.old[0], [105.5], "HTTP 502")
    assert fixed(run, only(run.explain(), "pre-stop-fails"))["main"]["lifecycle"] == SLEEP


def test_hook_that_ends_with_the_server_that_it_has_stopped_is_neither_blamed_nor_replaced() -> None:
    hook = {"preStop": {"exec": {"command": ["sh", "-c", "sleep 5; kill -QUIT 1; sleep 30"]}}}
    run = Scenario("rollout", lifecycle=hook)
    run.old[0].pod["spec"]["containers"].append({"name": "php"})
    run.delete(run.old[0], 105, 110.2)
    run.old[0].exits.append(Exit("php", 105.1, 0))
    run.old[0].events.append(PodEvent(110.1, "FailedPreStopHook", "", "main"))
    run.send(run.old[0], [105.5], "HTTP 502")
    cause = only(run.explain(), "exits-while-endpoint")
    assert cause.text.startswith("container php of api exited")
    assert cause.fix.text == "add a preStop sleep of 5 s to container php of deployment/api"


def test_hook_that_fails_only_because_it_stops_the_server_at_once_is_kept() -> None:
    run = Scenario("rollout", lifecycle={"preStop": {"exec": {"command": ["sh", "-c", "nginx -s quit; sleep 9"]}}})
    run.delete(run.old[0], 105, 105.4)
    run.old[0].events.append(PodEvent(105.3, "FailedPreStopHook", "", "main"))
    run.send(run.old[0], [105.5], "HTTP 502")
    hook = fixed(run, only(run.explain(), "exits-while-endpoint"))["main"]["lifecycle"]["preStop"]
    assert hook["exec"]["command"][-1] == "nginx -s quit; sleep 9"


def test_http_hook_that_works_is_not_replaced() -> None:
    run = Scenario("rollout", lifecycle={"preStop": {"httpGet": {"path": "/drain", "port": 8080}}})
    run.delete(run.old[0], 105, 105.4)
    run.send(run.old[0], [105.5], "HTTP 502")
    cause = only(run.explain(), "exits-while-endpoint")
    assert not cause.fix and cause.advice.startswith("Let its preStop hook first wait")


def test_grace_period_that_cuts_the_hook_short() -> None:
    hook = {"preStop": {"exec": {"command": ["sleep", "10"]}}}
    run = Scenario("rollout", lifecycle=hook, spec={"terminationGracePeriodSeconds": 1})
    run.delete(run.old[0], 105, 106.2)
    run.old[0].events.append(PodEvent(106.2, "FailedPreStopHook", "", "main"))
    run.send(run.old[0], [106.5], "HTTP 502")
    assert fixed(run, only(run.explain(), "grace-period-too-short"))["pod"]["terminationGracePeriodSeconds"] == 30


def test_proxy_container_without_the_hook_is_named() -> None:
    run = Scenario("rollout", lifecycle=SLEEP)
    run.old[0].pod["spec"]["containers"].append({"name": "sql-proxy"})
    run.delete(run.old[0], 105, 110.2)
    run.old[0].exits.append(Exit("sql-proxy", 105.1, 0))
    run.send(run.old[0], [105.5], "HTTP 500")
    cause = only(run.explain(), "exits-while-endpoint")
    assert cause.text.startswith("container sql-proxy of api exited")
    assert [each["name"] for each in cause.fix.edits[0].body["spec"]["template"]["spec"]["containers"]] == [
        "sql-proxy"
    ]


@pytest.mark.parametrize(
    ("exit_s", "code", "sent_s", "rule"),
    [
        (110.1, 143, 106.0, "cuts-requests-in-flight"),
        (113.1, 137, 106.0, "grace-period-too-short"),
        (113.1, 137, 113.0, "ignores-sigterm"),
        (110.4, 0, 110.3, "drops-kept-connections"),
    ],
)
def test_requests_that_end_with_the_process(exit_s: float, code: int, sent_s: float, rule: str) -> None:
    run = Scenario("rollout", lifecycle=SLEEP, spec={"terminationGracePeriodSeconds": 8})
    run.delete(run.old[0], 105, exit_s, code)
    run.send(run.old[0], [sent_s], "EOF", exit_s - sent_s, is_reused=True)
    only(run.explain(), rule)


def test_failure_that_other_pods_share_is_not_blamed_on_a_shutdown() -> None:
    run = Scenario("rollout")
    run.delete(run.old[0], 105, 106)
    for pod in run.old:
        run.send(pod, [105.5], "HTTP 500")
    assert run.explain() == []
    facts = list_facts(run.build(), Failure(Symptom.LOST_REQUESTS, "", run.requests))
    assert f"{GET} failed (3 HTTP 500)" in facts[0] and "was deleted after 5.0 s" in facts[2]


def test_stop_of_a_pod_further_along() -> None:
    run = Scenario("step")
    run.use_db()
    run.add_pod("db-1", workload=DB)
    run.delete(run.pods[3], 105, 105.2)
    run.send(run.old[0], [105.5, 106], "HTTP 500")
    assert only(run.explain(), "exits-while-endpoint").workload == DB
    run.send(run.old[0], [120, 121], "HTTP 500")
    assert run.explain() == []


# ---- start


@pytest.mark.parametrize(
    ("probe", "error", "rule", "handler"),
    [
        (None, "HTTP 502", "no-readiness-probe", "tcpSocket"),
        (None, "HTTP 503", "no-readiness-probe", "httpGet"),
        ({"tcpSocket": {"port": 8080}}, "HTTP 503", "ready-too-early", "httpGet"),
    ],
)
def test_pod_that_gets_requests_before_it_can_serve(probe: dict | None, error: str, rule: str, handler: str) -> None:
    run = Scenario("rollout", readinessProbe=probe)
    new = run.add_pod("api-new", created_s=101, ready_s=102)
    run.send(new, [104, 107], error)
    run.send(new, [108])
    assert {"httpGet", "tcpSocket"} & set(fixed(run, only(run.explain(), rule))["main"]["readinessProbe"]) == {
        handler
    }


def test_request_that_only_a_retry_saved_from_a_new_pod() -> None:
    run = Scenario("rollout", readinessProbe=None)
    run.send(run.add_pod("api-new", created_s=101, ready_s=102), [104], "sent again", failed_pods=("api-new",))
    assert "tcpSocket" in fixed(run, only(run.explain(), "no-readiness-probe"))["main"]["readinessProbe"]


def test_new_version_that_never_serves() -> None:
    run = Scenario("step")
    run.send(run.add_pod("api-new", created_s=101, ready_s=102), [104, 110, 120], "HTTP 500")
    only(run.explain(), "new-pods-fail")


def test_slow_start_that_the_liveness_probe_kills() -> None:
    run = Scenario("rollout", livenessProbe=LIVE)
    run.add_pod("api-new", created_s=101, ready_s=None).exits.append(Exit("main", 125, 137, "Error", "liveness"))
    probe = fixed(run, only(run.explain(Symptom.STUCK), "killed-while-starting"))["main"]["startupProbe"]
    assert probe["httpGet"] == LIVE["httpGet"] and probe["periodSeconds"] * probe["failureThreshold"] == 120


def test_service_that_publishes_unready_pods() -> None:
    run = Scenario("rollout")
    new = run.add_pod("api-new", created_s=101, ready_s=110)
    new.endpoint[:] = [(103, True)]
    run.send(new, [105], "HTTP 502")
    service = {"metadata": {"name": "api"}, "spec": {"selector": {"app": "api"}, "publishNotReadyAddresses": True}}
    only(run.explain(services=[service]), "publishes-unready-pods")


# ---- replicas, strategy and placement


@pytest.mark.parametrize(
    ("nodes", "strategy", "evicts", "rule"),
    [
        ("123", {"type": "Recreate"}, False, "recreate-strategy"),
        ("123", {"rollingUpdate": {"maxUnavailable": "100%"}}, False, "max-unavailable"),
        ("1", {"rollingUpdate": {"maxUnavailable": 1}}, False, "max-unavailable"),
        ("1", {}, True, "one-replica"),
        ("111", {}, True, "all-pods-evicted"),
    ],
)
def test_change_that_leaves_no_pod(nodes: str, strategy: dict, evicts: bool, rule: str) -> None:
    run = Scenario("drain" if evicts else "rollout", nodes, deployment={"strategy": strategy}, lifecycle=SLEEP)
    for pod in run.old:
        run.delete(pod, 101, 106.1, evicts=evicts)
    run.add_pod("api-new", created_s=107, ready_s=110)
    run.send(None, [103.5, 111.9], "HTTP 503")
    cause = only(run.explain(), rule)
    assert "no pod was ready for 9.0 s" in cause.text
    if evicts:
        assert cause.fix.edits[-1].body["spec"] == {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "api"}}}
    else:
        assert fixed(run, cause)["strategy"] == {
            "type": "RollingUpdate",
            "rollingUpdate": {"maxUnavailable": 0, "maxSurge": "25%"},
        }


def test_only_pod_with_a_pvc_may_be_a_singleton_and_gets_no_useless_sleep() -> None:
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    run = Scenario("rollout", "1", spec={"volumes": volumes}, deployment={"strategy": {"type": "Recreate"}})
    run.delete(run.old[0], 101, 101.2)
    run.add_pod("api-new", created_s=103, ready_s=106)
    run.send(run.old[0], [101.5, 102.5], "HTTP 502")
    run.send(None, [104, 107], "HTTP 503")
    cause = only(run.explain(), "recreate-strategy")
    assert not cause.fix and "`singletons`" in cause.advice
    assert "singleton" not in only(run.explain(singletons={API: [GET]}), "recreate-strategy").advice


@pytest.mark.parametrize(
    ("events", "new_owner", "rule"),
    [
        ("pre-install, pre-upgrade", "2", "workload-is-hook"),
        ("pre-install, pre-upgrade", "1", "all-pods-deleted"),
        ("pre-install", "2", "all-pods-deleted"),
    ],
)
def test_deployment_that_helm_deletes(events: str, new_owner: str, rule: str) -> None:
    run = Scenario("rollout", lifecycle=SLEEP)
    run.deployment["metadata"] = {"annotations": {"helm.sh/hook": events}}
    run.add_pod("api-new", created_s=102, ready_s=110)
    for pod in run.pods:
        uid = new_owner if pod.created_s else "1"
        pod.pod["metadata"]["ownerReferences"] = [{"kind": "ReplicaSet", "uid": uid, "controller": True}]
    for pod in run.old:
        run.delete(pod, 101, 106.1)
    run.send(None, [104, 109], "HTTP 503")
    only(run.explain(), rule)


def test_replicas_on_one_node_are_spread_and_unpinned() -> None:
    run = Scenario("node-loss", "111", spec={"nodeSelector": {"kubernetes.io/hostname": "node-1", "os": "linux"}})
    run.send(run.old[0], [101], "timed out")
    cause = only(run.explain(Symptom.OUTAGE, lost_nodes=["node-1"]), "replicas-in-one-place")
    assert cause.text.startswith("all 3 replicas of api ran on node-1, which was lost: its nodeSelector")
    spec = fixed(run, cause)["pod"]
    assert spec["nodeSelector"] == {"os": "linux"} and len(spec["topologySpreadConstraints"]) == 2


def test_spread_replicas_are_not_blamed_for_an_outage() -> None:
    run = Scenario("node-loss")
    run.send(run.old[1], [101], "timed out")
    assert run.explain(Symptom.OUTAGE, lost_nodes=["node-1"]) == []


@pytest.mark.parametrize(
    ("pdbs", "rule"),
    [
        ([pdb(minAvailable=3)], "pdb-blocks-drain"),
        ([pdb(minAvailable="70%")], "pdb-blocks-drain"),
        ([pdb(maxUnavailable="0%")], "pdb-blocks-drain"),
        ([pdb(maxUnavailable=1), pdb("all", minAvailable=1)], "overlapping-pdbs"),
        ([pdb(minAvailable=2)], ""),
    ],
)
def test_pdbs_that_block_a_drain(pdbs: list[dict], rule: str) -> None:
    causes = Scenario("drain").explain(Symptom.STUCK, pdbs=pdbs, lost_nodes=["node-1"])
    assert [each.rule for each in causes] == [rule] * bool(rule)


def test_rollout_without_room_to_surge() -> None:
    run = Scenario("rollout")
    new = run.add_pod("api-new", created_s=101, ready_s=None)
    new.node, new.starts = "", []
    cause = only(run.explain(Symptom.STUCK), "no-room-to-surge")
    assert fixed(run, cause)["strategy"]["rollingUpdate"] == {"maxSurge": 0, "maxUnavailable": 1}


def test_pod_that_outlasts_the_change() -> None:
    run = Scenario("scale-down", spec={"terminationGracePeriodSeconds": 600})
    run.delete(run.old[0], 101, None)
    only(run.explain(Symptom.STUCK), "ignores-sigterm")


# ---- steps


def test_service_that_selects_one_version() -> None:
    run = Scenario("step")
    for pod in run.old:
        pod.endpoint.append((103, False))
    run.add_pod("api-new", created_s=101, ready_s=108)
    run.send(None, [104, 109], "HTTP 503")
    assert run.explain() == []
    service = {"metadata": {"name": "api"}, "spec": {"selector": {"app": "api", "pod-template-hash": "new"}}}
    only(run.explain(services=[service]), "selector-changes")


@pytest.mark.parametrize(
    ("times", "rule", "culprit"),
    [
        ([103, 108], "step-blocks-requests", "job/migrate ran for 8.5 s, connected to db"),
        ([108, 116, 125], "step-breaks-old-pods", "job/migrate ran for 8.5 s, connected to db"),
        ([120, 125], "step-breaks-old-pods", "the new version of api started"),
    ],
)
def test_job_of_the_step(times: list[float], rule: str, culprit: str) -> None:
    run = Scenario("step")
    run.use_db()
    job = run.add_pod("migrate-x", created_s=101, ready_s=None, workload="job/migrate")
    job.pod["spec"]["restartPolicy"] = "Never"
    job.exits.append(Exit("main", 110, 0))
    run.observe(job, connections=(Connections("TCP", DB_IP, 5432, "connected", 1, 102, 102),))
    run.send(run.old[0], times, "timed out", 2.0)
    run.send(run.add_pod("api-new", created_s=112, ready_s=114), [117])
    causes = run.explain()
    assert [each.rule for each in causes] == [rule]
    assert all(each.text.startswith(culprit) for each in causes)


# ---- dependencies


def restart(kind: str, probe: str = "", how: str = NO_RESPONSE) -> Scenario:
    run = Scenario(kind, livenessProbe=LIVE)
    run.use_db()
    run.old[0].exits.append(Exit("main", 120, 137 if probe else 1, "Error", probe))
    if probe:
        run.fail_probe(run.old[0], "Liveness", 108, how)
    return run


def test_liveness_probe_that_needs_the_database() -> None:
    run = restart("dependency-refuses", "liveness", "statuscode: 500")
    cause = only(run.explain(Symptom.RESTARTS, run.old), "liveness-needs-dependency")
    assert fixed(run, cause)["main"]["livenessProbe"] == {"tcpSocket": {"port": 8080}}


def test_probe_that_times_out_is_explained_only_as_far_as_the_evidence_goes() -> None:
    run = restart("dependency-hangs", "liveness")
    only(run.explain(Symptom.RESTARTS, run.old), "probe-waits-for-dependency")
    only(
        run.explain(Symptom.RESTARTS, run.old, earlier=[Scenario("dependency-refuses").build()]), "workers-exhausted"
    )
    refused = restart("dependency-refuses", "liveness", "statuscode: 500").build()
    only(run.explain(Symptom.RESTARTS, run.old, earlier=[refused]), "liveness-needs-dependency")
    run.send(run.old[0], [112], name="GET ingress/shop/")
    only(run.explain(Symptom.RESTARTS, run.old), "liveness-needs-dependency")


def test_probe_that_times_out_in_one_pod_does_not_need_the_database() -> None:
    run = restart("dependency-refuses", "liveness")
    run.fail_probe(run.old[0], "Liveness", 119, "connection refused")
    only(run.explain(Symptom.RESTARTS, run.old), "workers-exhausted")


def test_crash_and_lack_of_memory_are_told_apart() -> None:
    run = restart("dependency-refuses")
    assert not only(run.explain(Symptom.RESTARTS, run.old), "crashes-without-dependency").fix
    run.old[0].exits[0] = Exit("main", 120, 137, "OOMKilled")
    only(run.explain(Symptom.RESTARTS, run.old), "out-of-memory")


def test_readiness_probe_that_needs_an_optional_dependency() -> None:
    run = Scenario("dependency-refuses", livenessProbe=LIVE)
    run.use_db()
    for pod in run.old:
        run.fail_probe(pod, "Readiness", 102)
        pod.ready.append((108, False))
    run.send(None, [109], "HTTP 503")
    assert (
        fixed(run, only(run.explain(Symptom.NEEDS_OPTIONAL), "readiness-needs-dependency"))["main"]["readinessProbe"]
        == LIVE
    )


@pytest.mark.parametrize(("error", "rule"), [("timed out", "no-timeout"), ("HTTP 500", "no-fallback")])
def test_program_that_needs_an_optional_dependency(error: str, rule: str) -> None:
    run = Scenario("dependency-hangs")
    run.use_db()
    run.send(run.old[0], [105], error)
    only(run.explain(Symptom.NEEDS_OPTIONAL), rule)


@pytest.mark.parametrize(
    ("error", "facts", "rule"),
    [
        ("HTTP 500", {}, "no-reconnection"),
        ("timed out", {"open_connections": (OpenConnections(DB_IP, 5432, 2),)}, "waits-on-dead-connection"),
        (
            "HTTP 502",
            {"connections": (Connections("TCP", OLD_DB_POD_IP, 5432, "unanswered", 9, 101, 158),)},
            "stale-address",
        ),
        ("HTTP 500", {"connections": (Connections("TCP", DB_IP, 5432, "connected", 9, 0, 158),)}, ""),
        ("HTTP 500", {"lacking": {"connections": "an old node"}}, ""),
        ("HTTP 500", {"is_sampled": True}, ""),
    ],
)
def test_errors_that_outlast_the_move_of_a_dependency(error: str, facts: dict, rule: str) -> None:
    run = Scenario("dependency-moves")
    run.use_db()
    run.delete(run.pods[-1], 100.5, 101)
    run.add_pod("db-0", created_s=110, ready_s=125, workload=DB).addresses.append("10.244.0.6")
    run.send(run.old[0], [150, 155], error)
    run.observe(run.old[0], **facts)
    assert [each.rule for each in run.explain(Symptom.LASTING_ERRORS)] == [rule] * bool(rule)


@pytest.mark.parametrize(("idle_s", "rule"), [(61.0, "waits-on-dead-connection"), (9.0, "")])
def test_client_that_has_replaced_only_one_of_its_connections(idle_s: float, rule: str) -> None:
    run = Scenario("connections-dropped")
    run.use_db()
    run.send(run.old[0], [150, 155], "timed out")
    held = OpenConnections(DB_IP, 5432, 2, idle_times={"1": idle_s, "2": 40.0})
    again = Connections("TCP", DB_IP, 5432, "connected", 3, 0, 120)
    run.observe(run.old[0], open_connections=(held,), connections=(again,))
    causes = run.explain(Symptom.LASTING_ERRORS, healed_s=100.5)
    assert [each.rule for each in causes] == [rule] * bool(rule)
    assert all("keeps 1 dead connection" in each.text and "tcp_user_timeout" in each.advice for each in causes)


def test_facts_say_when_lasting_errors_began() -> None:
    run = Scenario("connections-dropped")
    run.send(run.old[0], [101, 130, 150, 155], "timed out")
    facts = list_facts(run.build(), Failure(Symptom.LASTING_ERRORS, "", run.requests[2:]))
    assert facts[0] == f"{GET} failed (4 timed out) for 54 s, starting 1.0 s into the scenario"


def test_failed_lookup_that_is_kept() -> None:
    run = Scenario("dns-fails")
    run.use_db()
    run.observe(run.old[0])
    assert run.explain(Symptom.LASTING_ERRORS, run.old) == []
    run.observe(run.old[0], lookups=(Lookups("db", "server failure", 1, 105, 105),))
    only(run.explain(Symptom.LASTING_ERRORS, run.old), "keeps-failed-lookup")


def test_a_crash_that_a_new_pod_has_come_through_is_no_cause_of_its_errors() -> None:
    run = restart("start-without-dependency")
    assert run.old[0].exits and run.explain(Symptom.NOT_SERVING, run.old) == []


def test_first_connection_that_is_not_retried() -> None:
    run = Scenario("start-without-dependency")
    run.use_db()
    new = run.add_pod("api-new", created_s=102, ready_s=None)
    run.observe(new, connections=(Connections("TCP", DB_IP, 5432, "refused", 1, 104, 104),))
    assert "a new pod tried db once" in only(run.explain(Symptom.NOT_SERVING, [new]), "no-retry-at-start").text

"""Test what a real kubelet reports about its pods, who may read it, and `argosy why --trace`."""

import asyncio
import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from argosy._diagnosis.pod_facts import Listener, PodFacts, fetch_pod_facts
from argosy._diagnosis.pod_trace import TRACE_ANNOTATION
from argosy._diagnosis.refusals import Permission
from argosy._kube.objects.errors import ApiError
from argosy._sdk.client import Client
from argosy.testing import Cluster, service_accounts

NAMESPACE = "pod-facts"
READ_ONLY = {"readOnlyRootFilesystem": True}


def pod(name: str, script: str, container: dict[str, Any] | None = None, **spec: Any) -> dict[str, Any]:
    app = {"name": "app", "image": "busybox:1.35", "command": ["sh", "-c", script], **(container or {})}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {"app": name}},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [app], **spec},
    }


def kubectl(cluster: Cluster, *words: str) -> str:
    return cluster.kubectl(*words, "-n", NAMESPACE)


def read_facts(cluster: Cluster, name: str, kubeconfig: str = "") -> PodFacts:
    async def fetch() -> PodFacts:
        async with Client.connect(kubeconfig or str(cluster.kubeconfig)) as client:
            return await fetch_pod_facts(client, NAMESPACE, name)

    return asyncio.run(fetch())


def create_user(cluster: Cluster, name: str, *role: str) -> str:
    kubectl(cluster, "create", "serviceaccount", name)
    kubectl(cluster, "create", "role", name, *role)
    kubectl(cluster, "create", "rolebinding", name, f"--role={name}", f"--serviceaccount={NAMESPACE}:{name}")
    return service_accounts.kubeconfig_for(cluster, cluster.kubeconfig, f"{NAMESPACE}/{name}")


def start_trace(kubeconfig: object, target: str, *flags: str) -> subprocess.Popen[str]:
    words = ["why", target, "--trace", *flags, "-n", NAMESPACE, "-o", "json", "--kubeconfig", str(kubeconfig)]
    return subprocess.Popen(
        [sys.executable, "-m", "argosy.cli", *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )


def trace(cluster: Cluster, target: str, *flags: str) -> dict[str, Any]:
    printed, errors = start_trace(cluster.kubeconfig, target, *flags).communicate()
    assert printed, errors
    (finding,) = json.loads(printed)["explanations"][0]["findings"]
    return dict(finding)


def wait_for_backoff(cluster: Cluster, name: str, field: str = "containerStatuses") -> None:
    condition = f"--for=jsonpath={{.status.{field}[0].state.waiting.reason}}=CrashLoopBackOff"
    kubectl(cluster, "wait", f"pod/{name}", condition, "--timeout=90s")


@pytest.fixture(scope="module")
def shop(cluster: Cluster) -> Iterator[Cluster]:
    cluster.kubectl("create", "namespace", NAMESPACE)
    cluster.apply(pod("web", "httpd -p 127.0.0.1:81; exec httpd -f -p 80"))
    kubectl(cluster, "expose", "pod/web", "--port=80")
    kubectl(cluster, "wait", "pod/web", "--for=condition=Ready", "--timeout=90s")
    yield cluster
    cluster.kubectl("delete", "namespace", NAMESPACE, "--wait=false")


def test_listeners_connections_and_lookups_are_reported(shop: Cluster) -> None:
    shop.apply(pod("client", "nc backend 80; until sleep 50 | nc web 80; do true; done"))
    address = kubectl(shop, "get", "service/web", "-o", "jsonpath={.spec.clusterIP}")
    shop.eventually(lambda: (facts := read_facts(shop, "client")).open_connections and facts.failing_lookups())

    facts = read_facts(shop, "client")

    assert [(each.address, each.port, each.container) for each in facts.open_connections] == [(address, 80, "app")]
    assert (facts.connections[0].address, facts.connections[0].outcome) == (address, "connected")
    assert [(each.name, each.outcome) for each in facts.failing_lookups()] == [("backend", "no such name")]
    assert [each.addresses for each in facts.lookups if (each.name, each.outcome) == ("web", "resolved")] == [
        (address,)
    ]
    assert Listener("TCP", "127.0.0.1", 81, "app") in read_facts(shop, "web").listeners


def test_failure_of_a_program_that_exits_at_once_outlives_its_sandbox(shop: Cluster) -> None:
    shop.apply(pod("quick", "exec nc 127.0.0.1 6379", restartPolicy="Never"))
    kubectl(shop, "wait", "pod/quick", "--for=jsonpath={.status.phase}=Failed", "--timeout=90s")

    (failure,) = read_facts(shop, "quick").failing_connections()

    assert (failure.address, failure.port, failure.outcome, failure.count) == ("127.0.0.1", 6379, "refused", 1)


def test_listeners_are_kept_when_a_probe_kills_the_container(shop: Cluster) -> None:
    probe = {"tcpSocket": {"port": 81}, "periodSeconds": 1, "failureThreshold": 3}
    shop.apply(pod("probed", "exec httpd -f -p 0.0.0.0:80", {"livenessProbe": probe}))
    kubectl(shop, "wait", "pod/probed", "--for=condition=Ready", "--timeout=90s")

    shop.eventually(
        lambda: [each.port for each in read_facts(shop, "probed").listeners_when_killed.get("app", ())] == [80]
    )


def test_host_network_pod_has_only_its_own_listeners(shop: Cluster) -> None:
    shop.apply(pod("host", "exec httpd -f -p 18099", hostNetwork=True))
    kubectl(shop, "wait", "pod/host", "--for=condition=Ready", "--timeout=90s")

    shop.eventually(lambda: [each.port for each in read_facts(shop, "host").listeners] == [18099])
    assert set(read_facts(shop, "host").lacking) == {"connections", "lookups"}


def test_the_api_server_adds_the_requests_that_it_has_refused_the_pod(shop: Cluster, tmp_path: Path) -> None:
    token = kubectl(shop, "create", "token", "default", "--bound-object-kind=Pod", "--bound-object-name=web").strip()

    config = yaml.safe_load(shop.kubeconfig.read_text())
    config["users"][0]["user"] = {"token": token}
    (path := tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    assert shop.kubectl_result("get", "secrets", "-n", NAMESPACE, f"--kubeconfig={path}").returncode

    (refused,) = shop.eventually(lambda: read_facts(shop, "web").refusals)

    assert refused.permission == Permission("list", resource="secrets", namespace=NAMESPACE)


def test_reading_needs_exactly_the_permission_to_read_that_pods_logs(shop: Cluster) -> None:
    logs_only = create_user(shop, "logs", "--verb=get", "--resource=pods/log", "--resource-name=web")
    all_but_logs = create_user(shop, "others", "--verb=*", "--resource=pods,pods/exec,pods/status,pods/proxy")

    assert read_facts(shop, "web", logs_only).listeners
    for name, kubeconfig in (("another", logs_only), ("web", all_but_logs)):
        with pytest.raises(ApiError) as denied:
            read_facts(shop, name, kubeconfig)
        assert denied.value.code == 403


def test_trace_needs_a_write_permission_and_then_names_the_field(shop: Cluster) -> None:
    kubectl(shop, "create", "secret", "generic", "token", "--from-literal=TOKEN=Zx9hunter2Qq")
    container = {"securityContext": READ_ONLY, "envFrom": [{"secretRef": {"name": "token"}}]}
    shop.apply(pod("crash", "touch /tmp/$TOKEN", container))
    reader = create_user(shop, "reader", "--verb=get,list", "--resource=pods,pods/log")
    wait_for_backoff(shop, "crash")

    denied = start_trace(reader, "pod/crash")
    assert "cannot patch" in denied.communicate()[1] and denied.returncode == 2
    finding = trace(shop, "pod/crash")

    assert finding["cause"].endswith("/tmp/(redacted), because securityContext.readOnlyRootFilesystem is true")
    assert not finding["possible_causes"]
    assert "hunter2" not in repr(read_facts(shop, "crash", reader))
    assert TRACE_ANNOTATION not in kubectl(shop, "get", "pod/crash", "-o", "json")


def test_init_container_is_traced(shop: Cluster) -> None:
    (init,) = pod("init", "chown 5 /etc", {"name": "prepare", "securityContext": {"runAsUser": 7}})["spec"][
        "containers"
    ]
    shop.apply(pod("init", "sleep 600", initContainers=[init]))
    wait_for_backoff(shop, "init", "initContainerStatuses")

    assert "prepare may not call chown on /etc: it runs as user 7" in trace(shop, "pod/init")["cause"]


def test_crash_in_a_running_container_is_traced_again_from_its_start(shop: Cluster) -> None:
    # The first run fails its call before the trace, and exits only once it is traced.
    script = "touch /tmp/x; until [ -e /dev/shm/go ]; do sleep 0.2; done; exit 1"
    shop.apply(pod("late", script, {"securityContext": READ_ONLY, "readinessProbe": {"tcpSocket": {"port": 80}}}))
    shop.eventually(lambda: "Read-only" in shop.kubectl_result("logs", "late", "-n", NAMESPACE).stdout, timeout_s=90)

    with start_trace(shop.kubeconfig, "pod/late") as command:
        shop.eventually(lambda: (found := read_facts(shop, "late").trace) and found.was_running)
        shop.kubectl_result("exec", "-n", NAMESPACE, "late", "--", "touch", "/dev/shm/go")
        printed, errors = command.communicate()

    assert errors.count("Tracing one run") == 2 and "/tmp/x" in printed


def test_failed_job_is_traced_in_a_copy_that_is_then_deleted(shop: Cluster) -> None:
    template = {"spec": pod("job", "cat /etc/app.conf", restartPolicy="Never")["spec"]}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job", "namespace": NAMESPACE}}
    shop.apply({**job, "spec": {"backoffLimit": 0, "template": template}})
    kubectl(shop, "wait", "job/job", "--for=condition=Failed", "--timeout=90s")

    refused = start_trace(shop.kubeconfig, "job/job")
    assert "add --run-again" in refused.communicate()[1] and refused.returncode == 2
    assert "does not find /etc/app.conf" in trace(shop, "job/job", "--run-again")["cause"]

    shop.eventually(lambda: "-trace-" not in kubectl(shop, "get", "pods"))
    assert kubectl(shop, "get", "job/job", "-o", "jsonpath={.status.failed}") == "1"


def test_ctrl_c_ends_the_trace_and_leaves_the_container_running(shop: Cluster) -> None:
    shop.apply(pod("unready", "exec sleep 600", {"readinessProbe": {"tcpSocket": {"port": 80}}}))
    kubectl(shop, "wait", "pod/unready", "--for=jsonpath={.status.phase}=Running", "--timeout=90s")

    def is_traced() -> bool | None:
        words = ("exec", "-n", NAMESPACE, "unready", "--", "sh", "-c", "grep State: /proc/1/status")
        facts = read_facts(shop, "unready")
        return None if shop.kubectl_result(*words).returncode or not facts.trace else facts.trace.state == "tracing"

    with start_trace(shop.kubeconfig, "pod/unready") as command:
        shop.eventually(is_traced)
        command.send_signal(signal.SIGINT)
        assert command.wait() == 130

    shop.eventually(lambda: is_traced() is False)
    assert TRACE_ANNOTATION not in kubectl(shop, "get", "pod/unready", "-o", "json")
    assert kubectl(shop, "get", "pod/unready", "-o", "jsonpath={.status.containerStatuses[0].restartCount}") == "0"

"""Run `cluster.check` against a small application with one mistake."""

import shlex
import sys
from pathlib import Path

import pytest

from argosy.chaos import CheckFailed
from argosy.testing import Cluster

SERVER = "trap 'exit 0' TERM; mkdir -p /tmp/www/cgi-bin; {setup}; httpd -f -p 8080 -h /tmp/www & wait $!"
SCRIPT = (
    r"#!/bin/sh\nwget -q -T 2 -O /dev/null http://db/ || printf 'Status: 503 No database\\r\\n'\nprintf '\\r\\n'\n"
)


def deploy(cluster: Cluster, name: str, setup: str, **container: object) -> None:
    command, labels = ["sh", "-c", SERVER.format(setup=setup)], {"app": name}
    spec = {"containers": [{"name": name, "image": "busybox:1.35", "command": command, **container}]}
    template = {"metadata": {"labels": labels}, "spec": spec}
    cluster.apply(
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": labels}, "template": template},
        },
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name},
            "spec": {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]},
        },
    )
    cluster.wait(f"deployment/{name}", "condition=Available")


@pytest.mark.timeout(600)
def test_a_liveness_probe_that_needs_the_database_is_found_and_its_fix_is_tried(
    cluster_kubectl: str, tmp_path: Path
) -> None:
    cluster = Cluster.start(nodes=1, stores=1, kubectl=cluster_kubectl)
    try:
        deploy(cluster, "db", "echo tea > /tmp/www/index.html")
        probe = {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5}
        setup = 'printf "$SCRIPT" > /tmp/www/cgi-bin/index.cgi; chmod +x /tmp/www/cgi-bin/index.cgi'
        deploy(cluster, "api", setup, livenessProbe=probe, env=[{"name": "SCRIPT", "value": SCRIPT}])
        before = cluster.get("deployment", "api")["spec"]
        with pytest.raises(CheckFailed) as failure:
            only = ["dependency-refuses", "dependency-moves"]
            cluster.check(
                "deployment/api", requests="GET service/api/", only=only, outage_s=12, report=str(tmp_path / "a.html")
            )
        result = failure.value.result
        assert result.dependencies == {"deployment/api": ["db"]}
        assert [each.outcome for each in result.scenarios] == ["failed", "not covered"], result
        assert [(each.rule, each.is_fixed) for each in result.findings] == [("liveness-needs-dependency", True)], (
            result
        )
        assert cluster.get("deployment", "api")["spec"] == before and not cluster.get("podfaults")["items"]
    finally:
        cluster.stop()


ORDERS = (
    r"#!/bin/sh\n[ $REQUEST_METHOD = GET ] || touch /tmp$PATH_INFO\n[ -e /tmp$PATH_INFO ] ||"
    r" printf 'Status: 404 No order\\r\\n'\nprintf '\\r\\n'\n"
)


@pytest.mark.timeout(600)
def test_writes_that_die_with_their_pod_are_found_beside_a_command(cluster_kubectl: str, tmp_path: Path) -> None:
    cluster = Cluster.start(nodes=1, stores=1, kubectl=cluster_kubectl)
    try:
        setup = 'printf "$SCRIPT" > /tmp/www/cgi-bin/orders; chmod +x /tmp/www/cgi-bin/orders'
        deploy(cluster, "api", setup, env=[{"name": "SCRIPT", "value": ORDERS}])
        connect = "import socket, time; socket.create_connection(('api', 80), 5); time.sleep(1)"
        result = cluster.check(
            "deployment/api",
            requests="POST service/api/cgi-bin/orders/{key} --eventually service/api/cgi-bin/orders/{key}",
            traffic=shlex.join([sys.executable, "-c", connect]),
            only="pod-kill",
            fixes=False,
            timeout_s=5,
            recovery_timeout_s=15,
            report=str(tmp_path / "a.html"),
            must_pass=False,
        )
        assert len(result.requests) == 2 and not result.doubts, result
        assert "data-lost-with-pod" in [each.rule for each in result.findings], result
    finally:
        cluster.stop()

"""The `kind` and `docker` executables beside a real Docker."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.host.clusters import SLOW_S, WAIT, Cluster, pod
from tests.host.vm import Vm

SHIM = "export PATH=/srv/shim:$PATH"
START_SERVER = """
    mkdir -p /srv/image && cp /usr/bin/busybox /srv/image && echo from-docker >/srv/image/index.html
    tar -C /srv/image -c . | docker import - files
    docker run -d --name files.local files /busybox httpd -f -h /
"""


@pytest.fixture
def like_kind(vm: Vm) -> Iterator[Cluster]:
    with Cluster(vm, ["kind"]).removed_afterwards() as cluster:
        vm.run(f"argosy kind-shim /srv/shim --docker; {SHIM}; kind create cluster {WAIT}", timeout_s=SLOW_S)
        try:
            yield cluster
        finally:
            vm.run("docker rm -f files.local")


def test_nodes_and_pods_reach_a_connected_container_by_name(vm: Vm, like_kind: Cluster) -> None:
    vm.run(f"{SHIM}; {START_SERVER} docker network connect --alias files kind files.local")
    assert vm.run(f"{SHIM}; docker exec kind-control-plane curl -fsS -m 20 http://files.local") == "from-docker"
    like_kind.apply(pod("client", image="busybox:1.35", command=["sleep", "inf"]))
    like_kind.wait_ready("client")
    assert like_kind.fetch("client", "files") == "from-docker"

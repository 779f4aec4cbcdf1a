"""Test serving node groups to another autoscaler, and consuming them, over upstream's externalgrpc protocol."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import pytest

from argosy._base.host import real_host
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.provider import NodeProvider, ProviderError, read_provider_snapshot
from argosy.control_plane.autoscaler.nodes.provider_choice import open_provider
from argosy.testing import Cluster

pytestmark = pytest.mark.soak
FLAGS = ["--node-group", "small=0:2,cpus=1,memory=1Gi", "--flag", "autoscaler:--serve-externalgrpc"]


@pytest.fixture(scope="module")
def serving(cluster_kubectl: str) -> Iterator[Cluster]:
    if os.geteuid() != 0:
        pytest.skip("a real cluster needs root")
    running = Cluster.start(nodes=1, stores=1, flags=FLAGS, kubectl=cluster_kubectl)
    try:
        yield running
    finally:
        running.stop()


def call_provider(cloud_config: Path, work: Callable[[NodeProvider], Awaitable]):
    async def main():
        config = Config(api_servers=(), cloud_provider="externalgrpc", cloud_config=str(cloud_config))
        provider = open_provider(config, real_host())
        try:
            return await work(provider)
        finally:
            await provider.close()

    return asyncio.run(main())


def test_node_is_added_and_deleted_by_provider_id(serving: Cluster) -> None:
    file = serving.state / "pki" / "externalgrpc.yaml"

    def nodes() -> list[str]:
        found = serving.get("nodes", "-l", "argosy.dev/node-group=small")["items"]
        return [item["spec"]["providerID"] for item in found]

    def is_served() -> bool:
        try:
            return list(call_provider(file, read_provider_snapshot).groups) == ["small"]
        except ProviderError:
            return False

    serving.eventually(is_served)
    call_provider(file, lambda provider: provider.increase_size("small", 1))
    (instance,) = call_provider(file, read_provider_snapshot).instances["small"]
    serving.eventually(nodes, equals=[instance.provider_id])
    call_provider(file, lambda provider: provider.delete_nodes("small", [instance.name]))
    serving.eventually(nodes, equals=[])


def test_provider_rejects_another_components_certificate(serving: Cluster, tmp_path: Path) -> None:
    text = (serving.state / "pki" / "externalgrpc.yaml").read_text()
    (tmp_path / "cloud.yaml").write_text(text.replace("externalgrpc-client", "scheduler"))
    with pytest.raises(ProviderError):
        call_provider(tmp_path / "cloud.yaml", read_provider_snapshot)

"""Tests for the Node status that the kubelet writes."""

import asyncio

from argosy._kube.objects import meta
from tests.unit.node_agent.node_world import NODE, run_on_node


class LaggingInformer:
    """An informer that is one version behind."""

    def __init__(self, informer):
        self._informer = informer
        self._seen = [None]

    def get(self, key):
        found = self._informer.get(key)
        if found is not self._seen[-1]:
            self._seen = [self._seen[-1], found]
        return self._seen[0]


def test_stale_node_cache_does_not_revert_status_writes():
    async def scene(world):
        world.api.pod_cidr = ""  # keeps the node not ready, so that it reacts to each change
        registration = world.start().registration
        registration._informer, register = LaggingInformer(registration._informer), registration._register

        async def registered_slowly():
            node = await register()
            await asyncio.sleep(2)
            return node

        registration._register = registered_slowly
        await asyncio.sleep(10)
        before = int(meta.resource_version(world.api.one("nodes", NODE)))
        await asyncio.sleep(5)
        assert int(meta.resource_version(world.api.one("nodes", NODE))) - before < 10

    run_on_node(scene, start=False)


def test_node_declares_its_features():
    """kube-scheduler places pods with such a rule only on nodes that declare the feature."""

    async def scene(world):
        declared = meta.status(world.api.one("nodes", NODE))["declaredFeatures"]
        assert declared == [
            "ExtendWebSocketsToKubelet",
            "InPlacePodLevelResourcesVerticalScaling",
            "InPlacePodVerticalScalingInitContainers",
            "RestartAllContainersOnContainerExits",
        ]

    run_on_node(scene)

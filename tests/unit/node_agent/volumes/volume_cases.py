"""Helpers for testing a node's volumes on a real file system, with fakes for the API objects they use."""

import asyncio
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from argosy._kube.objects import errors as status
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod_spec.environment import PodRuntimeInfo
from argosy.node_agent.volumes.node_volumes import NodeVolumes
from tests.support.clock import ManualClock
from tests.unit.node_agent.node_world import make_pod

SURROUNDINGS = PodRuntimeInfo(("10.244.1.2",), ("10.77.3.1",), {"cpu": "4"}, ())
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounts a tmpfs")


class FakeObjects:
    def __init__(self) -> None:
        self.config_maps: dict[str, JsonObject] = {}
        self.secrets: dict[str, JsonObject] = {}
        self.claims: dict[str, JsonObject] = {}
        self.volumes: dict[str, JsonObject] = {}
        self.tokens_given = 0
        self.refuse: status.ApiError | None = None
        self.clock = ManualClock()

    async def config_map(self, namespace: str, name: str) -> JsonObject | None:
        if self.refuse is not None:
            raise self.refuse
        return self.config_maps.get(name)

    async def secret(self, namespace: str, name: str) -> JsonObject | None:
        return self.secrets.get(name)

    async def pvc(self, namespace: str, name: str) -> JsonObject | None:
        return self.claims.get(name)

    async def persistent_volume(self, name: str) -> JsonObject | None:
        return self.volumes.get(name)

    def node_labels(self) -> Mapping[str, str]:
        return {"kubernetes.io/hostname": "node-1"}

    async def token(self, pod: JsonObject, audience: str, expiration_s: int) -> tuple[str, float]:
        if self.refuse is not None:
            raise self.refuse
        self.tokens_given += 1
        return f"token-{audience}-{self.tokens_given}", self.clock.time_s + expiration_s


class Node:
    def __init__(self, folder: Path) -> None:
        self.objects = FakeObjects()
        self.root = str(folder)
        self.volumes = NodeVolumes(self.root, self.objects, self.objects.clock)

    def set_up(self, pod: JsonObject) -> None:
        asyncio.run(self.volumes.set_up(pod, SURROUNDINGS))

    def tear_down(self) -> None:
        asyncio.run(self.volumes.tear_down("uid-1"))

    def path(self, pod: JsonObject, mount: JsonObject | None = None) -> Path:
        container = {"name": "main", "volumeMounts": [{"name": "v", "mountPath": "/v", **(mount or {})}]}
        return Path(self.volumes.mounts(pod, container, {"WHERE": "sub"})[0].host_path)


def pod_with_volume(source: JsonObject, **spec: Any) -> JsonObject:
    spec.setdefault("containers", [{"name": "main", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}])
    pod = make_pod(volumes=[{"name": "v", **source}], **spec)
    pod["metadata"]["uid"] = "uid-1"
    return pod

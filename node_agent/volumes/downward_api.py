"""The downwardAPI volume source, which exposes the pod's fields as files and updates labels and annotations."""

from __future__ import annotations

from argosy.node_agent.volumes.payload_store import store
from argosy.node_agent.volumes.payloads import default_mode, downward_payload
from argosy.node_agent.volumes.source import Setting


class DownwardApiVolume:
    field = "downwardAPI"
    folder = "kubernetes.io~downward-api"

    async def set_up(self, setting: Setting) -> str:
        source = setting.volume[self.field]
        return store(setting, downward_payload(setting, source, default_mode(source)), in_memory=True)

"""The configMap volume source, which exposes a ConfigMap's keys as files and keeps them up to date."""

from __future__ import annotations

from argosy.node_agent.volumes.payload_store import store
from argosy.node_agent.volumes.payloads import config_map_payload, default_mode
from argosy.node_agent.volumes.source import Setting


class ConfigMapVolume:
    field = "configMap"
    folder = "kubernetes.io~configmap"

    async def set_up(self, setting: Setting) -> str:
        source = setting.volume[self.field]
        payload = await config_map_payload(setting, source, default_mode(source))
        return store(setting, payload, in_memory=False)

"""The secret volume source, which exposes a Secret's keys as files on a tmpfs and keeps them up to date."""

from __future__ import annotations

from argosy.node_agent.volumes.payload_store import store
from argosy.node_agent.volumes.payloads import default_mode, secret_payload
from argosy.node_agent.volumes.source import Setting


class SecretVolume:
    field = "secret"
    folder = "kubernetes.io~secret"

    async def set_up(self, setting: Setting) -> str:
        source = setting.volume[self.field]
        payload = await secret_payload(setting, source, default_mode(source), str(source.get("secretName", "")))
        return store(setting, payload, in_memory=True)

"""The projected volume source, which combines several sources, including auto-renewed service account tokens."""

from __future__ import annotations

from argosy.node_agent.volumes.payload_store import store
from argosy.node_agent.volumes.payloads import (
    config_map_payload,
    default_mode,
    downward_payload,
    secret_payload,
    token_payload,
)
from argosy.node_agent.volumes.source import Entry, Setting


class ProjectedVolume:
    field = "projected"
    folder = "kubernetes.io~projected"

    async def set_up(self, setting: Setting) -> str:
        projected = setting.volume[self.field]
        mode = default_mode(projected)
        payload: dict[str, Entry] = {}
        for source in projected.get("sources") or []:
            if source.get("configMap"):
                payload |= await config_map_payload(setting, source["configMap"], mode)
            elif source.get("secret"):
                payload |= await secret_payload(setting, source["secret"], mode, str(source["secret"]["name"]))
            elif source.get("downwardAPI"):
                payload |= downward_payload(setting, source["downwardAPI"], mode)
            elif source.get("serviceAccountToken"):
                payload |= await token_payload(setting, source["serviceAccountToken"], mode)
            else:
                kind = ", ".join(sorted(source)) or "empty"
                raise setting.error(f"projected volume source {kind} is not supported on this node", final=True)
        return store(setting, payload, in_memory=True)

"""The projected volume source, which combines several sources, including auto-renewed service account tokens."""

from __future__ import annotations

from argosy.node_agent.volumes.payload_store import write_volume_payload
from argosy.node_agent.volumes.payloads import (
    config_map_payload,
    default_mode,
    downward_payload,
    secret_payload,
    token_payload,
)
from argosy.node_agent.volumes.source import ProjectedFile, VolumeContext


class ProjectedVolume:
    """The plugin for `projected` volumes, which combines ConfigMaps, Secrets, pod fields and service account tokens
    in one directory.
    """

    source_field = "projected"
    plugin_dir = "kubernetes.io~projected"

    async def set_up(self, context: VolumeContext) -> str:
        """Write or refresh the files of all the projected sources on a tmpfs, and return the volume's path on the
        node.
        """
        projected = context.volume[self.source_field]
        mode = default_mode(projected)
        payload: dict[str, ProjectedFile] = {}
        for source in projected.get("sources") or []:
            if source.get("configMap"):
                payload |= await config_map_payload(context, source["configMap"], mode)
            elif source.get("secret"):
                payload |= await secret_payload(context, source["secret"], mode, str(source["secret"]["name"]))
            elif source.get("downwardAPI"):
                payload |= downward_payload(context, source["downwardAPI"], mode)
            elif source.get("serviceAccountToken"):
                payload |= await token_payload(context, source["serviceAccountToken"], mode)
            else:
                kind = ", ".join(sorted(source)) or "empty"
                raise context.error(f"projected volume source {kind} is not supported on this node", final=True)
        return write_volume_payload(context, payload, in_memory=True)

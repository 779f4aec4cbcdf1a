"""The image volume source: an image's files, read-only. They are pulled and mounted for the first container."""

from __future__ import annotations

import os

from argosy.node_agent.volumes.source import VolumeContext


class ImageVolume:
    source_field = "image"
    plugin_dir = "kubernetes.io~image"

    async def set_up(self, context: VolumeContext) -> str:
        os.makedirs(context.path, exist_ok=True)
        return context.path

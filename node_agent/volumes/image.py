"""The image volume source: an image's files, read-only. They are pulled and mounted for the first container."""

from __future__ import annotations

import os

from argosy.node_agent.volumes.source import Setting


class ImageVolume:
    field = "image"
    folder = "kubernetes.io~image"

    async def set_up(self, setting: Setting) -> str:
        os.makedirs(setting.path, exist_ok=True)
        return setting.path

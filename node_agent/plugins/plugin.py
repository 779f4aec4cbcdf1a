"""What a plug-in of the node agent is, and what takes care of one type of them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol


class PluginError(Exception):
    """A plug-in is not taken. It is told the message, and asked again later."""


@dataclass(frozen=True)
class Plugin:
    """As it describes itself."""

    type: str
    """Such as CSIPlugin or DRAPlugin."""
    name: str
    endpoint: str
    """The path of the socket where it does its work."""
    versions: tuple[str, ...]


class PluginHandler(Protocol):
    """Calls for one registration socket come one after another; those for different sockets may overlap."""

    def validate(self, plugin: Plugin) -> None:
        """Raises PluginError."""

    async def register(self, plugin: Plugin) -> None:
        """Raises PluginError, and has then kept nothing of the plug-in."""

    async def deregister(self, plugin: Plugin) -> None:
        """Its socket is gone, or is another one. Not called when the agent ends."""

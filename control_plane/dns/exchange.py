"""One question on its way to its answer: what the server and its metrics know of it."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.control_plane.dns.wire import Question


@dataclass(slots=True)
class Exchange:
    data: bytes
    """As it came."""
    udp: bool
    peer: str
    """The client's address."""
    port: int
    begun_s: float
    """On the monotonic clock."""
    question: Question | None = None
    """None for what is none."""
    zone: str = ""
    """Of the server block that took it."""
    recursion: bool = False
    """The server asks others, and says so in its answers."""
    plugin: str = ""
    """The one that answered; empty when it is no more than a refusal."""
    depth: int = 0
    """How many look-ups of the server's own led to it."""

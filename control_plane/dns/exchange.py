"""The per-query context that the server, the plugins and the metrics share."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.control_plane.dns.wire import Question


@dataclass(slots=True)
class QueryContext:
    """One DNS query and its client, with the state that plugins share while they answer it."""

    data: bytes
    """The query as received, in wire format."""
    is_udp: bool
    client_ip: str
    """The client's IP address."""
    client_port: int
    received_s: float
    """The time when the query arrived, on the monotonic clock."""
    question: Question | None = None
    """The parsed query, or None if the message is not a valid query."""
    zone: str = ""
    """The zone of the server block that handles the query."""
    recursion_available: bool = False
    """True if the server forwards queries, in which case its responses set the RA flag."""
    plugin: str = ""
    """The plugin that produced the response, or empty for a bare error response."""
    lookup_depth: int = 0
    """The number of nested internal lookups that led to this query."""

"""Audit log counters for /metrics (k8s.io/apiserver `pkg/audit/metrics.go`)."""

from __future__ import annotations

from argosy.control_plane.apiserver.access.audit.policy import LEVEL_NAMES, AuditLevel


class Counters:
    def __init__(self) -> None:
        self.events = 0
        """The number of events generated, including those that never reached the log."""
        self.errors: dict[str, int] = {}
        """Lost events by plugin: `buffered` if the buffer was full, `log` if the write failed."""
        self.levels: dict[str, int] = {}
        """The number of requests at each audit level."""

    def failed(self, plugin: str, events: int) -> None:
        self.errors[plugin] = self.errors.get(plugin, 0) + events

    def judged(self, level: AuditLevel) -> None:
        name = LEVEL_NAMES[level]
        self.levels[name] = self.levels.get(name, 0) + 1

"""Keeps the periods in which nothing that the check did could harm the application. This is pure."""

from dataclasses import replace

from argosy._faults.engine.evidence import Aftermath, Period


class Calm:
    """The periods of one cluster that have not been accounted for."""

    def __init__(self) -> None:
        self.has_news = False
        """Whether a scenario has run since the periods were last taken."""
        self.is_suspended = False
        """Whether the application is not the user's own, because a fix is being tried."""
        self._closed: list[Period] = []
        self._open: Period | None = None
        self._aftermath: Aftermath | None = None

    def add_installation(self, begun_s: float, ended_s: float) -> None:
        """Begin with the time until the application first worked."""
        self._closed.append(Period(begun_s, ended_s, is_installation=True))
        self.begin(ended_s)

    def begin(self, at_s: float) -> None:
        """Note that the application is healthy."""
        if self._open is None and not self.is_suspended:
            self._open = Period(at_s, at_s, aftermath=self._aftermath)

    def end(self, at_s: float, aftermath: Aftermath | None = None) -> None:
        """Note that something disturbs it. Without an aftermath of its own, that of an earlier fault goes on."""
        if self._open and at_s > self._open.begun_s:
            self._closed.append(replace(self._open, ended_s=at_s))
        self._open, self._aftermath = None, aftermath or self._aftermath
        self.has_news = True

    def forget(self) -> None:
        """Drop the present period, because somebody else has changed the application at some time in it."""
        self._open = None

    def take(self, now_s: float) -> list[Period]:
        """Return the periods until now, each only once."""
        if self._open:
            self.end(now_s)
            self.begin(now_s)
        taken, self._closed, self.has_news = self._closed, [], False
        return taken

"""Tries the requests that routes and readiness probes suggest, and keeps those that work."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._diagnosis.traffic.samples import Outcome, is_redirect
from argosy._faults.check.learning.default_requests import Candidate, follow_redirect, list_candidates
from argosy._faults.check.options import MAX_REQUESTS
from argosy._faults.engine.application.groups import Group
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.traffic.interface import Traffic
from argosy._faults.engine.traffic.sending import name_requests, parse_requests
from argosy.deploy.faults.pods.probe_entries import Entry

GUESS_S: Final = 8.0
MAX_REDIRECTS: Final = 5
MIN_SAME_REDIRECTS: Final = 3
"""How often a redirect must have the same target to be followed. One that changes may be valid only once."""
_FINAL: Final = (Outcome.OK, Outcome.CLIENT_ERROR, Outcome.UNSERVED)
"""Any other outcome may come from a route that is not published yet, or from an application that is warming up."""


@dataclass(frozen=True)
class Rejected:
    """A candidate that does not work."""

    candidate: Candidate
    text: str
    outcome: Outcome | None
    """None if it could not be sent."""


@dataclass
class RequestSearch:
    """The search for one application's requests."""

    bench: Bench
    groups: Sequence[Group]
    entries: Sequence[Entry]
    headers: Sequence[str]
    warm_up_s: float
    chosen: dict[Traffic, Candidate] = field(default_factory=dict)
    rejected: dict[Traffic, Rejected] = field(default_factory=dict)
    _seen: set[Traffic] = field(default_factory=set)

    async def run(self) -> None:
        """Choose the best requests that work for each workload, and the targets of their redirects."""
        for candidates in list_candidates(self.groups, self.bench.observer.services.list(), self.entries):
            served = {each.workload for each in self.chosen.values()}
            wanted = [each for each in candidates if each.workload not in served]
            for _ in range(1 + MAX_REDIRECTS):
                wanted = await self._try(wanted)

    def list_broken(self) -> list[Rejected]:
        """Return the rejected requests which show that the application does not work, and not just a wrong guess."""
        served = {each.workload for each in self.chosen.values() if not each.is_health_path}
        served |= {each.workload for each in self.chosen.values() if each.path == "/"}
        return [
            each
            for each in self.rejected.values()
            if (not each.candidate.is_direct and each.outcome not in (*_FINAL, None))
            or (each.outcome is Outcome.SERVER_ERROR and each.candidate.workload not in served)
        ]

    async def _try(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """Send the candidates that are new, and return those that their redirects lead to."""
        parsed = {self._parse(each): each for each in candidates}
        requests = [each for each in parsed if each not in self._seen][: MAX_REQUESTS - len(self.chosen)]
        if not requests:
            return []
        self._seen.update(requests)
        traffic, since_s = self.bench.traffic, self.bench.now()
        skipped = await traffic.start(requests, skips_unusable=True)

        def list_samples(name: str) -> list[Request]:
            return [each for each in traffic.list_since(since_s) if each.name == name]

        timeout_s = GUESS_S if all(parsed[each].is_direct for each in requests) else self.warm_up_s
        await self.bench.wait(
            lambda: all(_is_decided(list_samples(name)) for name in traffic.services), timeout_s, "for the routes"
        )
        await traffic.stop()
        further = []
        for name, request in name_requests(requests).items():
            candidate, samples = parsed[request], list_samples(name)
            following = self._follow(candidate, samples)
            further += [following] if following else []
            if not samples:
                self.rejected[request] = Rejected(candidate, f"{request} ({skipped.get(name, 'not sent')})", None)
            elif not samples[-1].has_failed:
                self.chosen[request] = candidate
            elif not following:
                self.rejected[request] = Rejected(candidate, f"{request} ({samples[-1].error})", samples[-1].outcome)
        return further

    def _parse(self, candidate: Candidate) -> Traffic:
        has_host = any(each.lower().startswith("host:") for each in self.headers)
        host = [f"Host: {candidate.host}"] if candidate.host and not has_host else []
        return parse_requests([candidate.target], [*self.headers, *host])[0]

    def _follow(self, candidate: Candidate, samples: Sequence[Request]) -> Candidate | None:
        locations = {each.location for each in samples[-MIN_SAME_REDIRECTS:]}
        if len(locations) != 1:
            return None
        services = self.bench.observer.services.list()
        return follow_redirect(candidate, locations.pop(), self.groups, services, self.entries)


def _is_decided(samples: Sequence[Request]) -> bool:
    if not samples or samples[-1].outcome not in _FINAL:
        return False
    recent = [each for each in samples[-MIN_SAME_REDIRECTS:] if is_redirect(each.status)]
    return not is_redirect(samples[-1].status) or len(recent) == MIN_SAME_REDIRECTS

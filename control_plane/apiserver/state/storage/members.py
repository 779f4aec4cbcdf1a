"""Keeps the etcd client's endpoints in sync with etcd's membership while the API server runs.

The flags name the members at startup, but members are added and removed later (`argosy store`, `etcdctl member`).
Like etcd's own clients, this module calls MemberList: periodically, when a call or watch fails, and when the members'
health is requested.

The list is only a hint, because members advertise their own client URLs, which are often `localhost` or on another
network. So an address is used only after it has proved to lead to the same etcd cluster, and an unlisted one, such as
a load balancer's, is dropped only when it no longer does.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Sequence
from typing import Final
from urllib.parse import urlsplit

from argosy import logs
from argosy.control_plane.apiserver.state.storage.endpoints import Endpoint, Endpoints, address_of
from argosy.control_plane.apiserver.state.storage.endpoints_file import EndpointsFile, StoredEndpoints
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import RpcError

INTERVAL_S: Final = 30.0
PAUSE_S: Final = 1.0
"""The minimum interval between syncs, which applies while calls keep failing."""
ANSWER_S: Final = 2.0
REFRESH_S: Final = 3.0
PROOF_S: Final = 10
"""The TTL of the lease that is used to verify that an address leads to the same etcd cluster."""
PROVE_AGAIN_S: Final = 600.0
"""The maximum backoff between attempts to verify addresses that did not work."""
MAX_ENDPOINTS: Final = 32
log = logs.get("apiserver.state.storage.members")


class Members:
    """Syncs a client's endpoints with etcd's member list while `run` runs."""

    def __init__(self, endpoints: Endpoints, file: EndpointsFile | None = None, *, follows: bool = True) -> None:
        """Set up syncing. `file` saves the endpoints for the next start. If not `follows`, they never change."""
        self._follows = follows
        self._endpoints = endpoints
        self._file = file
        self._flags = tuple(endpoint.address for endpoint in endpoints.all)
        found = file.read(self._flags) if file is not None else None
        self._is_written = found is not None
        self._learned = found or StoredEndpoints()
        self._listed: frozenset[str] = frozenset()
        self._departed: frozenset[str] = frozenset()
        """Addresses from the flags or the file that were once listed as members and no longer are."""
        self._prove_at_s = 0.0
        self._pause_s = INTERVAL_S
        self._one = asyncio.Lock()
        self._rounds = 0

    async def run(self) -> None:
        """Sync periodically, and after every endpoint failure, until cancelled."""
        troubled = self._endpoints.troubled
        while True:
            troubled.clear()
            await self._learn()
            await asyncio.sleep(PAUSE_S)
            try:
                async with asyncio.timeout(INTERVAL_S - PAUSE_S):
                    await troubled.wait()
            except TimeoutError:
                continue

    async def refresh(self) -> None:
        """Sync now, retrying unverified addresses, for at most `REFRESH_S`. Concurrent callers share a round."""
        self._prove_at_s = 0.0
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(REFRESH_S):
                await self._learn()

    async def _learn(self) -> None:
        before = self._rounds
        async with self._one:
            if self._follows and self._rounds == before:
                self._rounds += 1
                if found := await self._ask():
                    await self._follow(*found)

    async def _follow(self, answering: Endpoint, answer: pb.MemberListResponse) -> None:
        listed, before = frozenset(_addresses(answer.members)), self._listed
        used = {endpoint.address: endpoint for endpoint in self._endpoints.all}
        if listed:
            self._departed = (self._departed | (before & {*self._flags, *self._learned.members})) - listed
            self._listed = listed
        now = asyncio.get_running_loop().time()
        is_due = listed != before or now >= self._prove_at_s
        if answering.address not in used or (listed and listed != used.keys() and is_due):
            await self._exchange(answering, listed, used)
            self._pause_s = INTERVAL_S if listed != before else min(2 * self._pause_s, PROVE_AGAIN_S)
            self._prove_at_s = now + self._pause_s
        self._keep(answer.header.cluster_id)

    async def _ask(self) -> tuple[Endpoint, pb.MemberListResponse] | None:
        """Return a linearizable member list with the endpoint that served it, or None if no endpoint can.

        Tries the current endpoint, then the others, and then previously known addresses.
        """
        current = self._endpoints.current
        others = [endpoint for endpoint in self._endpoints.all if endpoint is not current]
        for group in ([current], others):
            for endpoint, answer in await _lists(group):
                return endpoint, answer
        used = {endpoint.address for endpoint in self._endpoints.all}
        former = [self._endpoints.dial(address) for address in self._former() if address not in used]
        found = [
            (endpoint, answer)
            for endpoint, answer in await _lists(former)
            if self._learned.cluster_id in (0, answer.header.cluster_id)
        ]
        await _close(endpoint for endpoint in former if endpoint not in [one for one, _ in found[:1]])
        return found[0] if found else None

    def _former(self) -> list[str]:
        """Return the saved and configured addresses, except those of members that have left."""
        return [one for one in dict.fromkeys((*self._learned.members, *self._flags)) if one not in self._departed]

    async def _exchange(self, answering: Endpoint, listed: frozenset[str], used: dict[str, Endpoint]) -> None:
        """Switch to all addresses that lead to the cluster of `answering`. Keep listed ones in use even if down."""
        known = {**used, answering.address: answering}
        wanted = list(dict.fromkeys((*known, *sorted(listed), *self._former())))[:MAX_ENDPOINTS]
        candidates = [known.get(address) or self._endpoints.dial(address) for address in wanted]
        try:
            same = await _of_same_store(answering, candidates)
            chosen = [one for one in candidates if one in same or (one.address in used and one.address in listed)]
            if answering in same and chosen != list(self._endpoints.all):
                log.info("etcd endpoints changed", endpoints=",".join(one.address for one in chosen))
                self._endpoints.use(chosen, answering)
        finally:
            await _close(one for one in candidates if one not in self._endpoints.all)

    def _keep(self, cluster_id: int) -> None:
        learned = StoredEndpoints(tuple(endpoint.address for endpoint in self._endpoints.all), cluster_id)
        if learned == self._learned:
            return
        self._learned = learned
        if self._file is not None and (self._is_written or learned.members != self._flags):
            self._is_written = True
            self._file.write(self._flags, learned)


def _addresses(members: Iterable[pb.Member]) -> list[str]:
    """Return the members' client addresses, skipping unstarted (nameless) members and learners, which serve none."""
    urls = [url for member in members if member.name and not member.isLearner for url in member.clientURLs]
    return [address_of(url) for url in urls if _is_dialled(url)]


def _is_dialled(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port is not None
    except ValueError:
        return False


async def _lists(endpoints: Sequence[Endpoint]) -> list[tuple[Endpoint, pb.MemberListResponse]]:
    """Call MemberList on all endpoints concurrently, and return the successful responses."""
    request = pb.MemberListRequest(linearizable=True).SerializeToString()

    async def ask(endpoint: Endpoint) -> tuple[Endpoint, pb.MemberListResponse] | None:
        try:
            answer = await endpoint.channel.unary("/etcdserverpb.Cluster/MemberList", request, timeout_s=ANSWER_S)
        except RpcError:
            return None
        return endpoint, pb.MemberListResponse.FromString(answer)

    return [answer for answer in await asyncio.gather(*map(ask, endpoints)) if answer is not None]


async def _of_same_store(answering: Endpoint, candidates: Sequence[Endpoint]) -> list[Endpoint]:
    """Return the candidates in the same etcd cluster as `answering`, which are those that know a newly granted lease.

    Cluster IDs are no proof, because all etcd clusters started with default flags have the same one.
    """
    grant = pb.LeaseGrantRequest(TTL=PROOF_S).SerializeToString()
    try:
        answer = await answering.channel.unary("/etcdserverpb.Lease/LeaseGrant", grant, timeout_s=ANSWER_S)
    except RpcError:
        return []
    question = pb.LeaseTimeToLiveRequest(ID=pb.LeaseGrantResponse.FromString(answer).ID).SerializeToString()

    async def knows(endpoint: Endpoint) -> bool:
        try:
            told = await endpoint.channel.unary("/etcdserverpb.Lease/LeaseTimeToLive", question, timeout_s=ANSWER_S)
        except RpcError:
            return False
        return pb.LeaseTimeToLiveResponse.FromString(told).grantedTTL > 0

    known = await asyncio.gather(*map(knows, candidates))
    return [endpoint for endpoint, is_known in zip(candidates, known, strict=True) if is_known]


async def _close(endpoints: Iterable[Endpoint]) -> None:
    for endpoint in endpoints:
        await endpoint.channel.close()

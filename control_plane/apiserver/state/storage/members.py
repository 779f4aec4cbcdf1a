"""Who the store's members are, learned from the store while the API server runs.

Flags say who was there when a server started; members come and go (`argosy store`, `etcdctl member`). The store is
asked (MemberList, as etcd's clients do) now and then, when a call or a watch fails, and when somebody asks for the
members' health. What it lists is no more than a hint, for members say themselves where clients find them: often
`localhost`, or an address of another network. So an address is used once it has shown to lead to the same store, and
one that is not listed, such as a load balancer's, is left only when it no longer does.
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
"""At least, where calls keep failing."""
ANSWER_S: Final = 2.0
REFRESH_S: Final = 3.0
PROOF_S: Final = 10
"""How long the lease lives by which a store is known."""
PROVE_AGAIN_S: Final = 600.0
"""Addresses that lead nowhere are tried ever more seldom, up to that."""
MAX_ENDPOINTS: Final = 32
log = logs.get("apiserver.state.storage.members")


class Members:
    """`run` keeps the endpoints of a client those of the store."""

    def __init__(self, endpoints: Endpoints, file: EndpointsFile | None = None, *, follows: bool = True) -> None:
        """`file` is where they are kept for the next start. Unless it `follows`, they stay those of the flags."""
        self._follows = follows
        self._endpoints = endpoints
        self._file = file
        self._flags = tuple(endpoint.address for endpoint in endpoints.all)
        found = file.read(self._flags) if file is not None else None
        self._is_written = found is not None
        self._learned = found or StoredEndpoints()
        self._listed: frozenset[str] = frozenset()
        self._departed: frozenset[str] = frozenset()
        """Of the flags' addresses and the file's, those that were members' and are so no more."""
        self._prove_at_s = 0.0
        self._pause_s = INTERVAL_S
        self._one = asyncio.Lock()
        self._rounds = 0

    async def run(self) -> None:
        """For ever; ends by cancellation."""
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
        """Ask now, and try what led nowhere, for a moment at most. Who comes meanwhile shares the next round."""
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
        """By one that has a majority behind it: who is called now, any other, or one known from before."""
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
        """Addresses that were used once, or were to be."""
        return [one for one in dict.fromkeys((*self._learned.members, *self._flags)) if one not in self._departed]

    async def _exchange(self, answering: Endpoint, listed: frozenset[str], used: dict[str, Endpoint]) -> None:
        """Use all that lead to the store of `answering`, and members that are used already, though they be down."""
        known = {**used, answering.address: answering}
        wanted = list(dict.fromkeys((*known, *sorted(listed), *self._former())))[:MAX_ENDPOINTS]
        candidates = [known.get(address) or self._endpoints.dial(address) for address in wanted]
        try:
            same = await _of_same_store(answering, candidates)
            chosen = [one for one in candidates if one in same or (one.address in used and one.address in listed)]
            if answering in same and chosen != list(self._endpoints.all):
                log.info("the store's members", endpoints=",".join(one.address for one in chosen))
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
    """Where clients find them. One without a name has not started, and a learner takes no calls."""
    urls = [url for member in members if member.name and not member.isLearner for url in member.clientURLs]
    return [address_of(url) for url in urls if _is_dialled(url)]


def _is_dialled(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port is not None
    except ValueError:
        return False


async def _lists(endpoints: Sequence[Endpoint]) -> list[tuple[Endpoint, pb.MemberListResponse]]:
    """The answers of those that answer."""
    request = pb.MemberListRequest(linearizable=True).SerializeToString()

    async def ask(endpoint: Endpoint) -> tuple[Endpoint, pb.MemberListResponse] | None:
        try:
            answer = await endpoint.channel.unary("/etcdserverpb.Cluster/MemberList", request, timeout_s=ANSWER_S)
        except RpcError:
            return None
        return endpoint, pb.MemberListResponse.FromString(answer)

    return [answer for answer in await asyncio.gather(*map(ask, endpoints)) if answer is not None]


async def _of_same_store(answering: Endpoint, candidates: Sequence[Endpoint]) -> list[Endpoint]:
    """Those that know a lease that was granted just now: a cluster's id tells little, for etcds that were started
    without flags all have the same."""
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

"""Servers with three replicas, built on a small Raft. Each mistake names a system in which Jepsen found it."""

from __future__ import annotations

import asyncio
import bisect

from tests.small_servers.base import Message, Refusal, Server

HEARTBEAT_S = 0.5
CALL_TIMEOUT_S = 1.0
ELECTION_S = 2.0


class Raft(Server):
    """Is correct. Every pod serves reads from what it knows to be committed, which may be out of date."""

    replicas = 3
    majority = 2
    can_delete = True

    async def start(self) -> None:
        self.peers = [name for name in self.machine.members if name != self.machine.name]
        self.term, self.committed, self.leader = max(self.machine.load("term"), default=0), 0, ""
        self.log: list[list] = []
        """The term, key and value of each entry. A deletion has the negative value."""
        for index, entry in self.machine.load("log"):
            self.log[index:] = [entry]
        self.wait_for_leader()
        self.machine.spawn(self.run())

    @property
    def leads(self) -> bool:
        return self.leader == self.machine.name

    def wait_for_leader(self) -> None:
        self.election_s = self.machine.monotonic() + ELECTION_S * (1 + self.machine.random.random())

    def see_term(self, term: int) -> None:
        if term > self.term:
            self.machine.append("term", term)
            self.term, self.leader = term, ""

    def put(self, index: int, entries: list[list]) -> None:
        """Replace the log from an index on."""
        self.machine.append("log", *enumerate(entries, index))
        self.log[index:] = entries

    def term_before(self, index: int) -> int:
        return self.log[index - 1][0] if index else 0

    async def run(self) -> None:
        while True:
            await self.machine.sleep(HEARTBEAT_S)
            if self.leads:
                self.machine.spawn(self.replicate())
            elif self.machine.monotonic() > self.election_s:
                await self.campaign()

    async def reach_quorum(self, calls: list, needed: int) -> bool:
        """Return whether enough calls, and this pod itself, succeed within the current term."""
        term, count = self.term, 1
        pending = {self.machine.spawn(each) for each in calls}
        while pending and count < needed:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            count += sum(each.result() for each in done)
        return count >= needed and self.term == term

    async def campaign(self) -> None:
        # Each term belongs to one candidate, so a vote needs no record of its own.
        own = self.machine.members.index(self.machine.name)
        self.see_term((self.term // self.replicas + 1) * self.replicas + own)
        self.wait_for_leader()
        if await self.reach_quorum([self.request_vote(peer, self.term) for peer in self.peers], self.majority):
            self.take_over()

    def take_over(self) -> None:
        self.leader, self.sent = self.machine.name, dict.fromkeys(self.peers, len(self.log))
        self.put(len(self.log), [[self.term, "", 0]])

    async def request_vote(self, peer: str, term: int) -> bool:
        request = {"op": "vote", "term": term, "last": [self.term_before(len(self.log)), len(self.log)]}
        try:
            response = await self.machine.call(peer, request, CALL_TIMEOUT_S)
        except OSError:
            return False
        self.see_term(response["term"])
        return response["granted"]

    async def on_vote(self, term: int, last: list[int]) -> Message:
        self.see_term(term)
        if granted := term == self.term and last >= [self.term_before(len(self.log)), len(self.log)]:
            self.wait_for_leader()
        return {"term": self.term, "granted": granted}

    def count_needed(self) -> int:
        """Return how many pods must have an entry for it to be committed."""
        return self.majority

    async def replicate(self) -> bool:
        """Commit the whole log, and return whether that worked, which also proves that this pod still led."""
        length, calls = len(self.log), [self.send_entries(peer, self.term) for peer in self.peers]
        if is_done := await self.reach_quorum(calls, self.count_needed()) and self.leads:
            self.committed = max(self.committed, length)
        return is_done

    async def send_entries(self, peer: str, term: int) -> bool:
        while self.leads and self.term == term:
            start, end = self.sent[peer], len(self.log)
            request = {
                "op": "append",
                "term": term,
                "leader": self.leader,
                "start": start,
                "entries": self.log[start:],
            }
            request |= {"previous": self.term_before(start), "committed": self.committed}
            try:
                response = await self.machine.call(peer, request, CALL_TIMEOUT_S)
            except OSError:
                return self.handle_silence(peer, end)
            self.see_term(response["term"])
            if self.leads and self.term == term:
                self.sent[peer] = max(self.sent[peer], end) if response["matches"] else 0
            if response["matches"]:
                return self.handle_success(peer)
        return False

    def handle_silence(self, peer: str, end: int) -> bool:
        return False

    def handle_success(self, peer: str) -> bool:
        return True

    def matches(self, start: int, previous: int) -> bool:
        return start <= len(self.log) and self.term_before(start) == previous

    async def on_append(
        self, term: int, leader: str, start: int, entries: list[list], previous: int, committed: int
    ) -> Message:
        self.see_term(term)
        if term < self.term:
            return {"term": self.term, "matches": False}
        self.leader = leader
        self.wait_for_leader()
        if matches := self.matches(start, previous):
            for index, entry in enumerate(entries, start):
                if index == len(self.log) or self.log[index] != entry:
                    self.put(index, entries[index - start :])
                    break
            self.committed = max(self.committed, min(committed, start + len(entries)))
        return {"term": self.term, "matches": matches}

    async def commit(self) -> None:
        if not await self.replicate():
            raise TimeoutError("no majority has responded")

    async def on_write(self, key: str, value: int) -> None:
        if not self.leads:
            raise Refusal("this pod is not the leader")
        self.put(len(self.log), [[self.term, key, value]])
        await self.commit()

    async def on_delete(self, key: str, value: int) -> None:
        await self.on_write(key, -value)

    def count_visible(self) -> int:
        return self.committed

    async def on_read(self, key: str) -> Message:
        values = [value for _, each, value in self.log[: self.count_visible()] if each == key]
        deleted = {-value for value in values}
        return {"values": [value for value in values if value > 0 and value not in deleted]}


class Lagging(Raft):
    """Is correct, but its followers show each write 15 s late."""

    async def start(self) -> None:
        await super().start()
        self.history = [(0.0, 0)]

    async def on_append(self, **request) -> Message:
        response = await super().on_append(**request)
        self.history.append((self.machine.monotonic() + 15, self.committed))
        return response

    def count_visible(self) -> int:
        late = self.history[bisect.bisect(self.history, (self.machine.monotonic(), 0)) - 1][1]
        return self.committed if self.leads else late


class LinearizableRaft(Raft):
    """Is correct. Reads go to the leader, which first confirms that it still leads."""

    is_linearizable = True

    async def confirm(self) -> None:
        await self.commit()

    async def on_read(self, key: str, is_forwarded: bool = False) -> Message:
        if self.leads:
            await self.confirm()
            return await super().on_read(key)
        if is_forwarded or not self.leader:
            raise Refusal("there is no leader")
        return await self.machine.call(self.leader, {"op": "read", "key": key, "is_forwarded": True}, CALL_TIMEOUT_S)


class AsynchronousReplication(Raft):
    """Acknowledges a write before any follower has it (Redis with Sentinel)."""

    def count_needed(self) -> int:
        return 1


class NetworkErrorCounts(Raft):
    """Counts a follower that it cannot reach as having the write (MongoDB 2.4)."""

    def handle_silence(self, peer: str, end: int) -> bool:
        return True


class SplitBrain(Raft):
    """Needs no majority, so both sides of a partition elect a leader and take writes (Elasticsearch, Hazelcast)."""

    majority = 1


class ShrinksToLeader(Raft):
    """Waits only for the followers that responded lately, even if that is none (Kafka 0.8)."""

    def take_over(self) -> None:
        super().take_over()
        self.heard_s = dict.fromkeys(self.peers, self.machine.monotonic())

    def handle_success(self, peer: str) -> bool:
        self.heard_s[peer] = self.machine.monotonic()
        return True

    def count_needed(self) -> int:
        return self.majority if max(self.heard_s.values()) > self.machine.monotonic() - 10 else 1


class EmptyAfterFailover(Raft):
    """Starts with an empty state whenever it becomes the leader (Redis-Raft)."""

    def take_over(self) -> None:
        self.log, self.committed = [], 0
        super().take_over()


class StaysDiverged(Raft):
    """Skips the entries that a follower has missed, which then lacks them for good (NATS 2.12.1)."""

    def handle_silence(self, peer: str, end: int) -> bool:
        self.sent[peer] = max(self.sent[peer], min(end, len(self.log)))
        return False

    def matches(self, start: int, previous: int) -> bool:
        self.put(len(self.log), [[previous, "", 0]] * (start - len(self.log)))
        return True


class StaleReads(LinearizableRaft):
    """Serves reads for as long as it believes that it leads (etcd 0.4, Consul)."""

    async def confirm(self) -> None:
        pass


class DirtyReads(LinearizableRaft):
    """Reads under a valid lease, but also returns writes that are not committed yet (VoltDB 6.3, MongoDB 2.6)."""

    lease_s = 0.0

    async def replicate(self) -> bool:
        begun_s = self.machine.monotonic()
        if is_done := await super().replicate():
            self.lease_s = max(self.lease_s, begun_s + ELECTION_S)
        return is_done

    async def confirm(self) -> None:
        if self.machine.monotonic() > self.lease_s:
            await super().confirm()

    def count_visible(self) -> int:
        return len(self.log)

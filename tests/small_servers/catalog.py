"""Lists the small servers, and says what `argosy chaos test` must find in each."""

from __future__ import annotations

from tests.small_servers import leaderless, proxies, replicated, single
from tests.small_servers.base import Server, Store

MISTAKES: dict[type[Server], str] = {
    single.LazyFsync: "lost",
    single.BufferedLog: "lost",
    single.LastWriteWins: "lost",
    single.EmptyReadsAtStart: "stale",
    single.DeletesDataAfterCrash: "lost",
    single.CannotRestart: "unrecovered",
    single.LostUpdate: "lost",
    single.LossyShardMove: "lost",
    single.UnsyncedSnapshot: "lost",
    single.ReplaysTwice: "doubled",
    single.StuckAfterPause: "unrecovered",
    single.ErrorLooksLikeSuccess: "lost",
    proxies.RetriesWithoutIds: "doubled",
    proxies.TimeoutLooksDefinite: "appeared",
    proxies.MismatchedResponses: "lost misplaced behind unrecovered",
    proxies.UnfencedLease: "lost",
    proxies.UnreplicatedShards: "downtime",
    leaderless.RepairsOnlyAtStart: "lost",
    leaderless.ForgetsTombstones: "resurrected",
    leaderless.StrandsData: "lost",
    replicated.AsynchronousReplication: "lost",
    replicated.NetworkErrorCounts: "lost",
    replicated.SplitBrain: "lost",
    replicated.ShrinksToLeader: "lost",
    replicated.EmptyAfterFailover: "lost",
    replicated.StaysDiverged: "lost",
    replicated.StaleReads: "stale",
    replicated.DirtyReads: "stale",
}
"""The servers that make one mistake, each with the kinds of anomaly of which it must cause one."""
RACES: dict[type[Server], int] = {proxies.UnfencedLease: 5}
"""The mistakes that do harm only if a fault hits at the right instant, each with how many seeds may be needed.

A round pauses the leader once. If that interrupts a request, its timeout makes `UnfencedLease` give up the lease.
"""
AWKWARD: tuple[type[Server], ...] = (
    single.SlowToRecover,
    replicated.Lagging,
    proxies.Sharded,
    proxies.BehindProxy,
    single.AnswersAfterTimeout,
    single.NewAddress,
    proxies.ShardsRestartInTurn,
    leaderless.SlowToRepair,
    leaderless.Shrinkable,
)
BASES: tuple[type[Server], ...] = (Store, replicated.Raft, replicated.LinearizableRaft, leaderless.Mirrored)
"""These must pass too, or the mistakes that build on them could fail for another reason."""
SERVERS = {each.__name__: each for each in (*MISTAKES, *AWKWARD, *BASES)}

"""pysyncobj's stock resend behavior, for testing duplicate entries, which Argosy sends only after a lost link."""

from argosy.etcd.consensus.syncobj import RaftEngine, RaftNode

_acknowledge = RaftEngine.acknowledge


def acknowledge_and_resend(engine: RaftEngine, follower: RaftNode, index: int) -> None:
    """Acknowledge like `RaftEngine.acknowledge`, but also resend every in-flight entry after `index`."""
    if (engine.match_index(follower) or 0) < index:
        engine._SyncObj__raftNextIndex[follower] = index + 1
    _acknowledge(engine, follower, index)

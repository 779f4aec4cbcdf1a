"""pysyncobj's stock resend behavior, for testing duplicate entries, which Argosy sends only after a lost link."""

from argosy.etcd.consensus.syncobj import Engine, RaftNode

_acknowledge = Engine.acknowledge


def acknowledge_and_resend(engine: Engine, follower: RaftNode, index: int) -> None:
    """Acknowledge like `Engine.acknowledge`, but also resend every in-flight entry after `index`."""
    if (engine.match_index(follower) or 0) < index:
        engine._SyncObj__raftNextIndex[follower] = index + 1
    _acknowledge(engine, follower, index)

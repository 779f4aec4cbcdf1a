"""A leader as pysyncobj has it, for tests of what entries do that come twice: ours do only after a lost link."""

from argosy.etcd.consensus.syncobj import Engine, RaftNode

_acknowledge = Engine.acknowledge


def acknowledge_and_resend(engine: Engine, follower: RaftNode, index: int) -> None:
    """In place of `Engine.acknowledge`: all that is on its way behind `index` is sent again."""
    if (engine.match_index(follower) or 0) < index:
        engine._SyncObj__raftNextIndex[follower] = index + 1
    _acknowledge(engine, follower, index)

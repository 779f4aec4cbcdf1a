"""Tests that compare the state machine with a simple model that stores every revision in full."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._base.pb import etcd_pb2 as pb
from argosy._faults.simulation.core.disk import SimDisk
from argosy.etcd.errors import EtcdError
from argosy.etcd.snapshot_file.contents import SnapshotFileContents
from argosy.etcd.state.machine import CommandKind, StateMachine
from argosy.etcd.storage.snapshot import SnapshotHeader, read_snapshot, write_snapshot
from tests.unit.etcd.data_hash import hash_data
from tests.unit.etcd.history_size import assert_history_size
from tests.unit.etcd.snapshot_files import save
from tests.unit.etcd.users import ENABLE_AUTH_COMMANDS

KEYS = [b"a", b"a1", b"b", b"b\0", b"c", b"d"]
keys = st.sampled_from(KEYS)
put = st.tuples(st.just("put"), keys, st.binary(max_size=3))
delete = st.tuples(st.just("delete"), keys, st.sampled_from([b"", b"\0", b"b", b"c", b"zz"]))
txn = st.tuples(st.just("txn"), st.lists(put, max_size=3), st.lists(delete, max_size=2))
compact = st.tuples(st.just("compact"), st.integers(0, 8), st.sampled_from([0, 1, 2, 3, 10**6]))
snapshot = st.tuples(st.just("snapshot"), st.none(), st.none())
file = st.tuples(st.just("file"), st.none(), st.none())
operations = st.one_of(put, delete, txn, compact, snapshot, file)


class Model:
    """A simple, inefficient model of etcd's key-value semantics."""

    def __init__(self) -> None:
        self.states: list[dict[bytes, tuple[bytes, int, int, int]]] = [{}, {}]
        self.compacted = 0

    @property
    def revision(self) -> int:
        return len(self.states) - 1

    def write(self, operations: list[tuple[str, bytes, bytes]]) -> None:
        state = dict(self.states[-1])
        revision = self.revision + 1
        changed = False
        for kind, key, argument in operations:
            if kind == "put":
                _, create, _, version = state.get(key, (b"", revision, 0, 0))
                state[key] = (argument, create, revision, version + 1)
                changed = True
            else:
                for found in self.keys_in_range(state, key, argument):
                    del state[found]
                    changed = True
        if changed:
            self.states.append(state)

    @staticmethod
    def keys_in_range(state: dict[bytes, tuple[bytes, int, int, int]], key: bytes, end: bytes) -> list[bytes]:
        if not end:
            return [key] if key in state else []
        return sorted(one for one in state if key <= one and (end == b"\0" or one < end))


def run_txn(machine: StateMachine, operations: list[tuple[str, bytes, bytes]]) -> bool:
    request = pb.TxnRequest()
    for kind, key, argument in operations:
        if kind == "put":
            request.success.add().request_put.CopyFrom(pb.PutRequest(key=key, value=argument))
        else:
            request.success.add().request_delete_range.CopyFrom(pb.DeleteRangeRequest(key=key, range_end=argument))
    try:
        machine.apply(CommandKind.TXN, request.SerializeToString())
    except EtcdError as error:
        assert error.message == "etcdserver: duplicate key given in txn request"
        return False
    return True


def compare(machine: StateMachine, model: Model) -> None:
    assert machine.history.revision == model.revision
    for revision in range(max(1, model.compacted), model.revision + 1):
        for start, end in ((b"\0", b"\0"), (b"a1", b"c"), (b"b", b"")):
            request = pb.RangeRequest(key=start, range_end=end, revision=revision)
            answer = pb.RangeResponse.FromString(machine.range(request))
            state = model.states[revision]
            expected = [(key, *state[key]) for key in Model.keys_in_range(state, start, end)]
            got = [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version) for kv in answer.kvs]
            assert got == expected and answer.count == len(expected)
            counted = pb.RangeRequest(key=start, range_end=end, revision=revision, count_only=True)
            assert pb.RangeResponse.FromString(machine.range(counted)).count == len(expected)


def save_and_open(disk: SimDisk, machine: StateMachine) -> SnapshotFileContents:
    save(disk, "/f", machine)
    contents = SnapshotFileContents(disk.open("/f"), "/f")
    assert (contents.revision, contents.compacted_revision) == (
        machine.history.revision,
        machine.history.compacted_revision,
    )
    return contents


def round_trip_snapshot(machine: StateMachine, *, as_file: bool = False) -> StateMachine:
    """Round-trip a machine through a snapshot and assert equality. `as_file` also uses etcdctl's file format."""
    disk = SimDisk()
    history = machine.history
    head = SnapshotHeader(1, 1, (b"", 2, 1), (b"", 1, 1), history.revision, history.compacted_revision, [], [], [])
    write_snapshot(disk, "/s", head, save_and_open(disk, machine) if as_file else history.capture())
    again = StateMachine()
    read_snapshot(disk, "/s", 1, history.changes.recent_bytes).restore(again)
    assert hash_data(again) == hash_data(machine)
    return again


@given(
    st.lists(st.one_of(put, delete, txn, compact, snapshot, file), max_size=25), st.sampled_from([0, 1500, 1 << 20])
)
def test_state_machine_matches_the_reference_model(operations: list[tuple], recent_bytes: int) -> None:  # type: ignore[type-arg]
    machine, model = StateMachine(recent_bytes=recent_bytes), Model()
    for operation in operations:
        kind = operation[0]
        if kind == "txn":
            both = [*operation[1], *operation[2]]
            if run_txn(machine, both):
                model.write(both)
        elif kind == "compact":
            revision = model.revision - operation[1]
            request = pb.CompactionRequest(revision=revision).SerializeToString()
            if revision > model.compacted or revision == model.compacted == 0:
                machine.apply(CommandKind.COMPACT, request)
                model.compacted = revision
                machine.history.drop_compacted(operation[2])
            else:
                with pytest.raises(EtcdError):
                    machine.apply(CommandKind.COMPACT, request)
        elif kind == "snapshot":
            machine = round_trip_snapshot(machine)
        elif kind == "file":
            machine = round_trip_snapshot(machine, as_file=True)
        elif kind == "put":
            machine.apply(CommandKind.PUT, pb.PutRequest(key=operation[1], value=operation[2]).SerializeToString())
            model.write([operation])
        else:
            request = pb.DeleteRangeRequest(key=operation[1], range_end=operation[2]).SerializeToString()
            machine.apply(CommandKind.DELETE_RANGE, request)
            model.write([operation])
    compare(machine, model)
    while machine.history.drop_compacted(1):
        compare(machine, model)
    compare(machine, model)
    assert_history_size(machine)


def test_a_first_compaction_may_begin_at_0() -> None:
    """etcd accepts this, and some clients compact at their last remembered revision, which starts at 0."""
    machine = StateMachine()
    request = pb.CompactionRequest(revision=0).SerializeToString()
    machine.apply(CommandKind.COMPACT, request)
    machine.apply(CommandKind.PUT, pb.PutRequest(key=b"a").SerializeToString())
    machine.apply(CommandKind.COMPACT, pb.CompactionRequest(revision=1).SerializeToString())
    with pytest.raises(EtcdError, match="etcdserver: mvcc: required revision has been compacted"):
        machine.apply(CommandKind.COMPACT, request)


def test_commands_that_are_garbage_change_nothing() -> None:
    machine = StateMachine()
    before = hash_data(machine)
    for kind in (*CommandKind, 99):
        try:
            machine.apply(kind, b"\xff\xfe\xfd")
        except EtcdError:
            continue
        raise AssertionError(kind)
    assert hash_data(machine) == before


def test_in_flight_anonymous_write_is_rejected_once_auth_is_enabled() -> None:
    machine = StateMachine()
    for kind, request in ENABLE_AUTH_COMMANDS:
        machine.apply(kind, request.SerializeToString())
    for kind in (
        CommandKind.PUT,
        CommandKind.TXN,
        CommandKind.ANY_TXN,
        CommandKind.USER_ADD,
        CommandKind.AUTH_DISABLE,
        CommandKind.COMPACT,
        CommandKind.LEASE_GRANT,
    ):
        with pytest.raises(EtcdError, match="user name is empty"):
            machine.apply(kind, b"")
    assert machine.history.revision == 1

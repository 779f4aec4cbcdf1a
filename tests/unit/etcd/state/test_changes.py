"""Tests for the cost of reading recent changes and the memory that older ones use."""

import base64
import tracemalloc
from collections.abc import Iterator

from argosy._base.host import SeededRng
from argosy._base.pb import etcd_pb2 as pb
from argosy.etcd.state.changes import ChangeLog
from argosy.etcd.state.key_version import KeyVersion
from argosy.etcd.state.machine import CommandKind, StateMachine


class NonIterableList(list[KeyVersion]):
    """A list that fails when iterated, to detect scans from the oldest change."""

    def __iter__(self) -> Iterator[KeyVersion]:
        raise AssertionError("every change is looked at for the newest")


def test_reading_the_newest_changes_does_not_scan_older_ones() -> None:
    changes = ChangeLog()
    for revision in range(2, 12):
        changes.append(KeyVersion.build(b"key", b"", 2, revision, revision - 1, 0))
    changes._recent = NonIterableList(changes._recent)
    assert [item.mod_revision for item in changes.iter_range(changes.end - 2, changes.end)] == [10, 11]
    assert len(list(changes.iter_encoded(changes.end - 3))) == 3


def test_versions_that_were_replaced_take_little_memory() -> None:
    text = "".join(f"{word} " for word in range(500)).encode()
    machine = StateMachine(recent_bytes=64 << 10)
    tracemalloc.start()
    try:
        for number in range(5000):
            request = pb.PutRequest(key=b"k%d" % (number % 10), value=b"%d %s" % (number, text[:1000]))
            machine.apply(CommandKind.PUT, request.SerializeToString())
        taken = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert taken < 1 << 20 < machine.history.size_bytes / 4


def test_incompressible_values_are_not_held_twice_in_memory() -> None:
    """Large Secrets would take twice their size, until the next compaction."""
    machine, rng = StateMachine(recent_bytes=64 << 10), SeededRng(1)
    tracemalloc.start()
    try:
        for number in range(40):
            value = base64.b64encode(rng.token(60_000))
            machine.apply(CommandKind.PUT, pb.PutRequest(key=b"k%d" % number, value=value).SerializeToString())
        held_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held_bytes < 1.2 * machine.history.size_bytes

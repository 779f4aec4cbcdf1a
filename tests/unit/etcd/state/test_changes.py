"""Tests for the cost of reading recent changes and the memory that older ones use."""

import base64
import tracemalloc
from collections.abc import Iterator

from argosy.etcd.state.changes import Changes
from argosy.etcd.state.item import Item
from argosy.etcd.state.machine import Kind, Machine
from argosy.host import SeededRng
from argosy.pb import etcd_pb2 as pb


class Stretch(list[Item]):
    """A list that fails when iterated, to detect scans from the oldest change."""

    def __iter__(self) -> Iterator[Item]:
        raise AssertionError("every change is looked at for the newest")


def test_reading_the_newest_changes_does_not_scan_older_ones() -> None:
    changes = Changes()
    for revision in range(2, 12):
        changes.append(Item.make(b"key", b"", 2, revision, revision - 1, 0))
    changes._recent = Stretch(changes._recent)
    assert [item.mod_revision for item in changes.between(changes.end - 2, changes.end)] == [10, 11]
    assert len(list(changes.encode(changes.end - 3))) == 3


def test_versions_that_were_replaced_take_little_memory() -> None:
    text = "".join(f"{word} " for word in range(500)).encode()
    machine = Machine(recent_bytes=64 << 10)
    tracemalloc.start()
    try:
        for number in range(5000):
            request = pb.PutRequest(key=b"k%d" % (number % 10), value=b"%d %s" % (number, text[:1000]))
            machine.apply(Kind.PUT, request.SerializeToString())
        taken = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert taken < 1 << 20 < machine.history.size_bytes / 4


def test_incompressible_values_are_not_held_twice_in_memory() -> None:
    """Large Secrets would take twice their size, until the next compaction."""
    machine, rng = Machine(recent_bytes=64 << 10), SeededRng(1)
    tracemalloc.start()
    try:
        for number in range(40):
            value = base64.b64encode(rng.token(60_000))
            machine.apply(Kind.PUT, pb.PutRequest(key=b"k%d" % number, value=value).SerializeToString())
        held_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held_bytes < 1.2 * machine.history.size_bytes

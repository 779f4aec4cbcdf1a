"""Helpers that write snapshot files in the format of `etcdctl snapshot save`."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence

from argosy.etcd.snapshot_file.bolt_writer import BoltWriter, Bucket
from argosy.etcd.snapshot_file.buckets import State, buckets
from argosy.etcd.state.machine import Machine
from argosy.host import Disk


def write(disk: Disk, path: str, written: Sequence[Bucket], *, with_digest: bool = True) -> None:
    writer = BoltWriter(written)
    for _ in writer.measure():
        pass
    data = b"".join(writer.pages())
    file = disk.open(path, create=True)
    file.truncate(0)
    file.pwrite(data + (hashlib.sha256(data).digest() if with_digest else b""), 0)
    file.close()


def save(disk: Disk, path: str, machine: Machine) -> None:
    """Write a snapshot file of a whole state machine."""
    leases = [(lease.id, lease.ttl_s) for lease in machine.leases.all()]
    state = State(machine.history.compacted, 7, 3, leases, list(machine.alarms), [], machine.users.save())
    write(disk, path, buckets(state, machine.history.capture().versions))


def write_tables(disk: Disk, path: str, tables: Mapping[bytes, Mapping[bytes, bytes]]) -> None:
    """Write a snapshot file with exactly these buckets, to imitate files that only upstream etcd produces."""
    written = [Bucket(name, lambda pairs=pairs: sorted(pairs.items())) for name, pairs in sorted(tables.items())]  # type: ignore[misc]
    write(disk, path, written)

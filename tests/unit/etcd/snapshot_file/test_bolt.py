"""Tests that bbolt files round-trip and that damaged ones are rejected."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._base.host import File
from argosy._faults.simulation.core.disk import SimDisk
from argosy.etcd.snapshot_file import bolt
from argosy.etcd.snapshot_file.bolt_reader import BoltReader, InvalidBoltFileError
from argosy.etcd.snapshot_file.bolt_writer import BoltWriter, Bucket

keys = st.binary(min_size=1, max_size=40)
values = st.one_of(st.binary(max_size=40), st.integers(0, 20_000).map(lambda size: b"v" * size))
contents = st.dictionaries(keys, st.dictionaries(keys, values, max_size=60), max_size=4)
PAIRS = {b"%05d" % number: b"value" * (number % 50) for number in range(2000)}


def encoded(model: dict[bytes, dict[bytes, bytes]]) -> bytes:
    buckets = [Bucket(name, lambda pairs=pairs: sorted(pairs.items())) for name, pairs in sorted(model.items())]
    writer = BoltWriter(buckets)
    for _ in writer.compute_layout():
        pass
    data = b"".join(writer.iter_pages())
    assert len(data) == writer.size_bytes
    return data


def file_of(data: bytes) -> File:
    file = SimDisk().open("/f", create=True)
    file.pwrite(data, 0)
    return file


def read(data: bytes, names: list[bytes]) -> dict[bytes, dict[bytes, bytes]]:
    reader = BoltReader(file_of(data), len(data))
    found = {name: list(reader.iter_bucket(name)) for name in names}
    assert {name: reader.last_key(name) for name in names} == {
        name: pairs[-1][0] if pairs else None for name, pairs in found.items()
    }
    return {name: dict(pairs) for name, pairs in found.items()}


@given(contents)
def test_bolt_file_round_trips(model: dict[bytes, dict[bytes, bytes]]) -> None:
    assert read(encoded(model), [*model, b"another"]) == {b"another": {}, **model}


def test_multi_level_btree_round_trips() -> None:
    pairs = {b"%0400d" % number: b"%d" % number for number in range(500)}
    assert read(encoded({b"key": pairs}), [b"key"]) == {b"key": pairs}


def test_meta_page_matches_the_bbolt_layout() -> None:
    """The layout is that of bbolt's internal/common. The checksum is FNV's published test vector for `a`."""
    assert encoded({})[:72].hex() == (
        "0000000000000000" "0400" "0000" "00000000" "edda0ced" "02000000" "00100000" "00000000"
        "0300000000000000" "0000000000000000" "0200000000000000" "0400000000000000" "0000000000000000"
    )  # fmt: skip
    assert bolt.checksum(b"a") == bytes.fromhex("af63dc4c8601ec8c")[::-1]


def test_truncated_file_is_rejected_at_any_length() -> None:
    data = encoded({b"key": PAIRS})
    for size in [*range(0, len(data), 3001), len(data) - 1]:
        with pytest.raises(InvalidBoltFileError, match=r"truncated|not a bbolt file"):
            read(data[:size], [b"key"])


@given(st.data())
def test_corrupt_file_is_rejected_or_read_without_crashing(data: st.DataObject) -> None:
    whole = bytearray(encoded({b"key": PAIRS}))
    for _ in range(data.draw(st.integers(1, 4))):
        page = data.draw(st.integers(0, len(whole) // bolt.PAGE_BYTES - 1))
        place = data.draw(st.integers(0, 200))
        whole[page * bolt.PAGE_BYTES + place] = data.draw(st.integers(0, 255))
    try:
        read(bytes(whole), [b"key"])
    except InvalidBoltFileError:
        pass


def test_file_is_readable_with_one_corrupt_meta_page_but_not_two() -> None:
    data = bytearray(encoded({b"key": PAIRS}))
    data[20] ^= 1
    assert read(bytes(data), [b"key"]) == {b"key": PAIRS}
    data[bolt.PAGE_BYTES + 20] ^= 1
    with pytest.raises(InvalidBoltFileError, match="it is not a bbolt file"):
        read(bytes(data), [b"key"])


def test_bucket_changed_between_write_passes_raises() -> None:
    pairs = dict(PAIRS)
    writer = BoltWriter([Bucket(b"key", lambda: sorted(pairs.items()))])
    for _ in writer.compute_layout():
        pass
    for number in range(500):
        del pairs[b"%05d" % number]
    with pytest.raises(ValueError, match="bucket key has changed"):
        list(writer.iter_pages())

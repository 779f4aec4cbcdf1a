"""Tests for the WAL: group commits, truncation, segments, torn writes, corruption and votes."""

import asyncio
from collections.abc import Callable

import pytest

from argosy._base.host import File, SeededRng
from argosy._faults.simulation.core.disk import SimDisk
from argosy.etcd.storage.wal import Wal, WalFailed
from argosy.etcd.storage.wal_format import WalCorrupt, WalOwnerMismatch
from argosy.etcd.storage.writers import ThreadWriter
from tests.support.scene import real_time, scene


def run_inline(work: Callable[[], None], done: Callable[[BaseException | None], None]) -> None:
    try:
        work()
    except OSError as error:
        done(error)
    else:
        done(None)


RECENT_BYTES = 40
"""Room for three entries in memory, so that every test reads older ones from disk."""


def open_wal(disk: SimDisk, owner: int = 7, segment_bytes: int = 4096, retain_bytes: int = 0) -> Wal:
    flags = {"segment_bytes": segment_bytes, "retain_bytes": retain_bytes, "recent_bytes": RECENT_BYTES}
    return Wal(disk, "/w", owner, run_inline, **flags)


def entries(wal: Wal) -> list[tuple[bytes, int, int]]:
    return wal[:]


def fill(wal: Wal, start: int, end: int, term: int = 1) -> None:
    for index in range(start, end):
        wal.add(b"command %d" % index, index, term)
        wal.flush()


def segments(disk: SimDisk) -> list[str]:
    return [name for name in disk.listdir("/w") if name.endswith(".wal")]


def test_flushed_entries_survive_a_power_cut() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 30)
    wal.add(b"never flushed", 30, 1)
    assert (wal.durable_index, wal.last_index) == (29, 30)
    disk.power_cut()
    again = open_wal(disk)
    assert (again.first_index, again.last_index, again.durable_index, again.last_term) == (1, 29, 29, 1)
    assert again[5] == (b"command 6", 6, 1)
    assert again.term_at(29) == 1 and again.term_at(30) is None


def test_truncation_survives_reopening() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 10)
    wal.deleteEntriesFrom(5)
    assert wal.durable_index == 5
    fill(wal, 6, 8, term=2)
    disk.power_cut()
    assert [(index, term) for _, index, term in entries(open_wal(disk))][4:] == [(5, 1), (6, 2), (7, 2)]


def test_older_entries_are_read_from_the_disk() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 200)
    fill_again = [(b"command %d" % index, index, 1) for index in range(1, 200)]
    wal.deleteEntriesFrom(100)
    fill(wal, 101, 150, term=2)
    expected = [*fill_again[:100], *((b"command %d" % index, index, 2) for index in range(101, 150))]
    for one in (wal, open_wal(disk)):
        assert entries(one) == expected
        assert [one[at] for at in (0, 1, 99, 100, -1)] == [expected[at] for at in (0, 1, 99, 100, -1)]
        assert one[98:102] == expected[98:102]
    wal.deleteEntriesTo(50)
    assert wal[0] == expected[50] and wal[1:] == expected[51:]
    for name in segments(disk):
        content = _content(disk, name)
        content[28:] = bytes(len(content) - 28)
    failures: list[BaseException] = []
    wal.on_failure = failures.append
    assert wal[-1] == expected[-1]
    with pytest.raises(WalFailed):
        wal[1]
    assert failures


def test_a_long_log_is_read_in_pieces() -> None:
    wal = Wal(SimDisk(), "/w", 1, run_inline, recent_bytes=0)
    for index in range(1, 8):
        wal.add(bytes(3 << 20), index, 1)
        wal.flush()
    assert [index for _, index, _ in wal[1:]] == [2, 3, 4]
    assert [index for _, index, _ in wal[5:]] == [6, 7]


@pytest.mark.parametrize("first_index", [4, 8])
def test_committed_entries_are_never_truncated(first_index: int) -> None:
    wal = open_wal(SimDisk())
    fill(wal, 1, 10)
    failures: list[BaseException] = []
    wal.on_failure = failures.append
    wal.get_commit_index = lambda: 8
    with pytest.raises(WalFailed):
        wal.deleteEntriesFrom(first_index - wal.first_index)
    assert wal.last_index == 9 and failures


def test_late_fsync_of_truncated_entries_does_not_advance_the_durable_index() -> None:
    pending: list[tuple[Callable[[], None], Callable[[BaseException | None], None]]] = []
    wal = Wal(SimDisk(), "/w", 1, lambda work, done: pending.append((work, done)))
    for index in range(1, 6):
        wal.add(b"x", index, 1)
    wal.flush()
    wal.deleteEntriesFrom(2)
    work, done = pending.pop()
    work()
    done(None)
    assert wal.durable_index == 0, "entry 3 of the group is gone; the next group will say"
    work, done = pending.pop()
    work()
    done(None)
    assert wal.durable_index == 2


def test_segments_are_deleted_once_a_snapshot_covers_them() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 400)
    many = len(segments(disk))
    assert many > 3
    wal.deleteEntriesTo(350)
    assert len(segments(disk)) < many and wal.first_index == 351
    disk.power_cut()
    again = open_wal(disk)
    assert again.first_index <= 351 and again.last_index == 399
    again.trim_before(351)
    assert again[0] == (b"command 351", 351, 1)


def test_the_last_synced_entry_stays_on_disk_while_a_new_segment_is_empty() -> None:
    """A follower's snapshot may cover entries that it has not written yet."""
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 10)
    for index in range(10, 20):
        wal.add(bytes(500), index, 1)
    wal._begin_segment(2, 0)  # as the writer thread does just before it writes them
    wal.deleteEntriesTo(15)
    disk.sync_dir("/w")
    disk.power_cut()
    assert open_wal(disk).last_index == 9


def test_retain_bytes_keeps_entries_before_a_snapshot() -> None:
    wal = open_wal(SimDisk(), retain_bytes=110)
    fill(wal, 1, 50)
    wal.deleteEntriesTo(40)
    assert wal.first_index == 30


def test_a_snapshot_can_replace_the_log() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 20)
    wal.reset([(b"p", 99, 3), (b"q", 100, 3)])
    disk.power_cut()
    assert entries(open_wal(disk)) == [(b"p", 99, 3), (b"q", 100, 3)]


def _content(disk: SimDisk, name: str) -> bytearray:
    return disk._names[f"/w/{name}"].written


@pytest.mark.parametrize("seed", range(60))
def test_any_torn_last_group_is_cut_off(seed: int) -> None:
    """The last group's bytes reach the disk in any pieces; all groups before it survive."""
    rng = SeededRng(seed)
    disk = SimDisk()
    wal = open_wal(disk, segment_bytes=64 << 10)
    fill(wal, 1, 10)
    name = segments(disk)[-1]
    before = bytes(_content(disk, name))
    for index in range(10, 14):
        wal.add(rng.token(300), index, 1)
    wal.flush()
    content = _content(disk, name)
    for start in range(0, len(content), 128):
        if rng.random() < 0.5:
            content[start : start + 128] = before[start : start + 128]
    torn = open_wal(disk, segment_bytes=64 << 10)
    assert 9 <= torn.last_index <= 13
    last = torn.last_index
    fill(torn, last + 1, last + 5, term=2)
    again = entries(open_wal(disk, segment_bytes=64 << 10))
    assert again[-4:] == [(b"command %d" % index, index, 2) for index in range(last + 1, last + 5)]


@pytest.mark.parametrize("seed", range(60))
def test_a_flipped_bit_is_never_served(seed: int) -> None:
    """A flipped bit is rejected as corruption, truncated with the last group, or harmless in the padding."""
    rng = SeededRng(seed)
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 60)
    good = entries(wal)
    name = rng.choice(segments(disk))
    content = _content(disk, name)
    at = rng.randrange(len(content.rstrip(b"\0")))
    content[at] ^= 1 << rng.randrange(8)
    try:
        found = entries(open_wal(disk))
    except WalCorrupt:
        return
    assert found == good[: len(found)] and len(found) >= 58


def test_missing_segment_and_wrong_owner_are_rejected() -> None:
    disk = SimDisk()
    fill(open_wal(disk), 1, 300)
    with pytest.raises(WalOwnerMismatch, match="a different --name"):
        open_wal(disk, owner=8)
    disk.unlink(f"/w/{segments(disk)[1]}")
    with pytest.raises(WalCorrupt, match="missing"):
        open_wal(disk)


def test_term_and_vote_survive_reopening_and_torn_writes() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    assert (wal.getCurrentTerm(), wal.getVotedForNodeId()) == (0, None)
    for term in range(1, 6):
        wal.setCurrentTerm(term, f"m{term}" if term % 2 else None)
    disk.power_cut()
    again = open_wal(disk)
    assert (again.getCurrentTerm(), again.getVotedForNodeId()) == (5, "m5")
    again.setCurrentTerm(6, None)
    _content(disk, "vote")[0:20] = bytes(20)  # a torn write of the newest slot leaves the one before
    disk.power_cut()
    _content(disk, "vote")[0:20] = bytes([1]) * 20
    torn = open_wal(disk)
    assert torn.getCurrentTerm() == 5
    _content(disk, "vote")[:] = b"\1" * 8192
    with pytest.raises(WalCorrupt):
        open_wal(disk)


def test_a_full_disk_stops_the_log() -> None:
    disk = SimDisk()
    wal = open_wal(disk)
    fill(wal, 1, 5)
    failures: list[BaseException] = []
    wal.on_failure = failures.append
    disk.full = True
    wal.add(b"x", 5, 1)
    wal.flush()
    assert failures and wal.durable_index == 4
    with pytest.raises(WalFailed):
        wal.setCurrentTerm(9, "me")
    disk.full = False
    disk.power_cut()
    assert open_wal(disk).last_index == 4


@scene(real_time)
async def test_background_thread_batches_fsyncs() -> None:
    class Slow(SimDisk):
        syncs = 0

        def open(self, path: str, *, create: bool = False) -> File:
            return super().open(path, create=create)

    loop = asyncio.get_running_loop()
    writer = ThreadWriter(loop.call_soon_threadsafe)
    wal = Wal(Slow(), "/w", 1, writer.submit)
    done = loop.create_future()

    def durable() -> None:
        if wal.durable_index == 1000 and not done.done():
            done.set_result(None)

    wal.on_durable = durable
    for index in range(1, 1001):
        wal.add(b"x", index, 1)
        wal.flush()
    await done
    assert wal.sync_count <= 3, "what came while the first group was written shares the second"
    writer.stop()

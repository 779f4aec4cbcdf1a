"""Test how frames are delayed on a slow link."""

from __future__ import annotations

from argosy.deploy.chaos.delay_line import DelayLine
from argosy.host import SeededRng


def test_frames_come_out_late_in_order_and_bounded() -> None:
    line = DelayLine(0.1, 0.05, SeededRng(1), max_bytes=1000)
    for number in range(200):
        line.push(b"%03d" % number * 3, number / 1000)
    assert line.dropped_frames == 200 - 1000 // 9
    out: list[tuple[float, bytes]] = []
    while (when := line.next_release_s()) is not None:
        out += [(when, frame) for frame in line.pop_ready_frames(when)]
    assert [frame for _, frame in out] == [b"%03d" % number * 3 for number in range(len(out))]
    assert all(0.05 <= when - number / 1000 <= 0.15 + 0.001 for number, (when, _) in enumerate(out))
    assert line.queued_bytes == 0 and list(line.pop_ready_frames(1e9)) == []

"""Tests the progress that `argosy simulate` prints."""

import io
from types import SimpleNamespace

from argosy._faults.simulation.study.progress import ProgressLine


def test_a_log_gets_occasional_lines_with_the_time_left() -> None:
    stream, clock = io.StringIO(), SimpleNamespace(monotonic=iter([0, 1, 20, 21, 60]).__next__)
    with ProgressLine(stream, clock) as progress:
        for fraction in (0.01, 0.25, 0.3, 1):
            progress.show(fraction)
    assert stream.getvalue() == " 25% after 20s, about 1m left\n100% after 1m\n"

"""Test the real host's random number source, which prefetches random bytes."""

import subprocess
import sys
import uuid

import pytest

from argosy._base.host import RealRng

FORKS = """
import os
from argosy._base.host import RealRng
RealRng().uuid()
if os.fork():
    os.wait()
print(RealRng().uuid())
"""


def test_ids_are_all_different_and_of_version_4() -> None:
    ids = {RealRng().uuid() for _ in range(1000)}
    assert len(ids) == 1000
    assert all(str(uuid.UUID(text, version=4)) == text for text in ids)


def test_numbers_fill_their_range() -> None:
    rng = RealRng()
    assert {rng.randrange(5) for _ in range(1000)} == set(range(5))
    assert max(rng.randrange(1 << 80) for _ in range(10)) > 1 << 64
    with pytest.raises(ValueError, match="empty range"):
        rng.randrange(0)


def test_forked_process_gets_different_random_values() -> None:
    printed = subprocess.run([sys.executable, "-c", FORKS], capture_output=True, text=True, check=True).stdout
    assert len(set(printed.split())) == 2

"""A test of stored state is not affected by another test run, whether that one was killed or is still running."""

import fcntl
import os
from pathlib import Path

import pytest

from argosy.deploy.spec.layout import Layout
from tests.stored import reservation


@pytest.fixture(autouse=True)
def private_locks(tmp_path, monkeypatch):
    monkeypatch.setattr(reservation, "LOCK_DIR", tmp_path)


@pytest.mark.root
def test_files_of_a_killed_run_are_removed(tmp_path):
    name, directory = f"reserved-{os.getpid()}", tmp_path / "keys"
    state = Path(Layout(name).state_dir)
    for path in (state, directory):
        (path / "leftover").mkdir(parents=True)
    with reservation.reserve_cluster(name, directory):
        assert not state.exists()
        assert list(directory.iterdir()) == []
    assert not directory.exists()


def test_a_name_is_locked_only_while_it_is_in_use(tmp_path):
    with (tmp_path / "argosy-tests-example.lock").open("w") as other_run:
        with reservation.lock_name("example"), pytest.raises(BlockingIOError):
            fcntl.flock(other_run, fcntl.LOCK_SH | fcntl.LOCK_NB)
        fcntl.flock(other_run, fcntl.LOCK_SH | fcntl.LOCK_NB)

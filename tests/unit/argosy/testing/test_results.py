"""Test the names of test result directories, and that no user files are removed."""

import os
from pathlib import Path

from argosy.testing import results


def test_each_test_gets_its_own_results_directory(tmp_path: Path) -> None:
    tests = ["a/test_x.py::test_y", "b/test_x.py::test_y", "test_x.py::test_y[../../ü\udc80]", f"t.py::{'y' * 999}"]
    folders = [results.folder_of(tmp_path, test) for test in tests]
    for folder in folders:
        folder.mkdir()
    assert sorted(tmp_path.iterdir()) == sorted(folders)
    assert all(folder.name.startswith("test_x-test_y-") for folder in folders[:3])


def test_only_our_own_old_folders_are_removed(tmp_path: Path) -> None:
    for name in ("old", "new"):
        results.keep(tmp_path / name, "report", [])
    (tmp_path / "theirs").mkdir()
    for path in (tmp_path / "old" / results.MARK, tmp_path / "theirs"):
        os.utime(path, (0, 0))
    results.remove_old(tmp_path, results.KEPT_S + 1)
    results.remove(tmp_path / "theirs")
    assert sorted(each.name for each in tmp_path.iterdir()) == ["new", "theirs"]

"""Test the names of test result directories, and that no user files are removed."""

import os
from pathlib import Path

from argosy.testing import results


def test_each_test_gets_its_own_results_directory(tmp_path: Path) -> None:
    tests = ["a/test_x.py::test_y", "b/test_x.py::test_y", "test_x.py::test_y[../../ü\udc80]", f"t.py::{'y' * 999}"]
    folders = [results.directory_for_test(tmp_path, test) for test in tests]
    for folder in folders:
        folder.mkdir()
    assert sorted(tmp_path.iterdir()) == sorted(folders)
    assert all(folder.name.startswith("test_x-test_y-") for folder in folders[:3])


def test_only_our_own_old_folders_are_removed(tmp_path: Path) -> None:
    for name in ("old", "new"):
        results.save_report_and_logs(tmp_path / name, "report", [])
    (tmp_path / "theirs").mkdir()
    for path in (tmp_path / "old" / results.MARKER_FILE, tmp_path / "theirs"):
        os.utime(path, (0, 0))
    results.remove_expired_results(tmp_path, results.RESULTS_RETENTION_S + 1)
    results.remove_test_directory(tmp_path / "theirs")
    assert sorted(each.name for each in tmp_path.iterdir()) == ["new", "theirs"]

"""Test that the verdict is printed before any file is written, and survives a file that cannot be."""

import resource
from pathlib import Path

import pytest

from argosy._base.errors import UserError
from argosy._base.verdict import Verdict
from argosy._faults.report.console import Console
from argosy._faults.report.files import File
from argosy._faults.report.model import Report


@pytest.mark.parametrize(("verdict", "code"), [(Verdict.PASSED, 3), (Verdict.FAILED, 1)])
def test_a_full_disk_loses_neither_the_verdict_nor_the_other_files(
    verdict: Verdict, code: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    report = Report("check", "shop", verdict, "shop", 1.0, "argosy check")
    (full := tmp_path / "junit.xml").symlink_to("/dev/full")
    first = File(f"{tmp_path}/a", lambda: bytes(capsys.readouterr().out, "utf-8"))
    Console().conclude(report, "THE VERDICT", [first, File(str(full), lambda: b"x"), File(f"{tmp_path}/b", bytes)])
    assert (tmp_path / "a").read_text() == "\nTHE VERDICT\n" and (tmp_path / "b").exists()
    assert f"cannot write {full}: No space left on device" in capsys.readouterr().err
    assert report.exit_code == code


def test_a_file_that_does_not_fit_leaves_no_part(tmp_path: Path) -> None:
    (path := tmp_path / "junit.xml").write_text("an earlier result")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (1000, limits[1]))
    try:
        with pytest.raises(UserError, match=r"junit\.xml"):
            File(str(path), lambda: bytes(2000)).write()
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert list(tmp_path.iterdir()) == []

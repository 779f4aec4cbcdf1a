"""Test that `argosy export logs` loses no lines in silence if a log is rotated while it is copied."""

from pathlib import Path

import pytest

from argosy._base.files.log_rotation import shift_rotated_logs
from argosy._base.logs.reading import POSSIBLE_LOSS_NOTICE
from argosy.deploy.lifecycle import export


@pytest.mark.parametrize("is_renamed", [True, False])
def test_a_rotation_during_the_export(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_renamed: bool) -> None:
    log = tmp_path / "logs/x.log"
    log.parent.mkdir()
    log.write_text("new\n")
    Path(f"{log}.1").write_text("old\n")

    def rotate(_layout: object) -> None:
        shift_rotated_logs(str(log), 3)
        if is_renamed:
            log.rename(f"{log}.1")
        log.write_text("")

    monkeypatch.setattr(export, "load_secret_values", rotate)  # It is called before each file.
    assert export._copy(None, str(log.parent), str(tmp_path / "out"), "processes") == 2
    assert (tmp_path / "out/processes/x.log.1").read_text() == "old\n"
    expected = b"new\n" if is_renamed else b"\n" + POSSIBLE_LOSS_NOTICE
    assert (tmp_path / "out/processes/x.log").read_bytes() == expected

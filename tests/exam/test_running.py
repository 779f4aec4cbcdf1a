"""Test what the exam keeps of a run. A small program stands in for the check, which needs a cluster."""

import json
import lzma
import sys
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

import pytest

from tests.exam import running
from tests.exam.__main__ import main
from tests.exam.cases import Change, load_cases

CASE = load_cases()["no-prestop.django"]
ARCHIVES = defaultdict(lambda: Path("/built/image.tar"))


def fake_check(monkeypatch: pytest.MonkeyPatch, directory: Path, output: str) -> None:
    program = f"import lzma; open('own.run', 'wb').write(lzma.compress(b'evidence in /built')); print({output!r})"
    monkeypatch.setattr(running, "ARGOSY", (sys.executable, "-c", program))
    monkeypatch.setattr(running, "SAVED", directory / "saved")


def test_a_result_is_kept_until_its_case_changes(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    fake_check(monkeypatch, tmp_path, json.dumps({"verdict": "failed", "saved": "own.run"}))
    runs = running.Runs(tmp_path, ARCHIVES)
    assert runs.read(CASE) is None
    record = runs.run(CASE)
    assert running.Runs(tmp_path, ARCHIVES).read(CASE) == record
    assert lzma.decompress((tmp_path / "saved/no-prestop.django.run.xz").read_bytes()) == b"evidence in images"
    assert runs.read(replace(CASE, changes=[Change(workload={"pdb": None})])) is None
    assert running.Runs(tmp_path, ARCHIVES, ["--strict"]).read(CASE) is None


@pytest.mark.parametrize("output", ["", json.dumps({"is_interrupted": True, "saved": "own.run"})])
def test_an_unfinished_check_leaves_nothing(output: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    fake_check(monkeypatch, tmp_path, output)
    runs = running.Runs(tmp_path, ARCHIVES)
    with pytest.raises(running.NoResult):
        runs.run(CASE)
    assert runs.read(CASE) is None
    assert not (tmp_path / "saved").exists()


def test_filters_choose_the_cases_that_match_all_of_them(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--list", "--app=django", "--app=go", "--mistake=no-prestop", "--sort=manifest"]) == 0
    assert [each.split()[0] for each in capsys.readouterr().out.splitlines()] == ["no-prestop.django"]
    with pytest.raises(SystemExit):
        main(["--list", "--mistake=no-prestp"])
    assert "no case or mistake is called no-prestp" in capsys.readouterr().err

"""Test that a saved run holds all that the verdict needs, and no secret, and that `argosy judge` judges it again."""

import json
import lzma
import subprocess
import sys
from base64 import b64encode
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._base.errors import UserError
from argosy._diagnosis.recording import secret_values
from argosy._faults.check.judging.acceptance import Acceptance, Policy
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.reporting.saved_run import SavedRun
from tests.unit.argosy._faults.check.saved import ARCHIVE, LIVENESS, NO_HOOK, accepting, load_shop, report


def judge(directory: Path, file: Path | str, *flags: str) -> tuple[int, str]:
    words = [sys.executable, "-m", "argosy.cli", "judge", str(file), *flags]
    done = subprocess.run(words, cwd=directory, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def test_the_command_writes_the_reports_that_the_check_wrote(tmp_path: Path) -> None:
    policy = Policy([Acceptance(LIVENESS, "Soon.", "line 3")], is_strict=True, file="argosy-check.yaml")
    result, _ = report(tmp_path, load_shop("rollout", "dependency-refuses", "zone-loss", "node-loss"), policy)
    files = {name: (tmp_path / name).read_bytes() for name in ("a.html", "junit.xml", "summary.md", "a.patch.yaml")}
    for name in files:
        (tmp_path / name).unlink()
    flags = f"--report={result.report}", "--junit=junit.xml", "--summary=summary.md"
    assert judge(tmp_path, result.saved, *flags) == (1, f"\n{result.summary}\n")
    assert {name: (tmp_path / name).read_bytes() for name in files} == files


def test_the_command_takes_another_policy(tmp_path: Path) -> None:
    logbook = load_shop("rollout", "dependency-refuses")
    logbook.versions[0] = replace(logbook.versions[0], objects=replace(logbook.versions[0].objects, pdbs=[]))
    saved = report(tmp_path, logbook, accepting(LIVENESS))[0].saved
    assert judge(tmp_path, saved, f"--accept={NO_HOOK}")[0] == 0
    code, printed = judge(tmp_path, saved, f"--accept={NO_HOOK}", "--no-accepted", "--strict", "-o", "json")
    found = json.loads(printed)
    assert (code, found["is_strict"]) == (1, True)
    assert [each["outcome"] for each in found["scenarios"]] == ["failed", "accepted"]


def test_the_first_format_opens_whole() -> None:
    def list_differences(old: object, new: object, path: str = "") -> list[str]:
        if isinstance(old, dict) and isinstance(new, dict):  # Later releases may add fields.
            return [one for key in old for one in list_differences(old[key], new.get(key), f"{path}.{key}")]
        if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            return [one for pair in zip(old, new, strict=True) for one in list_differences(*pair, path)]
        return [] if old == new else [path]

    again = saved_run.encode(saved_run.read(str(ARCHIVE)))
    old, new = (json.loads(lzma.decompress(each))["logbook"] for each in (ARCHIVE.read_bytes(), again))
    assert list_differences(old, new) == []


def test_a_secret_is_not_saved_and_one_that_is_a_word_of_the_format_leaves_it_readable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(secret_values, "known", type(secret_values.known)())
    words = ("Xq81aa7LkPz", "connected", "decisions", "dependency-refuses")
    secret = {
        "metadata": {"name": "a", "namespace": "b"},
        "data": {f"password{at}": b64encode(each.encode()).decode() for at, each in enumerate(words)},
    }
    secret_values.known.add(secret_values.list_values(secret))
    logbook = load_shop("dependency-refuses", notes=[f"it logged {words[0]}"])
    pod = logbook.versions[0].objects.pods[0]
    container = {
        "name": "a",
        "image": "b",
        "args": ["--pin=4711"],
        "env": [{"name": "A", "value": "not-in-a-secret"}],
    }
    pods = [replace(pod, pod=pod.pod | {"spec": {"containers": [container]}})]
    logbook.versions[0] = replace(logbook.versions[0], objects=replace(logbook.versions[0].objects, pods=pods))
    (path := tmp_path / "a.run.xz").write_bytes(saved_run.encode(SavedRun(Policy(), logbook)))
    text = lzma.decompress(path.read_bytes()).decode()
    assert [each for each in (words[0], '4711"', "not-in-a-secret") if each in text] == []
    assert report(tmp_path, saved_run.read(str(path)).logbook)[0].findings[0].rule == "liveness-needs-dependency"


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (lambda _: b"<!doctype html>", "is not a saved run"),
        (lambda data: data[: len(data) // 2], "is damaged"),
        (lambda _: lzma.compress(b'{"format": 99, "release": "7.0.0"}'), "judge it with Argosy 7.0.0 or later"),
        (
            lambda data: lzma.compress(lzma.decompress(data).replace(b'"burst"', b'"flood"'), preset=0),
            "no scenario flood",
        ),
    ],
)
def test_another_file_is_rejected_with_the_reason(tmp_path: Path, change, problem: str) -> None:
    (path := tmp_path / "a.run.xz").write_bytes(change(ARCHIVE.read_bytes()))
    with pytest.raises(UserError, match=problem):
        saved_run.read(str(path))

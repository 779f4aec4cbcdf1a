"""`make quick` always runs the near tests, says what it left out, and does not pass without a test."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.root import ROOT
from tests.runner import affected, quick

PASSING, FAILING = "def test_it(): pass", "def test_it(): assert False"


def run(directory: Path, limit_s: float, near: str, further: str, check: str = "true") -> tuple[int, str]:
    """Run a plan of three files in a process of its own, whose time is up at once if there is a limit."""
    for name, text in {"test_near.py": near, "test_further.py": further}.items():
        (directory / name).write_text(f"import pytest\n{text}\n")
    (directory / "pytest.ini").write_text(
        f"[pytest]\npythonpath = {ROOT}\naddopts = --disable-plugin-autoload -p pytest_timeout -p tests.conftest\n"
    )
    plan = "quick.Plan(['test_near.py'], ['test_further.py'], ['test_slow.py'])"
    call = f"quick.run_and_report({plan}, {limit_s}, 0, ['{check}'], pathlib.Path('cache').resolve())"
    code = f"import pathlib, sys; sys.path.insert(0, '{ROOT}'); from tests.runner import quick; sys.exit({call})"
    done = subprocess.run([sys.executable, "-c", code], cwd=directory, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def test_near_tests_run_although_the_time_is_up_and_the_rest_is_listed(tmp_path: Path) -> None:
    code, output = run(tmp_path, 1, PASSING, FAILING)
    assert (code, "PASSED: 1 passed, 0 failed, 0 skipped; 1 of 3 affected files" in output) == (0, True), output
    assert (tmp_path / "cache/left-out.txt").read_text() == "test_further.py\ntest_slow.py\n"


def test_further_tests_run_while_there_is_time(tmp_path: Path) -> None:
    code, output = run(tmp_path, 0, PASSING, FAILING)
    assert (code, "FAILED: 1 passed, 1 failed, 0 skipped; 2 of 3 affected files" in output) == (1, True), output


@pytest.mark.parametrize(
    ("near", "check"),
    [("", "true"), (f"@pytest.mark.skip\n{PASSING}", "true"), ("import absent", "true"), (PASSING, "false")],
    ids=["no test", "only skipped", "broken file", "static check"],
)
def test_the_run_fails(tmp_path: Path, near: str, check: str) -> None:
    code, output = run(tmp_path, 1, near, PASSING, check)
    assert (code, output.splitlines()[-1].startswith("FAILED: ")) == (1, True), output


def test_the_plan_puts_the_changed_package_first_and_always_has_the_rules() -> None:
    distances = {
        "tests/e2e/test_a.py": 0,
        "tests/unit/argosy/test_b.py": 2,
        "tests/unit/argosy/test_c.py": 1,
        "tests/unit/etcd/test_d.py": 3,
        "tests/unit/etcd/test_e.py": 2,
    }
    assert quick.make_plan(
        distances, ["etcd/storage/wal.py"], [*distances, "tests/unit/test_style.py"]
    ) == quick.Plan(
        near=["tests/unit/argosy/test_c.py", "tests/unit/test_style.py"],
        further=["tests/unit/etcd/test_e.py", "tests/unit/argosy/test_b.py", "tests/unit/etcd/test_d.py"],
        slow=["tests/e2e/test_a.py"],
    )


def test_no_change_is_an_error(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(affected, "list_changed_files", lambda root, base: [])
    with pytest.raises(SystemExit, match="2"):
        quick.main([])
    assert "nothing differs from main" in capsys.readouterr().err

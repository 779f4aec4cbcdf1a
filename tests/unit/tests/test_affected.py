"""`make quick` finds the tests that a change can affect, in a small repository that is laid out like this one."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.runner import affected

FILES = {
    "README.md": "",
    "pyproject.toml": "",
    "shop/__init__.py": "",
    "shop/registry.py": "def load():\n    from shop.store import wal\n",
    "shop/cli/__init__.py": "COMMANDS = ['shop.cli.up']\n",
    "shop/cli/up.py": "",
    "shop/cli/up.yaml": "",
    "store/__init__.py": "",
    "store/__main__.py": "",
    "store/wal.py": "ENTRIES = ()\n",
    "tests/helper.py": "import shop.registry\n",
    "tests/unit/test_cli.py": "import shop.cli\n",
    "tests/unit/test_helped.py": "from tests import helper\n",
    "tests/unit/test_process.py": "COMMAND = ['python', '-m', 'shop.store']\n",
    "tests/unit/test_readme.py": "PAGE = 'README.md'\n",
    "tests/unit/test_wal.py": "from shop.store import (\n    wal,\n)\n",
    "tests/unit/store/conftest.py": "",
    "tests/unit/store/test_beside.py": "",
}


def git(root: Path, *arguments: str) -> None:
    identity = ("-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false")
    subprocess.run(["git", *identity, *arguments], cwd=root, check=True, capture_output=True)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "shop/store").symlink_to("../store")
    git(tmp_path, "init", "--initial-branch=main")
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "-m", "start")
    return tmp_path


def measure(root: Path, *changed: str) -> dict[str, int]:
    """Return the distances by short names. It takes a process in which `tests` is the small repository's."""
    script = "import json, pathlib, runpy, sys; found = runpy.run_path(sys.argv[1])['Dependents']"
    script += "; print(json.dumps(found(pathlib.Path(), ('shop', 'tests')).measure_distances(sys.argv[2:])))"
    printed = subprocess.check_output([sys.executable, "-Bc", script, affected.__file__, *changed], cwd=root)
    return {Path(test).stem.removeprefix("test_"): distance for test, distance in json.loads(printed).items()}


EVERY_TEST = dict.fromkeys(("beside", "cli", "helped", "process", "readme", "wal"), affected.FAR)


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        pytest.param("store/wal.py", {"beside": 1, "wal": 1, "helped": 3}, id="linked package and lazy import"),
        pytest.param("store/__main__.py", {"beside": 1, "process": 1}, id="program"),
        pytest.param("shop/cli/up.py", {"cli": 2}, id="loaded by name"),
        pytest.param("shop/cli/up.yaml", {"cli": 2}, id="data"),
        pytest.param("README.md", {"readme": 1}, id="page"),
        pytest.param("tests/helper.py", {"helped": 1}, id="helper"),
        pytest.param("tests/unit/store/conftest.py", {"beside": 2}, id="conftest"),
        pytest.param("tests/unit/test_cli.py", {"cli": 0}, id="test"),
        pytest.param("pyproject.toml", EVERY_TEST, id="configuration"),
        pytest.param("unknown/file.bin", EVERY_TEST, id="no known reader"),
    ],
)
def test_distances(root: Path, changed: str, expected: dict[str, int]) -> None:
    assert measure(root, changed) == expected


def test_a_deleted_module_affects_what_still_imports_it(root: Path) -> None:
    (root / "store/wal.py").unlink()
    (root / "tests/unit/store/test_beside.py").unlink()
    assert measure(root, "store/wal.py", "tests/unit/store/test_beside.py") == {"wal": 1, "helped": 3}


def test_changes_count_whether_committed_or_not_but_not_those_of_the_base(root: Path) -> None:
    git(root, "branch", "work")
    git(root, "rm", "pyproject.toml")
    git(root, "commit", "-m", "on main")
    git(root, "switch", "work")
    git(root, "mv", "store/wal.py", "store/log.py")
    git(root, "commit", "-m", "rename")
    (root / "README.md").write_text("edited")
    (root / "néw file.py").touch()
    assert affected.list_changed_files(root, "main") == ["README.md", "néw file.py", "store/log.py", "store/wal.py"]
    with pytest.raises(affected.UnknownBase, match="mian"):
        affected.list_changed_files(root, "mian")

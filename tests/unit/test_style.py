"""Test the style rules that no linter checks: file and function length, directory size, and module docstrings."""

import ast
from collections import Counter
from pathlib import Path

import pytest

from tests.root import ROOT

PACKAGES = ("argosy", "etcd", "control_plane", "node_agent", "deploy")
MAX_FILE_LINES = 600
MAX_FUNCTION_LINES = 70
MAX_MODULES = 24
SOURCES = sorted(
    path
    for package in PACKAGES
    for path in (ROOT / package).rglob("*.py")
    if "pb" not in path.relative_to(ROOT).parts
)


def _is_table(path: Path) -> bool:
    """Return whether a module is only data, such as a wire table, which may be long."""
    tree = ast.parse(path.read_text(encoding="utf-8"))
    return not any(isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) for node in tree.body)


@pytest.mark.parametrize("path", SOURCES, ids=lambda path: str(path.relative_to(ROOT)))
def test_module_has_a_docstring_and_respects_length_limits(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    if not text.strip():
        return
    tree = ast.parse(text)
    assert ast.get_docstring(tree), "a module says what it does and why"
    assert text.count("\n") <= MAX_FILE_LINES or _is_table(path), "one concept per file"
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            length = (node.end_lineno or node.lineno) - node.lineno + 1
            assert length <= MAX_FUNCTION_LINES, f"{node.name} has {length} lines"


def test_no_directory_has_too_many_modules() -> None:
    """Newcomers navigate a directory by its file names alone."""
    modules = Counter(path.parent.relative_to(ROOT) for path in SOURCES if path.name != "__init__.py")
    assert not {folder: count for folder, count in modules.items() if count > MAX_MODULES}


def test_every_folder_of_tests_has_its_package() -> None:
    """A module's tests must be at the matching path under tests/unit."""
    units = ROOT / "tests" / "unit"
    folders = {path.parent.relative_to(units) for path in units.rglob("test_*.py")}
    assert not [str(folder) for folder in folders if not (ROOT / folder).is_dir()]

"""Test the style rules that no linter checks: lengths, module docstrings and plain loops."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.root import ROOT

PACKAGES = ("argosy", "etcd", "control_plane", "node_agent", "deploy")
MAX_FILE_LINES = 600
MAX_FUNCTION_LINES = 70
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


def _statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield all nested statements. Unlike `ast.walk`, skip the expressions, which are most of a tree."""
    for block in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, block, ()):
            yield child
            yield from _statements(child)


def _hides_condition(items: ast.expr) -> bool:
    """Return whether a loop's items are `X if condition else ()`, also within a call such as `range` or `sorted`."""
    match items:
        case ast.IfExp(body=first, orelse=second):
            return bool({ast.unparse(first), ast.unparse(second)} & {"()", "[]", "{}", "''", "0"})
        case ast.Call(func=ast.Name(), args=parts):
            return any(map(_hides_condition, parts))
    return False


def _find_violations(path: Path) -> Iterator[str]:
    text = path.read_text(encoding="utf-8")
    tree = ast.parse(text)
    if text.strip() and not ast.get_docstring(tree):
        yield "it needs a docstring that says what it does and why"
    if text.count("\n") > MAX_FILE_LINES and not _is_table(path):
        yield f"it has more than {MAX_FILE_LINES} lines; keep one concept per file"
    for node in _statements(tree):
        if isinstance(node, ast.For | ast.AsyncFor) and _hides_condition(node.iter):
            yield f"the loop in line {node.lineno} hides a condition in its items; write it as an `if`"
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            length = (node.end_lineno or node.lineno) - node.lineno + 1
            if length > MAX_FUNCTION_LINES:
                yield f"{node.name} has {length} lines"


@pytest.mark.parametrize("package", PACKAGES)
def test_modules_have_a_docstring_plain_loops_and_limited_lengths(package: str) -> None:
    paths = [path for path in SOURCES if path.is_relative_to(ROOT / package)]
    found = [f"{path.relative_to(ROOT)}: {violation}" for path in paths for violation in _find_violations(path)]
    assert not found, "\n".join(found)


def test_every_folder_of_tests_has_its_package() -> None:
    """A module's tests must be at the matching path under tests/unit."""
    units = ROOT / "tests" / "unit"
    folders = {path.parent.relative_to(units) for path in units.rglob("test_*.py")}
    assert not [str(folder) for folder in folders if not (ROOT / folder).is_dir()]

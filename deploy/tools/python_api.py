"""Generate docs/reference/python-api.md from the public modules' `__all__` lists (`make docs`).

The sources are parsed, because signatures as written and the docstrings of attributes do not exist at run time.
"""

from __future__ import annotations

import ast
import functools
import importlib.util
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

OUTPUT_PATH = Path(__file__).resolve().parents[2] / "docs/reference/python-api.md"
PUBLIC_MODULES = ("argosy", "argosy.testing", "argosy.chaos", "argosy.aggregated")
INTERNAL_MEMBERS = {
    *("Client.call", "Client.stream", "Client.write_options", "Client.pause"),
    *(
        "Client.default_namespace",
        "Client.use_namespace",
        "Client.warn",
        "Client.websocket",
        "Client.is_reachable",
        "Client.try_blocking_call",
        "Client.resume_call",
        "Client.clone",
    ),
    *("Resource.client", "Resource.target", "Resource.pause", "Cluster.skips", "Cluster.records"),
    "Fault.as_json",
}
"""Members that lack a leading underscore only because other modules of Argosy use them."""
INTERNAL_BASES = {"BaseCluster": "argosy.testing.base_cluster"}
"""The modules of internal base classes, whose methods are listed as those of their public subclasses."""
PAGE_HEADER = """\
# Python API

This page defines Argosy's public Python API: a name is public if it is listed here. Everything else is internal and
can change, although import paths from earlier releases keep working. `make docs` generates the page from the code.
"""
_Function = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass(frozen=True)
class ApiEntry:
    """One entry of the generated Python API reference: a public name with its signature and docstring."""

    name: str
    signature: str
    docstring: str
    is_field: bool = False


def render_page() -> str:
    """Return the text of docs/reference/python-api.md."""
    parts = [PAGE_HEADER.rstrip()]
    for module in PUBLIC_MODULES:
        parts += [f"## `{module}`", _docstring(_parse(module)).partition("\n\nPYTEST_DONT_REWRITE")[0]]
        for entry in public_entries(module):
            if entry.is_field:
                item = f"- `{entry.signature}`" + (
                    f": {' '.join(entry.docstring.split())}" if entry.docstring else ""
                )
                parts.append(f"{parts.pop()}\n{item}" if parts[-1].startswith("- `") else item)
                continue
            parts.append(f"{'####' if '.' in entry.name else '###'} `{entry.name}`")
            parts += [f"```python\n{entry.signature}\n```"] if entry.signature else []
            parts.append(entry.docstring)
    return "\n\n".join(parts) + "\n"


def public_entries(module: str) -> Iterator[ApiEntry]:
    """Yield each name in a module's `__all__`, followed by its members. pytest's hooks are left out."""
    imports = (node for node in ast.walk(_parse(module)) if isinstance(node, ast.ImportFrom))
    sources = {alias.name: str(node.module) for node in imports for alias in node.names}
    for name in sorted(importlib.import_module(module).__all__, key=str.lower):
        if name.startswith(("_", "pytest_")):
            continue
        body = _parse(sources[name]).body
        node = next((each for each in body if _name(each) == name), None)
        if node is None:
            submodule = _parse(f"{sources[name]}.{name}")
            yield ApiEntry(name, "", _docstring(submodule))
            yield from _methods(name, submodule.body)
        elif isinstance(node, ast.ClassDef):
            yield from _class(node)
        elif isinstance(node, _Function):
            yield ApiEntry(name, _signature(node), _docstring(node))
        else:
            # Ruff formats complete statements in Markdown too, and wants double quotes.
            yield ApiEntry(name, ast.unparse(node).replace("'", '"'), _text_after(node, body))


def _class(node: ast.ClassDef) -> Iterator[ApiEntry]:
    bases = ", ".join(base for base in map(ast.unparse, node.bases) if base not in INTERNAL_BASES)
    signature, docstring = f"class {node.name}" + (f"({bases})" if bases else ""), _docstring(node)
    fields = [
        (each, _text_after(each, node.body)) for each in node.body if isinstance(each, ast.Assign | ast.AnnAssign)
    ]
    for init in node.body:
        if isinstance(init, _Function) and init.name == "__init__":
            signature += "\n" + _signature(init)
            docstring = f"{docstring}\n\n{_docstring(init)}".rstrip() if docstring else ""
    yield ApiEntry(node.name, signature, docstring)
    for field, text in fields:
        if _is_public(node.name, field):
            shown = _name(field) if bases == "Enum" else ast.unparse(field)
            yield ApiEntry(f"{node.name}.{_name(field)}", shown, text, is_field=True)
    yield from _methods(node.name, [*node.body, *_inherited(node)])


def _inherited(node: ast.ClassDef) -> Iterator[ast.stmt]:
    """Yield the members that a class inherits from internal base classes and does not override."""
    own = set(map(_name, node.body))
    for base in INTERNAL_BASES.keys() & set(map(ast.unparse, node.bases)):
        for each in _parse(INTERNAL_BASES[base]).body:
            if isinstance(each, ast.ClassDef) and each.name == base:
                yield from (member for member in each.body if _name(member) not in own)


def _methods(owner: str, body: list[ast.stmt]) -> Iterator[ApiEntry]:
    for node in body:
        decorators = map(ast.unparse, node.decorator_list) if isinstance(node, _Function) else ()
        is_repeat = any(text == "overload" or text.endswith(".setter") for text in decorators)
        if isinstance(node, _Function) and _is_public(owner, node) and not is_repeat:
            yield ApiEntry(f"{owner}.{node.name}", _signature(node), _docstring(node))


def _is_public(owner: str, node: ast.stmt) -> bool:
    return not _name(node).startswith("_") and f"{owner}.{_name(node)}" not in INTERNAL_MEMBERS


def _signature(node: _Function) -> str:
    decorators = [
        f"@{text}\n" for text in map(ast.unparse, node.decorator_list) if not text.startswith("record_as_step(")
    ]
    head = f"{'async ' if isinstance(node, ast.AsyncFunctionDef) else ''}def {node.name}"
    returns = f" -> {ast.unparse(node.returns)}" if node.returns else ""
    return f"{''.join(decorators)}{head}({ast.unparse(node.args)}){returns}"


def _name(node: ast.stmt) -> str:
    if isinstance(node, ast.Assign):
        return ast.unparse(node.targets[0])
    return ast.unparse(node.target) if isinstance(node, ast.AnnAssign) else getattr(node, "name", "")


def _docstring(node: ast.Module | ast.ClassDef | _Function) -> str:
    return ast.get_docstring(node) or ""


def _text_after(node: ast.stmt, body: list[ast.stmt]) -> str:
    """Return an attribute's docstring, which is the string that follows its assignment."""
    return _docstring(ast.Module(body[body.index(node) + 1 :], []))


@functools.cache
def _parse(module: str) -> ast.Module:
    spec = importlib.util.find_spec(module)
    assert spec is not None and spec.origin is not None, module
    return ast.parse(Path(spec.origin).read_text(encoding="utf-8"))


if __name__ == "__main__":
    OUTPUT_PATH.write_text(render_page(), encoding="utf-8")

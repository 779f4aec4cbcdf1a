"""Generate docs/reference/python-api.md and python/ from the public modules' `__all__` lists (`make docs`).

The sources are parsed, because signatures as written and the docstrings of attributes do not exist at run time.
"""

import ast
import functools
import importlib.util
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

OUTPUT_PATH = Path(__file__).resolve().parents[2] / "docs/reference/python-api.md"
SUBJECTS_DIRECTORY = OUTPUT_PATH.with_name("python")
PUBLIC_MODULES = (
    "argosy",
    "argosy.testing",
    "argosy.chaos",
    "argosy.aggregated",
    "argosy.testcontainers",
    "argosy.why.live",
)
INTERNAL_MEMBERS = {
    *("ArgosyContainer.new_path", "ArgosyContainer.move_out"),
    *("Client.call", "Client.stream", "Client.write_options", "Client.pause"),
    *(
        "Client.default_namespace",
        "Client.kind_of",
        "Client.use_namespace",
        "Client.warn",
        "Client.websocket",
        "Client.is_reachable",
        "Client.try_blocking_call",
        "Client.resume_call",
        "Client.clone",
    ),
    *("Resource.client", "Resource.target", "Resource.pause"),
    "Fault.as_json",
}
"""Members that lack a leading underscore only because other modules of Argosy use them."""
INTERNAL_BASES = {"BaseCluster": "argosy.testing.base_cluster", "Injection": "argosy._faults.injection"}
"""The modules of internal base classes, whose methods are listed as those of their public subclasses."""
PAGE_HEADER = """\
# Python API

This page defines Argosy's public Python API: a name is public if it is listed here. Everything else is internal and
can change: see [Compatibility](compatibility.md). `make docs` generates the page from the code.
"""
SYNC_TYPES = {
    "AsyncGenerator": "SyncStream",
    "AsyncIterator": "SyncStream",
    **{
        name: f"Sync{name}"
        for name in ("Client", "CronJobs", "Jobs", "Nodes", "Pods", "PortForward", "Process", "Resource")
    },
}
"""What a method of the sync client returns where its asyncio twin returns the key."""
INTERNAL_DECORATORS = ("record_as_step(", "background.")
MAX_SIGNATURE_COLUMNS = 80
_Function = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass(frozen=True)
class Subject:
    """One page of the reference."""

    stem: str
    title: str
    sources: str
    """Space-separated prefixes of dotted names below `argosy`. A name goes to the page with its longest prefix."""


SUBJECTS = (
    Subject("client", "Client and errors", "_sdk _kube.objects.errors"),
    Subject(
        "resources",
        "Resources and pods",
        "_sdk.resource _sdk.results _sdk.pods _sdk.process _sdk.port_forward _sdk.conflicts _sdk.handles.nodes",
    ),
    Subject("jobs", "Jobs and their logs", "_sdk.handles.jobs _sdk.handles.cron_jobs _sdk.jobs _sdk.pod_logs"),
    Subject("sync-client", "Sync client", "_sdk.sync_client _sdk.blocking"),
    Subject("objects", "Object helpers", "_kube.objects _sdk.quantities"),
    Subject("custom-resources", "Custom resources", "_sdk.custom_resources"),
    Subject("operators", "Operators and webhooks", "_sdk.operators"),
    Subject("informers", "Informers", "_sdk.controllers.informer"),
    Subject("controllers", "Controllers", "_sdk.controllers _base.host"),
    Subject("testing", "Test clusters", "testing"),
    Subject("simulation", "Simulated clusters", "testing.simulated testing.failures.SimulationFailed"),
    Subject("faults", "Cluster and API faults", "_faults.api _faults.injection deploy.faults"),
    Subject("pod-faults", "Pod faults", "deploy.faults.pods _diagnosis.traffic"),
    Subject("chaos-tests", "Chaos tests and checks", "_faults.chaos_test _faults.check"),
    Subject("aggregated", "Aggregated API servers", "_sdk.aggregated _sdk.reviews"),
    Subject("testcontainers", "Testcontainers", "testcontainers"),
    Subject("why", "Diagnosis", "_diagnosis.why"),
)


@dataclass(frozen=True)
class ApiEntry:
    """One entry of the generated Python API reference: a public name with its signature and docstring."""

    name: str
    signature: str
    docstring: str
    is_field: bool = False


def render_pages() -> dict[Path, str]:
    """Return the text of the index and of each subject's page, by path."""
    pages = {}
    index = [PAGE_HEADER.rstrip()]
    for module in PUBLIC_MODULES:
        rows = ["| Subject | Names |", "|---|---|"]
        for subject in SUBJECTS:
            names = [name for name in _public_names(module) if _subject_of(module, name) is subject]
            if not names:
                continue
            path = SUBJECTS_DIRECTORY / f"{subject.stem}.md"
            if path in pages:
                raise ValueError(f"{path.name} would mix {module} with another module. Add a page to SUBJECTS.")
            pages[path] = _render_subject(subject, module, names)
            rows.append(_index_row(subject, names))
        summary = _docstring(_parse(module)).partition("\n\nPYTEST_DONT_REWRITE")[0]
        index += [f"## `{module}`", summary, "\n".join(rows)]
    return {OUTPUT_PATH: "\n\n".join(index) + "\n", **pages}


def _index_row(subject: Subject, names: list[str]) -> str:
    page = f"{SUBJECTS_DIRECTORY.name}/{subject.stem}.md"
    links: dict[str, str] = {}
    for name in names:
        # The site numbers headings that differ only in case, such as `Cluster` and `cluster`.
        anchor = name.lower() + ("_1" if name.lower() in links else "")
        links[anchor] = f"[`{name}`]({page}#{anchor})"
    return f"| [{subject.title}]({page}) | {', '.join(links.values())} |"


def _render_subject(subject: Subject, module: str, names: list[str]) -> str:
    introduction = f"Import these names from `{module}`. The [index](../{OUTPUT_PATH.name}) lists the whole API."
    parts = [f"# {subject.title}", "<!-- `make docs` generates this page from the code. -->", introduction]
    for entry in (entry for name in names for entry in _entries(module, name)):
        if entry.is_field:
            item = f"- `{entry.signature}`" + (f": {' '.join(entry.docstring.split())}" if entry.docstring else "")
            parts.append(f"{parts.pop()}\n{item}" if parts[-1].startswith("- `") else item)
            continue
        parts.append(f"{'###' if '.' in entry.name else '##'} `{entry.name}`")
        parts += [f"```python\n{entry.signature}\n```"] if entry.signature else []
        parts.append(entry.docstring)
    return "\n\n".join(parts) + "\n"


def _public_names(module: str) -> list[str]:
    names = importlib.import_module(module).__all__
    return sorted((name for name in names if not name.startswith(("_", "pytest_"))), key=str.lower)


def _subject_of(module: str, name: str) -> Subject:
    dotted = f"{_imports(module).get(name, module)}.{name}"
    subjects = {f"argosy.{prefix}": subject for subject in SUBJECTS for prefix in subject.sources.split()}
    prefixes = [prefix for prefix in subjects if dotted.startswith(prefix)]
    if not prefixes:
        raise ValueError(f"No page of the reference covers {dotted}. Add its module to SUBJECTS.")
    return subjects[max(prefixes, key=len)]


def _entries(module: str, name: str) -> Iterator[ApiEntry]:
    source = _imports(module).get(name, module)
    body = _parse(source).body
    node = next((each for each in body if _name(each) == name), None)
    if node is None:
        submodule = _parse(f"{source}.{name}")
        yield ApiEntry(name, "", _docstring(submodule))
        yield from _methods(name, submodule.body)
    elif isinstance(node, ast.ClassDef):
        yield from _class(node, source)
    elif isinstance(node, _Function):
        yield ApiEntry(name, _signature(node), _docstring(node))
    else:
        yield ApiEntry(name, ast.unparse(node), _text_after(node, body))


def _class(node: ast.ClassDef, module: str) -> Iterator[ApiEntry]:
    bases = ", ".join(base for base in map(ast.unparse, node.bases) if base not in INTERNAL_BASES)
    parameters = f"[{', '.join(map(ast.unparse, node.type_params))}]" if node.type_params else ""
    signature, docstring = f"class {node.name}{parameters}" + (f"({bases})" if bases else ""), _docstring(node)
    body = [_as_method(each, node, module) for each in node.body]
    fields = [(each, _text_after(each, body)) for each in body if isinstance(each, ast.Assign | ast.AnnAssign)]
    for init in (*node.body, *_inherited(node)):
        if isinstance(init, _Function) and init.name == "__init__":
            signature += "\n" + _signature(init)
            docstring = f"{docstring}\n\n{_docstring(init)}".rstrip() if docstring else ""
    yield ApiEntry(node.name, signature, docstring)
    for field, text in fields:
        if _is_public(node.name, field):
            shown = _name(field) if bases == "Enum" else ast.unparse(field)
            yield ApiEntry(f"{node.name}.{_name(field)}", shown, text, is_field=True)
    yield from _methods(node.name, [*body, *_inherited(node)])


def _as_method(member: ast.stmt, owner: ast.ClassDef, module: str) -> ast.stmt:
    """Return the definition that `get = direct(Resource.get)` stands for, or else `member`."""
    if not isinstance(member, ast.Assign):
        return member
    value = member.value
    while isinstance(value, ast.Call) and value.args:
        value = value.args[0]
    twin_name = owner.name.removeprefix("Sync")
    if twin_name != owner.name and ast.unparse(value) == f"{twin_name}.{_name(member)}":
        twin = next(each for each in _parse(_imports(module).get(twin_name, module)).body if _name(each) == twin_name)
        if isinstance(twin, ast.ClassDef) and (method := _find_method(twin, _name(member))):
            return _as_blocking(method, twin_name)
    return member


def _find_method(owner: ast.ClassDef, name: str) -> _Function | None:
    """Return a method's last definition, which follows its overloads."""
    members = reversed([*owner.body, *_inherited(owner)])
    return next((each for each in members if isinstance(each, _Function) and each.name == name), None)


def _as_blocking(method: _Function, twin_name: str) -> ast.FunctionDef:
    """Return the sync client's version of a method. It links to the twin, whose docstring has asyncio examples."""
    blocking = ast.FunctionDef(**vars(method))
    returns = ast.unparse(method.returns) if method.returns else "None"
    returns = re.sub(r"^(AsyncGenerator\[.*), None\]$", r"\1]", returns)
    blocking.returns = ast.Name(re.sub(r"^\w+", lambda word: SYNC_TYPES.get(word[0], word[0]), returns))
    link = f"{_subject_of('argosy', twin_name).stem}.md#{twin_name.lower()}{method.name}"
    blocking.body = [ast.Expr(ast.Constant(f"The blocking version of [`{twin_name}.{method.name}`]({link})."))]
    return blocking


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
        f"@{text}\n" for text in map(ast.unparse, node.decorator_list) if not text.startswith(INTERNAL_DECORATORS)
    ]
    head = f"{'async ' if isinstance(node, ast.AsyncFunctionDef) else ''}def {node.name}"
    returns = f" -> {ast.unparse(node.returns)}" if node.returns else ""
    parameters = _parameters(node.args)
    text = f"{head}({', '.join(parameters)}){returns}"
    if len(text) > MAX_SIGNATURE_COLUMNS:
        text = f"{head}(\n" + "".join(f"    {each},\n" for each in parameters) + f"){returns}"
    return "".join(decorators) + text


def _parameters(arguments: ast.arguments) -> list[str]:
    def show(parameter: ast.arg, default: ast.expr | None) -> str:
        return ast.unparse(parameter) + (f" = {ast.unparse(default)}" if default else "")

    positional = [*arguments.posonlyargs, *arguments.args]
    defaults = [*[None] * (len(positional) - len(arguments.defaults)), *arguments.defaults]
    shown = list(map(show, positional, defaults, strict=False))
    if arguments.posonlyargs:
        shown.insert(len(arguments.posonlyargs), "/")
    if arguments.vararg or arguments.kwonlyargs:
        shown.append("*" + (ast.unparse(arguments.vararg) if arguments.vararg else ""))
    shown += map(show, arguments.kwonlyargs, arguments.kw_defaults, strict=False)
    if arguments.kwarg:
        shown.append(f"**{ast.unparse(arguments.kwarg)}")
    return shown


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
def _imports(module: str) -> dict[str, str]:
    """Return the module that each of a module's imported names comes from."""
    imports = (node for node in ast.walk(_parse(module)) if isinstance(node, ast.ImportFrom))
    return {alias.name: str(node.module) for node in imports for alias in node.names}


@functools.cache
def _parse(module: str) -> ast.Module:
    spec = importlib.util.find_spec(module)
    assert spec is not None and spec.origin is not None, module
    return ast.parse(Path(spec.origin).read_text(encoding="utf-8"))


if __name__ == "__main__":
    for page_path, page_text in render_pages().items():
        page_path.write_text(page_text, encoding="utf-8")

"""Reads a scenario or its setup: scripts, manifests, kustomizations, charts, or a kuttl or Chainsaw test."""

import os
import re
import shutil
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from argosy._base.config_file.documents import decode_for_search
from argosy._base.files.pipes import is_piped
from argosy._faults.errors import SetupError
from argosy._faults.explore.settings import Action
from argosy._faults.explore.suites import chainsaw, kuttl
from argosy._faults.manifests import rendering
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests import reading

CRD: Final = "CustomResourceDefinition"
SETUP_KINDS: Final = (
    *(CRD, "Namespace", "ServiceAccount"),
    *("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"),
)
"""The kinds that install an operator rather than exercise it."""
WEBHOOK_KINDS: Final = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
MAX_LISTED: Final = 5
_SCRIPT_SUFFIXES: Final = (".sh", ".bash")
_DELETE: Final = re.compile(r"(?<![a-z])delete(?![a-z])", re.IGNORECASE)


def read_scenario(path: str, namespace: str = "default") -> tuple[list[Action], list[Action]]:
    """Read a scenario and return (setup actions to apply before the operator starts, the remaining actions).

    The setup consists of the installation objects at the start, such as namespaces and RBAC, and the first version of
    every CRD. A kuttl or Chainsaw test runs in `namespace`. Raises UserError.
    """
    if test := _find_only_test(Path(path)):
        return _read_test(test, namespace)
    setup: list[Action] = []
    actions: list[Action] = []
    defined: set[str] = set()
    for action in read_actions(path, "--scenario"):
        if action.verb != "apply":
            actions.append(action)
            continue
        installs = not actions and all(obj["kind"] in SETUP_KINDS for _, obj in action.objects)
        early = Action("apply", action.name)
        late = Action("apply", action.name)
        for where, obj in action.objects:
            is_new_crd = obj["kind"] == CRD and obj["metadata"]["name"] not in defined
            is_first_setup = not actions and obj["kind"] in SETUP_KINDS
            (early if installs or is_new_crd or is_first_setup else late).objects.append((where, obj))
            if is_new_crd:
                defined.add(obj["metadata"]["name"])
        if early.objects:
            setup.append(early)
        if late.objects:
            actions.append(late)
    if not actions:
        raise SetupError(f"--scenario {path} only installs CRDs, namespaces or RBAC; add an object for the operator")
    return setup, actions


def find_tests(files: Iterable[Path]) -> list[Path]:
    """Return the directories of the kuttl and Chainsaw tests to which any of these files belong."""
    files = list(files)
    explicit = {file.parent for file in files if file.name in chainsaw.TEST_FILES}
    numbered = {file.parent for file in files if explicit.isdisjoint(file.parents) and kuttl.is_test_file(file)}
    tests = explicit | numbered
    nested = {file.parent.parent for file in files if kuttl.is_nested_check(file) and tests.isdisjoint(file.parents)}
    return sorted(tests | nested)


def build_namespace(name: str) -> JsonObject:
    """Return the manifest of a Namespace."""
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def _find_only_test(path: Path) -> Path | None:
    if path.name in chainsaw.TEST_FILES and path.is_file():
        return path.parent
    found = find_tests(path / name for name in _list_files(path))
    tests = [test for test in found if test.is_relative_to(path)]
    if len(tests) > 1 and path not in tests:
        names = ", ".join(map(str, tests[:MAX_LISTED]))
        raise SetupError(f"--scenario {path} has {len(tests)} kuttl or Chainsaw tests; pass one, such as {names}")
    if tests and path not in tests and not all(map(tests[0].is_relative_to, path.glob("[0-9]*"))):
        raise SetupError(f"--scenario {path} has both steps and the test {tests[0]}, with assertions; pass only one")
    return next(iter(tests), None)


def _read_test(directory: Path, namespace: str) -> tuple[list[Action], list[Action]]:
    files = [directory / name for name in chainsaw.TEST_FILES if (directory / name).is_file()]
    actions = chainsaw.read_test(files[0], namespace) if files else kuttl.read_test(directory, namespace)
    if not actions:
        raise SetupError(f"the test {directory} has no steps")
    names = sorted({action.namespace for action in actions} - {"default"})
    early = [(str(directory), build_namespace(name)) for name in names]
    if actions[0].verb == "merge" and not actions[0].must_fail:
        early += [each for each in actions[0].objects if each[1]["kind"] == CRD]
    return ([Action("apply", directory.name, early)] if early else []), actions


def _list_files(root: Path) -> list[str]:
    names = (str(file.relative_to(root)) for file in root.rglob("*") if file.is_file())
    return [name for name in names if not re.search(r"(^|/)(\.|argosy-results/)", name)]


def _is_rendered(path: Path) -> bool:
    return rendering.is_kustomization(path) or rendering.is_chart(path)


def _find_step(root: Path, name: str) -> str:
    """Return the outermost kustomization or chart that has the file `name`, or else that name."""
    return str(next((parent for parent in reversed(Path(name).parents) if _is_rendered(root / parent)), name))


def read_actions(path: str, flag: str) -> list[Action]:
    """Read the manifests and scripts at `path` as one `Action` per file, sorted so that `2-b` precedes `10-a`. Raises
    UserError or OSError.
    """
    root = Path(path)
    if not root.exists():
        raise SetupError(f"{flag} {path}: no such file or directory")
    if root.name in (*reading.KUSTOMIZATION_FILES, rendering.CHART_FILE):
        root = root.parent
    if not root.is_dir() or _is_rendered(root):
        return [_read_file(root, root.name, Counter(), can_delete=False)]
    suffixes = (*reading.MANIFEST_SUFFIXES, *_SCRIPT_SUFFIXES)
    names = {_find_step(root, name) for name in _list_files(root) if name.lower().endswith(suffixes)}
    if not names:
        raise SetupError(f"{flag} {path} has no files that end in {', '.join(suffixes)}")
    generated: Counter[str] = Counter()
    actions = [_read_file(root / name, name, generated, can_delete=True) for name in sorted(names, key=_natural_key)]
    return [action for action in actions if action.objects or action.command]


def _natural_key(name: str) -> list[str]:
    """Return a sort key by which `2-b` comes before `10-a`."""
    return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def _read_file(file: Path, name: str, generated: Counter[str], *, can_delete: bool) -> Action:
    if is_piped(file):  # It has no suffix, and a script could not run more than once, so it must hold manifests.
        found = rendering.read_file(file, generated)
        if not found:
            raise SetupError(f"{file} has no manifests; check the command before the pipe")
        found.sort(key=lambda item: item.obj["kind"] not in reading.KINDS_APPLIED_FIRST)
        return Action("apply", name, [(item.where, item.obj) for item in found])
    if not file.is_dir() and file.suffix.lower() not in reading.MANIFEST_SUFFIXES:
        return Action("run", name, command=_script_command(file))
    if file.stem.lower() == "assert" or kuttl.is_test_file(file):
        raise SetupError(
            f"{file} is part of a test, and its assertions cannot be applied; "
            "pass a kuttl or Chainsaw test's directory as --scenario"
        )
    is_deletion = can_delete and bool(_DELETE.search(name))
    if file.is_file() and "generateName" in decode_for_search(file.read_bytes()):
        found = rendering.read_file(file, None if is_deletion else generated)
        found.sort(key=lambda item: item.obj["kind"] not in reading.KINDS_APPLIED_FIRST)
    else:
        found = rendering.render(file)
    return Action("delete" if is_deletion else "apply", name, [(item.where, item.obj) for item in found])


def _script_command(file: Path) -> list[str]:
    """Return the command line that runs a script, which need not be executable. Raises SetupError."""
    with file.open("rb") as stream:
        first_line = stream.readline(4096)
    path = str(file.absolute())
    if first_line.startswith(b"\x7fELF"):
        return [path]
    if first_line.endswith(b"\r\n") or first_line.startswith((b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff")):
        raise SetupError(
            f"{file} has Windows line endings or a byte order mark, which shells do not accept; convert it with "
            "dos2unix"
        )
    if first_line.startswith(b"#!"):
        return [*os.fsdecode(first_line[2:]).strip().split(maxsplit=1), path]
    return [shutil.which("bash") or "/bin/sh", "-e", path]

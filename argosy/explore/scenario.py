"""Reads a scenario or its setup: a script, a manifest, or a directory of both."""

from __future__ import annotations

import os
import re
import shlex
import shutil
from pathlib import Path
from typing import Final

from argosy.deploy.lifecycle import manifests
from argosy.explore.settings import Action, SetupError

CRD: Final = "CustomResourceDefinition"
SETUP_KINDS: Final = (
    *(CRD, "Namespace", "ServiceAccount"),
    *("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"),
)
"""The kinds that install an operator rather than exercise it."""
_SCRIPT_SUFFIXES: Final = (".sh", ".bash")
_DELETE: Final = re.compile(r"(?<![a-z])delete(?![a-z])", re.IGNORECASE)


def read_scenario(path: str) -> tuple[list[Action], list[Action]]:
    """Read a scenario and return (setup actions to apply before the operator starts, the remaining actions).

    The setup consists of the installation objects at the start, such as namespaces and RBAC, and the first version of
    every CRD. Raises UserError.
    """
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
            defined.update([obj["metadata"]["name"]] * is_new_crd)
        setup += [early] * bool(early.objects)
        actions += [late] * bool(late.objects)
    if not actions:
        raise SetupError(f"--scenario {path} only installs CRDs, namespaces or RBAC; add an object for the operator")
    return setup, actions


def read_actions(path: str, flag: str) -> list[Action]:
    """Read the manifests and scripts at `path` as one `Action` per file, sorted so that `2-b` precedes `10-a`. Raises
    UserError or OSError.
    """
    root = Path(path)
    if not root.exists():
        raise SetupError(f"{flag} {path}: no such file or directory")
    if not root.is_dir():
        return [_read_file(root, root.name, can_delete=False)]
    suffixes = (*manifests.MANIFEST_SUFFIXES, *_SCRIPT_SUFFIXES)
    files = {str(file.relative_to(root)): file for file in root.rglob("*") if file.suffix.lower() in suffixes}
    names = [name for name in files if files[name].is_file() and not re.search(r"(^|/)(\.|argosy-results/)", name)]
    if not names:
        raise SetupError(f"{flag} {path} has no files that end in {', '.join(suffixes)}")
    actions = [_read_file(files[name], name, can_delete=True) for name in sorted(names, key=_natural_key)]
    return [action for action in actions if action.objects or action.command]


def _natural_key(name: str) -> list[str]:
    """Return a sort key by which `2-b` comes before `10-a`."""
    return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def _read_file(file: Path, name: str, *, can_delete: bool) -> Action:
    if file.suffix.lower() not in manifests.MANIFEST_SUFFIXES:
        return Action("run", name, command=_script_command(file))
    if file.name in manifests.KUSTOMIZATION_FILES:
        directory = shlex.quote(str(file.parent))
        raise SetupError(f"{file} is a kustomization; use a script that runs `kubectl apply -k {directory}` instead")
    objects = [(manifest.where, manifest.obj) for manifest in manifests.read([str(file)])]
    return Action("delete" if can_delete and _DELETE.search(name) else "apply", name, objects)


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

"""Renders kustomizations and Helm charts with their own tools, and reads the resulting objects."""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from argosy._base.cluster_environment import without_overrides
from argosy._base.config_file.documents import iter_documents, parse_documents, read_text
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.errors import SetupError
from argosy._faults.manifests import charts, kustomizations
from argosy._kube import versions
from argosy._kube.objects.helm_hooks import INSTALL_EVENTS, list_hook_events
from argosy._sdk.manifests import reading
from argosy._sdk.manifests.reading import Manifest

CHART_FILE: Final = charts.CHART_FILE
RELEASE: Final = "operator"
RENDER_TIMEOUT_S: Final = 300.0
SHOWN_LINES: Final = 12
_UNSHOWN_FLAGS: Final = ("--post-renderer", "--api-versions")


def is_kustomization(path: Path) -> bool:
    """Return whether `path` is a directory with a kustomization."""
    return any((path / name).is_file() for name in reading.KUSTOMIZATION_FILES)


def is_chart(path: Path) -> bool:
    """Return whether `path` is the directory of a Helm chart."""
    return (path / CHART_FILE).is_file()


def render(path: Path, helm_flags: Sequence[str] = (), cwd: Path | None = None) -> list[Manifest]:
    """Return the objects of a kustomization, a chart or plain manifests. Raises UserError or OSError."""
    if is_kustomization(path):
        return _render_kustomization(path)
    if not is_chart(path):
        return reading.read([str(path)])
    flags = ["--include-crds", "--namespace=default", f"--kube-version={versions.current().version}.0", *helm_flags]
    rendered = _render_chart(path, flags, cwd)
    return [item for item in rendered if not (events := list_hook_events(item.obj)) or events & INSTALL_EVENTS]


def _render_kustomization(path: Path) -> list[Manifest]:
    tool = ["kustomize", "build"] if find_tool("kustomize") else ["kubectl", "kustomize"]
    helm = [f"--helm-command={found}", "--enable-helm"] if (found := find_tool("helm")) else []
    with kustomizations.mirror(path) as prefix:
        copy = f"{prefix}{path.resolve()}"
        try:
            return read_output([*tool, "--load-restrictor=LoadRestrictionsNone", *helm, copy], path)
        except SetupError as error:
            raise SetupError(str(error).replace(prefix, "")) from None


def _render_chart(chart: Path, flags: Sequence[str], cwd: Path | None) -> list[Manifest]:
    if not find_tool("helm"):
        raise SetupError(f"cannot render the chart in {chart}: Helm is not on PATH; install it")
    if not (missing := charts.list_missing(chart)):
        return read_output(["helm", "template", RELEASE, str(chart.absolute()), *flags], chart, cwd)
    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory, "chart")
        charts.copy_complete(chart, copy)
        try:
            return read_output(["helm", "template", RELEASE, str(copy), *flags], chart, cwd)
        except SetupError as error:
            hint = f"If it needs {', '.join(missing)}, run `helm dependency build {shlex.quote(str(chart))}`."
            raise SetupError(f"{str(error).replace(str(copy), str(chart))}\n{hint}") from None


def read_file(file: Path, generated: Counter[str] | None = None) -> list[Manifest]:
    """Return a file's objects, with fixed names instead of `generateName`. Raises UserError or OSError.

    `generated` counts the uses of each prefix, so that objects in several files get different names.
    """
    generated = Counter() if generated is None else generated
    documents = parse_documents(str(file), read_text(str(file)))
    for document in documents:
        metadata = document.data.get("metadata") if isinstance(document.data, dict) else None
        if isinstance(metadata, dict) and metadata.get("generateName") and not metadata.get("name"):
            prefix = str(metadata.pop("generateName"))
            generated[prefix] += 1
            metadata["name"] = f"{prefix}sample{generated[prefix] if generated[prefix] > 1 else ''}"
    return [item for document in documents for item in reading.extract_objects(document)]


def read_output(command: Sequence[str], source: Path, cwd: Path | None = None) -> list[Manifest]:
    """Run a command that renders `source`, and return its objects in the order of applying. Raises UserError."""
    # Helm takes the last of repeated keys, and charts often repeat a label.
    text = run_tool(command, f"render {source}", cwd)
    documents = iter_documents(f"{source} (rendered)", text, allows_duplicate_keys=True)
    found = [item for document in documents for item in reading.extract_objects(document)]
    return sorted(found, key=lambda item: item.obj["kind"] not in reading.KINDS_APPLIED_FIRST)


def find_tool(name: str) -> str | None:
    """Return the path of a program that is on PATH or was installed beside Argosy."""
    return shutil.which(name) or shutil.which(name, path=os.path.dirname(sys.executable))


def run_tool(
    command: Sequence[str],
    purpose: str,
    cwd: Path | None,
    timeout_s: float = RENDER_TIMEOUT_S,
    environment: Mapping[str, str] | None = None,
) -> str:
    """Run a command without access to the user's cluster, and return its output. Raises SetupError.

    `environment` has further variables.
    """
    program = find_tool(command[0])
    if program is None:
        raise SetupError(f"cannot {purpose}: {command[0]} is not on PATH; install it")
    given = GivenValues()
    # What only serves Argosy would hide the user's own arguments.
    shown = shlex.join(each for each in given.hide_command(command) if not each.startswith(_UNSHOWN_FLAGS))
    try:
        result = subprocess.run(
            [program, *command[1:]],
            cwd=cwd,
            env=without_overrides(os.environ) | {"KUBECONFIG": os.devnull, **(environment or {})},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise SetupError(f"cannot {purpose}: `{shown}` takes over {timeout_s:g} s") from None
    if result.returncode:
        output = given.redact(result.stderr or result.stdout)
        lines = [line for line in output.splitlines() if line and not line.startswith("# W")]
        raise SetupError("\n    ".join([f"cannot {purpose}: `{shown}` fails:", *lines[-SHOWN_LINES:]]))
    return result.stdout

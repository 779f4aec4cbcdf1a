"""The `kind` executable that `argosy kind-shim` writes: it runs kind's commands with Argosy.

Flags, messages and exit codes follow kind's pkg/cmd/kind, because scripts depend on them: results go to standard
output, everything else to standard error, and every failure exits with 1.
"""

import contextlib
import json
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
from argparse import Namespace
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from argosy._base import well_known, yaml_io
from argosy._base.errors import UserError
from argosy._kube import versions
from argosy.cli.clusters import docker_network, kind_commands
from argosy.cli.clusters.docker_queries import NETWORK_NAME
from argosy.cli.options import format_error, use_kubeconfig
from argosy.deploy.config import node_image
from argosy.deploy.lifecycle.credentials import kubeconfig, user_kubeconfigs
from argosy.deploy.spec import cluster
from argosy.deploy.spec.admin_kubeconfig import build_admin_kubeconfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup.docker_client import find_docker

KIND_VERSION: Final = "0.33.0"
"""The version of kind whose command line this follows."""
DEFAULT_NAME: Final = "kind"
NETWORK_VARIABLE: Final = "KIND_EXPERIMENTAL_DOCKER_NETWORK"
SKIP_VARIABLE: Final = "ARGOSY_SKIP_UNSUPPORTED"
OBJECTS_PROGRAM: Final = (sys.executable, "-P", "-m", "argosy.cli.clusters.docker_objects")


def _log(given: Namespace, message: str) -> None:
    if not given.quiet:
        print(message, file=sys.stderr)


def _build_environment() -> dict[str, str]:
    return {**os.environ, user_kubeconfigs.AS_KIND_VARIABLE: "1"}


def _run_argosy(given: Namespace, *arguments: str, capture: bool = False, text: str | None = None) -> bytes:
    """Run an Argosy command with `text` as its input. Return its output if `capture` is set. Raises UserError."""
    line = [sys.executable, "-P", "-m", "argosy.cli", *arguments]
    output = subprocess.PIPE if capture or given.quiet else sys.stderr
    data = None if text is None else text.encode()
    done = subprocess.run(line, input=data, stdout=output, env=_build_environment(), check=False)
    if done.returncode:
        raise UserError(f'`argosy {arguments[0]}` failed for cluster "{given.name}"')
    return done.stdout or b""


def _marker(name: str) -> Path:
    """Return the path of the file that marks a cluster as created by the `kind` shim.

    `kind delete clusters --all` deletes only the clusters that have this file.
    """
    return Path(Layout(name).kind_shim_marker_file)


def read_creation_time(name: str) -> float:
    """Return when the `kind` shim created or adopted a cluster. Raises OSError."""
    return _marker(name).stat().st_mtime


def list_own_clusters() -> list[str]:
    """Return the clusters that the `kind` shim created or adopted."""
    return [name for name in cluster.list_clusters() if _marker(name).exists()]


def _list_nodes(name: str) -> list[str]:
    config = cluster.load_config(Layout(name))
    return [node.name for node in config.nodes] if config else []


def _connect_containers(name: str) -> None:
    """Add the names of the containers that are on Docker's network `kind` already to a cluster.

    They may be left over from other work, so a failure is only printed.
    """
    if containers := docker_network.list_names_by_address(find_docker()):
        subprocess.run([*OBJECTS_PROGRAM, "connect", json.dumps(containers), name], check=False)


def _load_config(given: Namespace, path: str) -> tuple[list[str], str | None]:
    """Validate a configuration file, and take the cluster's name from it unless one was given.

    Return the flags for `argosy up`, and the text for its standard input if it cannot read the file itself.
    """
    from argosy._base.config_file.documents import STANDARD_INPUT, read_text
    from argosy._base.config_file.schema import UnsupportedSettingsError
    from argosy.deploy.config import file

    # A pipe can be read only once.
    text = read_text(path) if path == STANDARD_INPUT or not os.path.isfile(path) else None
    version = node_image.select_version("", "".join(given.image[-1:]))
    skip = given.skip_unsupported or os.environ.get(SKIP_VARIABLE, "").lower() in ("1", "true", "yes")
    try:
        settings = file.load_settings(path, given.name, skip=skip, version=version, text=text)
    except UnsupportedSettingsError as error:
        # The command is often in a script that the user cannot edit.
        raise UserError(error.describe(f"set {SKIP_VARIABLE}=1")) from None
    given.name = given.name or settings.name
    return [f"--config={path if text is None else STANDARD_INPUT}", *(["--skip-unsupported"] if skip else [])], text


def _create_cluster(given: Namespace) -> None:
    path = (given.config or [""])[-1]
    flags, text = _load_config(given, path) if path else (["--like-kind"], None)
    given.name = name = given.name or DEFAULT_NAME
    if name in cluster.list_clusters():
        raise UserError(f'failed to create cluster: node(s) already exist for a cluster with the name "{name}"')
    flags += ["--strict-version"] if given.strict_version else []
    flags += ["--no-strict-version"] if given.no_strict_version else []
    flags += ["--disable-network-policy"] if given.disable_network_policy else []
    flags += [f"--image={image}" for image in given.image[-1:] if image]
    flags += [f"--wait={wait}" for wait in given.wait[-1:] if not re.fullmatch(r"0[smh]?", wait)]
    if os.environ.get(NETWORK_VARIABLE, "") not in ("", NETWORK_NAME):
        print(f"Note: {NETWORK_VARIABLE} is ignored, because clusters share the network kind.", file=sys.stderr)
    marker = _marker(name)
    _log(given, f'Creating cluster "{name}" ...')
    try:
        hidden = _run_argosy(given, "up", f"--name={name}", *flags, text=text).decode(errors="replace")
        # Even a quiet run must say if the cluster differs from the one that was requested.
        lines = hidden.splitlines(keepends=True)
        sys.stderr.writelines(line for line in lines if line.startswith(("Note: ", "::warning::")))
    except UserError:
        # A marker that exists already belongs to a concurrent command, which created the cluster first.
        if not given.retain and not marker.exists():
            _run_argosy(given, "down", f"--name={name}", capture=True)
        raise
    finally:
        if name in cluster.list_clusters():
            with contextlib.suppress(FileNotFoundError):
                marker.touch()
    _export_kubeconfig(given)
    _connect_containers(name)
    flag = "".join(f" --kubeconfig {path}" for path in given.kubeconfig[-1:] if path)
    _log(given, f"You can now use your cluster with:\n\nkubectl cluster-info --context kind-{name}{flag}\n")


def _delete_cluster(given: Namespace) -> None:
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.spec.ownership import Contents

    _log(given, f'Deleting cluster "{given.name}" ...')
    nodes: list[str] = []
    # kind leaves an emptied kubeconfig. `argosy down` would delete it, and reports any problem with either file.
    with contextlib.suppress(cluster.ConfigError, kubeconfig.KubeconfigError):
        nodes = _list_nodes(given.name)
        if cleanup.classify(layout := Layout(given.name)) is Contents.CLUSTER:
            user_kubeconfigs.remove_cluster_context(os.environ, layout, keep_files=True)
    _run_argosy(given, "down", f"--name={given.name}", capture=True)
    if nodes:
        _log(given, f"Deleted nodes: {_format_list(nodes)}")


def _delete_clusters(given: Namespace) -> None:
    if not given.all and not given.arguments:
        raise UserError("no cluster names provided")
    names = list_own_clusters() if given.all else given.arguments
    for given.name in names:
        _delete_cluster(given)
    _log(given, f"Deleted clusters: {_format_list(names)}")


def _format_list(names: Sequence[str]) -> str:
    return "[" + " ".join(f'"{name}"' for name in names) + "]"


def _print_names(given: Namespace, names: Sequence[str], if_empty: str) -> None:
    if names:
        print(*names, sep="\n")
    else:
        _log(given, if_empty)


def _get_clusters(given: Namespace) -> None:
    _print_names(given, list_own_clusters(), "No kind clusters found.")


def _get_nodes(given: Namespace) -> None:
    if given.all_clusters:
        nodes = [node for name in list_own_clusters() for node in _list_nodes(name)]
        _print_names(given, nodes, "No kind nodes for any cluster.")
    else:
        _print_names(given, _list_nodes(given.name), f'No kind nodes found for cluster "{given.name}".')


def _build_kubeconfig(given: Namespace) -> dict[str, Any]:
    """Return the cluster's admin kubeconfig with its entries named as kind would name them (`kind-NAME`)."""
    flags = ["--internal"] if getattr(given, "internal", False) else []
    printed = _run_argosy(given, "export", "kubeconfig", f"--name={given.name}", *flags, capture=True)
    server = yaml_io.load_kubeconfig(printed)["clusters"][0]["cluster"]["server"]
    name = kubeconfig.kind_context_name(given.name)
    return build_admin_kubeconfig(given.name, server, Layout(given.name), name)


def _get_kubeconfig(given: Namespace) -> None:
    print(yaml_io.dump(_build_kubeconfig(given), sort_keys=False).decode())


def _export_kubeconfig(given: Namespace) -> None:
    config = _build_kubeconfig(given)
    server = config["clusters"][0]["cluster"]["server"]
    notes = user_kubeconfigs.add_cluster_context(_build_environment(), Layout(given.name), server)
    sys.stderr.writelines(f"{note}\n" for note in notes)
    if getattr(given, "adopt", False):
        _marker(given.name).touch()
        _connect_containers(given.name)
    _log(given, f'Set kubectl context to "{config["current-context"]}"')


def _export_logs(given: Namespace) -> None:
    if len(given.arguments) > 1:
        raise UserError(f"accepts at most 1 arg(s), received {len(given.arguments)}")
    if given.name not in cluster.list_clusters():
        raise UserError(f'unknown cluster "{given.name}"')
    directory = given.arguments[0] if given.arguments else tempfile.mkdtemp()
    if os.path.isdir(directory) and os.listdir(directory):  # Argosy exports only into an empty directory.
        directory = tempfile.mkdtemp(prefix=f"{given.name}-", dir=directory)
    _log(given, f'Exporting logs for cluster "{given.name}" to:')
    print(directory, flush=True)
    _run_argosy(given, "export", "logs", f"--name={given.name}", "--", directory)


def _load_images(given: Namespace) -> None:
    if not given.arguments:
        raise UserError("a list of image names or archives is required")
    if not _list_nodes(given.name):
        raise UserError(f'no nodes found for cluster "{given.name}"')
    nodes = [f"--node={node}" for item in given.nodes for node in item.split(",") if node]
    _run_argosy(given, "image", "load", f"--name={given.name}", *nodes, "--", *given.arguments)


def _build_node_image(given: Namespace) -> None:
    """Make the image's name select the release that was to be built. Raises UserError for any other source."""
    found = re.fullmatch(r"v?(\d+\.\d+)\.\d+", given.source)
    if not found or (version := found[1]) not in versions.VERSIONS:
        raise UserError(
            "Argosy cannot build node images; it accepts only `build node-image vX.Y.Z` for the versions that it "
            f"emulates: {', '.join(versions.VERSIONS)}"
        )
    node_image.record_build(given.image, version)
    _log(given, f"No image was built, because Argosy emulates Kubernetes {version} for {given.image} without one.")


_HANDLERS: Final[dict[str, Callable[[Namespace], None]]] = {
    "create cluster": _create_cluster,
    "delete cluster": _delete_cluster,
    "delete clusters": _delete_clusters,
    "get clusters": _get_clusters,
    "get nodes": _get_nodes,
    "get kubeconfig": _get_kubeconfig,
    "export kubeconfig": _export_kubeconfig,
    "export logs": _export_logs,
    "load docker-image": _load_images,
    "load image-archive": _load_images,
}


def _split_command(arguments: Sequence[str]) -> tuple[str, list[str]]:
    """Split a kind command line into (the command, such as `create cluster`, the other arguments).

    As in kind, flags may precede the command.
    """
    words: list[str] = []
    rest: list[str] = []
    is_value = False
    for argument in arguments:
        is_word = len(words) < 2 and not is_value and not argument.startswith("-")
        (words if is_word else rest).append(argument)
        is_value = not is_value and kind_commands.takes_value(argument)
    return " ".join(words), rest


def _dispatch(arguments: Sequence[str]) -> None:
    command, rest = _split_command(arguments)
    version = os.environ.get("ARGOSY_KIND_VERSION") or KIND_VERSION
    if not command and "--version" in rest:
        print(f"kind version {version}")
    elif command == "version":
        machine = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
        print(version if {"-q", "--quiet"} & {*rest} else f"kind v{version} argosy linux/{machine}")
    elif command.partition(" ")[0] in ("", "help") or {"-h", "--help"} & {*rest}:
        print("This kind runs Argosy. Every command takes --name and --quiet.\n\nUsage:")
        for name in _HANDLERS:
            print(" ".join(["  kind", name, *(f"[{flag}]" for flag in kind_commands.FLAGS[name])]))
    elif command == "build node-image":
        _build_node_image(kind_commands.parse_build_arguments(rest))
    elif command not in _HANDLERS:
        raise UserError(
            f'unknown command "{command}" for "kind"; Argosy\'s kind has: {", ".join(_HANDLERS)}, version'
        )
    else:
        given = kind_commands.parse_arguments(command, rest)
        given.name = given.name or os.environ.get("KIND_CLUSTER_NAME", "")
        if command != "create cluster":  # Its configuration file may name the cluster.
            given.name = given.name or DEFAULT_NAME
        for path in getattr(given, "kubeconfig", [])[-1:]:
            use_kubeconfig(path)
        _HANDLERS[command](given)


def main(arguments: Sequence[str]) -> int:
    """Run a kind command line and return its exit code."""
    try:
        _dispatch(arguments)
    except (UserError, ValueError, OSError) as error:
        print(f"ERROR: {format_error(error)}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    return 0


if __name__ == "__main__":
    os.environ.update(well_known.SAFE_PATH_ENV)
    sys.exit(main(sys.argv[1:]))

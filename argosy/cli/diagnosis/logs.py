"""`argosy logs COMPONENT`: prints the logs of a cluster's processes, by Argosy's or Kubernetes' name for them."""

import contextlib
import os
import re
import sys
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated, Final

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, no_logs_message

PROCESS_BY_UPSTREAM_NAME: Final = {
    "kubelet": "agent",
    "kube-proxy": "proxy",
    "kube-apiserver": "apiserver",
    "kube-scheduler": "scheduler",
    "kube-controller-manager": "controllers",
    "coredns": "dns",
    "kube-dns": "dns",
    "metrics-server": "metrics",
    "cluster-autoscaler": "autoscaler",
}
"""Maps the names of Kubernetes components to the Argosy processes that do their job."""
_API_ONLY: Final = "control-plane"
"""The single process of an API-only cluster, which runs the components in `_IN_API_ONLY`."""
_IN_API_ONLY: Final = ("etcd", "apiserver", "controllers", "scheduler")
_FOLLOW_POLL_S: Final = 0.25
_NUMBER: Final = re.compile(r"-\d+$")


def register(app: typer.Typer) -> None:
    """Add the `argosy logs` command to the CLI."""
    app.command("logs")(logs)


def logs(
    component: Annotated[
        str,
        typer.Argument(
            help="A Kubernetes component (kubelet, kube-apiserver, kube-scheduler, kube-controller-manager, "
            "kube-proxy, coredns, etcd) or a process from `argosy status`, such as etcd-1."
        ),
    ],
    name: NameOption = DEFAULT_NAME,
    follow: Annotated[
        bool, typer.Option("-f", "--follow", help="Keep printing new lines as they are written.")
    ] = False,
    lines: Annotated[
        int, typer.Option("-n", "--tail", help="Number of lines to show from the end of each log. -1 shows all.")
    ] = -1,
) -> None:
    """Show the logs of the kubelet, etcd or another component.

    If the component has several instances, each log is shown under its own header. Select one with a name such as
    node-2/kubelet or etcd-1. Logs remain available after a process has exited.
    """
    from argosy.deploy.spec.layout import Layout

    folder = Path(Layout(name).log_dir)
    if not folder.is_dir():
        raise FileNotFoundError(no_logs_message(name))
    processes = find_matching_processes(component, folder)
    there = [path for process in processes for path in _files(process, folder)]
    if not there:
        names = ", ".join(_processes(folder))
        raise FileNotFoundError(f"{component} has no log in {folder}; available logs: {names or 'none'}")
    shown = [path for path in there if follow or path.stat().st_size or Path(f"{path}.1").exists()] or there[:1]
    try:
        for data in read_logs(shown, lines, has_headers=len(processes) > 1, follow=follow):
            sys.stdout.buffer.write(data)
            sys.stdout.buffer.flush()
    except BrokenPipeError:
        # A reader such as `head` has had enough. Python would report the same error again when it exits.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def read_logs(paths: Sequence[Path], lines: int, *, has_headers: bool, follow: bool) -> Iterator[bytes]:
    """Yield the last lines of each log, or all that are kept if `lines` is negative, in the format of `tail`."""
    from argosy._base.logs.reading import LogReader

    last: Path | None = None

    def switch_to(path: Path) -> bytes:
        nonlocal last
        before, last = last, path
        if not has_headers or before == path:
            return b""
        return (b"\n" if before else b"") + b"==> " + os.fsencode(path) + b" <==\n"

    with contextlib.ExitStack() as stack:
        readers = {path: stack.enter_context(contextlib.closing(LogReader(str(path)))) for path in paths}
        for path, reader in readers.items():
            if lines < 0:
                reader.seek_oldest()
            else:
                reader.seek_tail(lines)
            yield switch_to(path)
            yield from iter(reader.read, b"")
        while follow:
            found = [(path, data) for path, reader in readers.items() if (data := reader.read())]
            yield from (switch_to(path) + data for path, data in found)
            if not found:
                threading.Event().wait(_FOLLOW_POLL_S)


def find_matching_processes(component: str, directory: Path) -> list[str]:
    """Return the processes with a log in `directory` that `component` names.

    An exact process name wins. Otherwise upstream's names are translated, and a name without a number or a node
    matches every instance: `kubelet` matches `node-1/agent` and `node-2/agent`.
    """
    if _files(component, directory):
        return [component]
    node, _, name = component.rpartition("/")
    kind = _NUMBER.sub("", name)
    wanted = PROCESS_BY_UPSTREAM_NAME.get(kind, kind) + name.removeprefix(kind)
    found = []
    for process in _processes(directory):
        its_node, _, its_name = process.rpartition("/")
        if node in ("", its_node) and wanted in (its_name, _NUMBER.sub("", its_name)):
            found.append(process)
    if not found and not node and wanted in _IN_API_ONLY and _files(_API_ONLY, directory):
        return [_API_ONLY]
    return found


def _processes(directory: Path) -> list[str]:
    return sorted({str(path.relative_to(directory).with_suffix("")) for path in directory.rglob("*.log")})


def _files(process: str, directory: Path) -> list[Path]:
    """Return the process's stderr file and log file, if they exist inside `directory`."""
    files = [directory / f"{process}{suffix}" for suffix in (".err", ".log")]
    return [path for path in files if path.is_file() and path.resolve().is_relative_to(directory)]

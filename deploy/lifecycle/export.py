"""Implements `argosy export logs`: saves logs, objects and host facts, even of a broken or stopped cluster.

Everything is redacted as in a recording, and only the owner can read the result. Audit logs are left out because they
can hold Secrets. Symlinks are not followed, because a pod can write to its node's logs.
"""

import contextlib
import gzip
import io
import itertools
import json
import os
import platform
import re
import shutil
import stat
import subprocess
import zlib
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from argosy._base.errors import UserError
from argosy._base.logs.reading import POSSIBLE_LOSS_NOTICE
from argosy._diagnosis.recording import private_files, redaction
from argosy._diagnosis.recording.log_files import copy_redacted
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.kinds.kind import Kind
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.deploy.lifecycle.known_secrets import load_secret_values
from argosy.deploy.linux import cgroups
from argosy.deploy.machine import kubectl, packages
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.log_directory import AUDIT_LOG_PATTERN

EXPORTED_RESOURCES: Final = (
    *("nodes", "namespaces", "pods", "events", "services", "endpointslices", "persistentvolumes"),
    *("persistentvolumeclaims", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs", "cronjobs"),
    *("ingresses", "networkpolicies", "horizontalpodautoscalers", "leases"),
)
"""The resources that are exported as tables. Those in WHOLE are also exported in full."""
FULLY_EXPORTED_RESOURCES: Final = ("nodes", "pods", "events")
_IN_URL: Final = re.compile(r"(?<=://)[^/@\s\"]+(?=@)")
_NAMED: Final = re.compile(
    r"""((?:password|token|secret|auth)\w*(?:\\?["'])?\s*[=:]\s*(?:\\?["'])?)[^"'\\,]+""", re.IGNORECASE
)
"""Matches secret values in flags and containerd settings, which are quoted inside the configuration."""
_PROGRAMS: Final = (
    *(["containerd", "--version"], ["crun", "--version"], ["runc", "--version"], ["iptables", "--version"]),
    *(["nft", "--version"], ["ip", "-V"], ["nginx", "-v"], ["kubectl", "version", "--client"]),
)


class ExportError(UserError):
    """The export directory cannot be used. The message names it."""


def create_export_dir(folder: str) -> None:
    """Create the directory for `argosy export logs`. Raises ExportError if that fails or the directory is not empty.

    It must be empty because everything in it is later handed over to the user who ran `sudo`.
    """
    try:
        os.makedirs(folder, exist_ok=True)
        if os.listdir(folder):
            raise ExportError(f"{folder} is not empty: choose a new directory")
        if os.stat(folder).st_uid == os.geteuid() or os.geteuid() == 0:
            private_files.make_private_directory(folder)
    except OSError as error:
        raise ExportError(f"{folder}: {error.strerror}") from None


def copy_logs(layout: Layout, folder: str) -> int:
    """Copy process logs to `processes/` and pod logs to `pods/NODE/`, and return the number of files."""
    copied = _copy(layout, layout.log_dir, folder, "processes")
    nodes = layout.nodes_dir
    if os.path.isdir(nodes):
        for node in sorted(os.listdir(nodes)):
            copied += _copy(layout, f"{nodes}/{node}/var/log/pods", folder, f"pods/{node}")
    return copied


def _copy(layout: Layout, source: str, folder: str, place: str) -> int:
    """Copy the log files under `source` to `FOLDER/PLACE` with credentials redacted, and return how many were copied.

    Symlinks and audit logs are skipped.
    """
    copied = 0
    for above, _, names in os.walk(source):
        # A `.tmp` file is a log that is being compressed.
        wanted = [name for name in names if not AUDIT_LOG_PATTERN.search(name) and not name.endswith(".tmp")]
        # A log's files are opened together, because a rotation during the slow copy would rename one out of sight.
        for _, rotations in itertools.groupby(sorted(wanted), lambda name: name.partition(".log")[0]):
            with contextlib.ExitStack() as stack:
                opened = {name: _open_log(os.path.join(above, name), stack) for name in rotations}
                for name, log in opened.items():
                    if log is not None:
                        at = os.path.normpath(os.path.join(folder, place, os.path.relpath(above, source), name))
                        private_files.make_private_directories(os.path.normpath(folder), os.path.dirname(at))
                        load_secret_values(layout)
                        _copy_file(*log, at)
                        copied += 1
    return copied


def _open_log(path: str, stack: contextlib.ExitStack) -> tuple[io.BufferedReader, int] | None:
    """Return an open log and its size, or None if it is not a regular file or was rotated away."""
    try:
        found = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return None
    reader, status = stack.enter_context(open(found, "rb")), os.fstat(found)  # noqa: SIM115  # the stack closes it
    return (reader, status.st_size) if stat.S_ISREG(status.st_mode) else None


def _copy_file(reader: io.BufferedReader, size_bytes: int, target: str) -> None:
    """Copy and redact a log, which had this size when it was opened."""
    with open(target, "wb", opener=private_files.private_opener) as writer:
        if not target.endswith(".gz"):
            copy_redacted(reader, writer)
            if os.fstat(reader.fileno()).st_size < size_bytes:  # A rotation has emptied it.
                writer.write(b"\n" + POSSIBLE_LOSS_NOTICE)
            return
        with gzip.open(reader) as plain, gzip.open(writer, "wb", compresslevel=1) as compressed:
            try:
                copy_redacted(plain, compressed)
            except EOFError, zlib.error, gzip.BadGzipFile:
                compressed.write(b"\n[the rest of this log is missing, because its archive is damaged]\n")


def write_file(path: str, text: str) -> None:
    """Write text that is already redacted to a file that only its owner can read."""
    with open(path, "w", encoding="utf-8", errors="backslashreplace", opener=private_files.private_opener) as file:
        file.write(text)


def redacted_config(layout: Layout) -> str:
    """Return the cluster's configuration with passwords redacted. Raises OSError."""
    with open(layout.config_file, encoding="utf-8") as file:
        return redact_text(_NAMED.sub(r"\1…", _IN_URL.sub("…", file.read())))


async def list_objects(api: Client, found: dict[str, list[JsonObject]]) -> None:
    """List the API objects for `argosy export logs`, and store them in `found` by resource name, such as `pods`.

    If a request raises ApiError, `found` keeps what was listed so far.
    """
    for plural in EXPORTED_RESOURCES:
        kind = _kind(plural)
        found[plural] = (await api.resource(kind.group, kind.version, plural).list()).items


def write_objects(found: Mapping[str, list[JsonObject]], folder: str, now_s: float) -> None:
    """Write a table like that of `kubectl get -A -o wide` for each resource that has objects."""
    private_files.make_private_directory(f"{folder}/objects")
    for plural, listed in found.items():
        if not listed:
            continue
        kind = _kind(plural)
        items = [redaction.redact_json({"kind": kind.kind, **item}) for item in listed]
        write_file(f"{folder}/objects/{plural}.txt", "".join(f"{line}\n" for line in _table(kind, items, now_s)))
        if plural in FULLY_EXPORTED_RESOURCES:
            whole = {"apiVersion": "v1", "kind": "List", "items": items}
            write_file(f"{folder}/objects/{plural}.json", json.dumps(whole, indent=1))


def _kind(plural: str) -> Kind:
    return next(kind for kind in BUILTIN_KINDS if kind.plural == plural)


def _table(kind: Kind, items: list[JsonObject], now_s: float) -> Iterator[str]:
    lines = [["NAMESPACE", *(column.name.upper() for column in kind.table_columns)]]
    for item in items:
        cells = (column.value(item, now_s) for column in kind.table_columns)
        lines.append([item["metadata"].get("namespace", "-"), *("" if cell is None else str(cell) for cell in cells)])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        yield "   ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()


def describe_host(version: str) -> str:
    """Return the host facts for a bug report: versions, kernel, resources and cgroups."""
    pages, page_bytes = os.sysconf("SC_PHYS_PAGES"), os.sysconf("SC_PAGE_SIZE")
    disk = shutil.disk_usage("/var/lib")
    found = cgroups.list_hierarchies()
    lines = [
        version,
        f"Python {platform.python_version()} on {packages.detect_distribution().name}, {platform.machine()}",
        f"kernel {platform.release()} {platform.version()}",
        f"{os.cpu_count()} CPUs, {pages * page_bytes >> 20} MiB of memory",
        f"/var/lib: {disk.free >> 20} MiB of {disk.total >> 20} free",
        f"cgroups: version {2 if cgroups.is_unified(found) else 1}",
        f"missing: {', '.join(packages.missing_requirements(optional=True)) or 'nothing'}",
        *(_first_line(command) for command in _PROGRAMS),
    ]
    return "\n".join(lines) + "\n"


def _first_line(command: list[str]) -> str:
    try:
        if command[0] == "kubectl":
            kubectl.which()  # This verifies the packaged one before it runs.
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    except (OSError, subprocess.TimeoutExpired, kubectl.ChecksumMismatch) as error:
        return f"{command[0]}: {error}"
    return f"{command[0]}: {next(iter((done.stdout or done.stderr).splitlines()), '')}"


def chown_to_sudo_user(folder: str, environment: Mapping[str, str]) -> None:
    """Recursively change the owner of a directory or file to the user who ran `sudo`, if any."""
    uid, gid = environment.get("SUDO_UID", ""), environment.get("SUDO_GID", "")
    if os.geteuid() != 0 or not uid.isdecimal() or not gid.isdecimal():
        return
    change: Callable[[str], None] = lambda path: os.chown(path, int(uid), int(gid), follow_symlinks=False)  # noqa: E731
    change(folder)
    for above, folders, names in os.walk(folder):
        for name in (*folders, *names):
            change(os.path.join(above, name))

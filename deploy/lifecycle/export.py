"""What a bug report or a CI job keeps of a cluster, of a broken or stopped one too: `argosy export logs`.

Logs, tables of objects, facts of the machine. Everything is redacted as a recording is, and only the owner can read
the result. Audit logs, which can hold Secrets, stay out. A pod can write to its node's logs, so links there are not
followed.
"""

from __future__ import annotations

import contextlib
import gzip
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

from argosy.base.errors import UserError
from argosy.client import Client
from argosy.deploy.linux import cgroups
from argosy.deploy.machine import kubectl, packages
from argosy.deploy.spec.layout import Layout
from argosy.kinds import ALL
from argosy.kinds.kind import Kind
from argosy.objects.types import JsonObject
from argosy.recording import private_files, redaction
from argosy.recording.log_files import copy_redacted
from argosy.recording.text_redaction import redact_text

OBJECTS: Final = (
    *("nodes", "namespaces", "pods", "events", "services", "endpointslices", "persistentvolumes"),
    *("persistentvolumeclaims", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs", "cronjobs"),
    *("ingresses", "networkpolicies", "horizontalpodautoscalers", "leases"),
)
"""What is listed. Nodes, pods and events, which tell the most, come whole, too."""
WHOLE: Final = ("nodes", "pods", "events")
AUDIT_LOG: Final = re.compile(r"-audit\.log(\.\d+)?$|-audit-")
_IN_URL: Final = re.compile(r"(?<=://)[^/@\s\"]+(?=@)")
_NAMED: Final = re.compile(
    r"""((?:password|token|secret|auth)\w*(?:\\?["'])?\s*[=:]\s*(?:\\?["'])?)[^"'\\,]+""", re.IGNORECASE
)
"""Values of flags and of containerd's settings, which stand quoted within the configuration."""
_PROGRAMS: Final = (
    *(["containerd", "--version"], ["crun", "--version"], ["runc", "--version"], ["iptables", "--version"]),
    *(["nft", "--version"], ["ip", "-V"], ["nginx", "-v"], ["kubectl", "version", "--client"]),
)


class ExportError(UserError):
    """The folder cannot be written to; the message names it."""


def make_folder(folder: str) -> None:
    """It must be new or empty: nothing that was there is mixed in, or given to another owner. Raises ExportError."""
    try:
        os.makedirs(folder, exist_ok=True)
        if os.listdir(folder):
            raise ExportError(f"{folder} is not empty: give a new folder")
        if os.stat(folder).st_uid == os.geteuid() or os.geteuid() == 0:
            private_files.make_directory(folder)
    except OSError as error:
        raise ExportError(f"{folder}: {error.strerror}") from None


def copy_logs(layout: Layout, folder: str) -> int:
    """Of processes to `processes/`, of pods to `pods/NODE/`, laid as on a node; how many files."""
    copied = _copy(layout.logs, folder, "processes")
    nodes = f"{layout.state}/nodes"
    for node in sorted(os.listdir(nodes)) if os.path.isdir(nodes) else ():
        copied += _copy(f"{nodes}/{node}/var/log/pods", folder, f"pods/{node}")
    return copied


def _copy(source: str, folder: str, place: str) -> int:
    """Files as such; neither links nor what they lead to, nor audit logs."""
    copied = 0
    for above, _, names in os.walk(source):
        for name in names:
            if AUDIT_LOG.search(name) or name.endswith(".tmp"):  # A log that is being compressed.
                continue
            at = os.path.normpath(os.path.join(folder, place, os.path.relpath(above, source), name))
            private_files.make_directories_below(os.path.normpath(folder), os.path.dirname(at))
            copied += _copy_file(os.path.join(above, name), at)
    return copied


def _copy_file(source: str, target: str) -> bool:
    """Whether it was a file. One that is gone by now was rotated away."""
    try:
        found = os.open(source, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return False
    with open(found, "rb") as reader:
        if not stat.S_ISREG(os.fstat(found).st_mode):
            return False
        with open(target, "wb", opener=private_files.opener) as writer:
            if not source.endswith(".gz"):
                copy_redacted(reader, writer)
                return True
            # A damaged archive is copied as far as it can be read.
            with (
                contextlib.suppress(EOFError, zlib.error, gzip.BadGzipFile),
                gzip.open(reader) as plain,
                gzip.open(writer, "wb", compresslevel=1) as compressed,
            ):
                copy_redacted(plain, compressed)
    return True


def write_file(path: str, text: str) -> None:
    """Write text that is already redacted to a file that only its owner can read."""
    with open(path, "w", encoding="utf-8", errors="backslashreplace", opener=private_files.opener) as file:
        file.write(text)


def configuration(layout: Layout) -> str:
    """What the cluster is to be, without passwords. Raises OSError."""
    with open(layout.config_file, encoding="utf-8") as file:
        return redact_text(_NAMED.sub(r"\1…", _IN_URL.sub("…", file.read())))


async def list_objects(api: Client, found: dict[str, list[JsonObject]]) -> None:
    """Into `found`, by their plural, as far as the API answers. Raises ApiError."""
    for plural in OBJECTS:
        kind = _kind(plural)
        found[plural] = (await api.resource(kind.group, kind.version, plural).list()).items


def write_objects(found: Mapping[str, list[JsonObject]], folder: str, now_s: float) -> None:
    """A table for each plural that has objects, as `kubectl get -A -o wide` shows it."""
    private_files.make_directory(f"{folder}/objects")
    for plural, listed in found.items():
        if not listed:
            continue
        kind = _kind(plural)
        items = [redaction.scrub({"kind": kind.kind, **item}) for item in listed]
        write_file(f"{folder}/objects/{plural}.txt", "".join(f"{line}\n" for line in _table(kind, items, now_s)))
        if plural in WHOLE:
            whole = {"apiVersion": "v1", "kind": "List", "items": items}
            write_file(f"{folder}/objects/{plural}.json", json.dumps(whole, indent=1))


def _kind(plural: str) -> Kind:
    return next(kind for kind in ALL if kind.plural == plural)


def _table(kind: Kind, items: list[JsonObject], now_s: float) -> Iterator[str]:
    lines = [["NAMESPACE", *(column.name.upper() for column in kind.table)]]
    for item in items:
        cells = (column.value(item, now_s) for column in kind.table)
        lines.append([item["metadata"].get("namespace", "-"), *("" if cell is None else str(cell) for cell in cells)])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        yield "   ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()


def machine_facts(version: str) -> str:
    """Versions, kernel, sizes, control groups: what bug reports are asked for."""
    pages, page_bytes = os.sysconf("SC_PHYS_PAGES"), os.sysconf("SC_PAGE_SIZE")
    disk = shutil.disk_usage("/var/lib")
    found = cgroups.hierarchies()
    lines = [
        version,
        f"Python {platform.python_version()} on {packages.distribution().name}, {platform.machine()}",
        f"kernel {platform.release()} {platform.version()}",
        f"{os.cpu_count()} CPUs, {pages * page_bytes >> 20} MiB of memory",
        f"/var/lib: {disk.free >> 20} MiB of {disk.total >> 20} free",
        f"control groups: version {2 if cgroups.is_unified(found) else 1}",
        f"lacking: {', '.join(packages.missing(optional=True)) or 'nothing'}",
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


def give(folder: str, environment: Mapping[str, str]) -> None:
    """With all that is in it, or a file, to whoever typed `sudo`, if anyone did."""
    uid, gid = environment.get("SUDO_UID", ""), environment.get("SUDO_GID", "")
    if os.geteuid() != 0 or not uid.isdecimal() or not gid.isdecimal():
        return
    change: Callable[[str], None] = lambda path: os.chown(path, int(uid), int(gid), follow_symlinks=False)  # noqa: E731
    change(folder)
    for above, folders, names in os.walk(folder):
        for name in (*folders, *names):
            change(os.path.join(above, name))

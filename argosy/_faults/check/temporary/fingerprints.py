"""Digests the inputs of a shard, so that `argosy judge` can tell whether several shards have checked the same thing.

The digests are the same on machines that have the inputs at other paths. Those of charts come from their files,
because a rendering may have random passwords.
"""

import hashlib
import json
import os
import tarfile
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import IO, Final

from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.options import BY_FLAG, CheckOptions, Installation
from argosy._faults.check.options.option import Kind
from argosy._faults.check.options.replay import list_flags
from argosy._faults.check.options.values import hide_value
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.manifests.charts import MAX_DEPTH
from argosy._faults.report.files import DEFAULT_DIRECTORY
from argosy._kube.versions.releases import RELEASE

_CHART_PARTS: Final = ("Chart.yaml", "requirements.yaml", "values.yaml", "templates", "crds", "charts")
_LOCK_FILES: Final = ("Chart.lock", "requirements.lock")
"""They have the time of their making, and what they lock is under `charts`."""
_SCRIPT_SUFFIXES: Final = (".sh", ".py", ".js", ".mjs", ".ts", ".rb", ".lua", ".sql", ".yaml", ".yml")
_MACHINES_OWN: Final = ("--jobs", "--no-uplink", "--no-fixes")
"""The flags that change no outcome, so that each machine may have its own."""


def digest_options(options: CheckOptions) -> dict[str, str]:
    """Return the digests of what a shard knows before it installs anything. Raises OSError."""
    texts, files = [], [*options.protos]
    for flag, value in list_flags(options):
        option, text = BY_FLAG[flag], value or ""
        if option.kind in (Kind.COMMAND, Kind.REQUEST):
            files += _list_read(text.replace("'", " ").split())
        if option.kind is Kind.HEADER:  # Each job may have a token of its own.
            text = hide_value(option, text, GivenValues())
        if option.is_replayed and flag not in _MACHINES_OWN:
            texts.append([flag, "" if option.kind in (Kind.SOURCE, Kind.INPUT, Kind.IMAGE) else text])
    accepted = sorted(each.finding for each in options.file.accepted) if options.file else []
    files += filter(os.path.isfile, options.installation.released_values if options.installation else ())
    return {
        "Argosy's release": RELEASE,
        "their options": _digest([texts, accepted]),
        "the files of their requests and commands": _digest(list(map(_read, files))),
    }


def _list_read(words: Sequence[str]) -> Iterator[str]:
    """Yield the scripts and bodies among some words. Other files may be a command's output, which differs."""
    directory = words[2] if words[:2] == ["env", "-C"] and words[2:] else ""  # That of a file which is extended.
    for word in words:
        path = os.path.join(directory, word.rpartition("@")[2])
        is_program = os.access(path, os.X_OK) and not os.path.isabs(path)
        if ("@" in word or path.endswith(_SCRIPT_SUFFIXES) or is_program) and os.path.isfile(path):
            yield path


def digest_sources(sources: Sources, installation: Installation) -> dict[str, str]:
    """Return the digest of the charts, values, manifests and patches. Raises OSError."""
    parts = [
        [sorted(_list_chart(Path(each.chart.path))), list(map(_read, each.chart.source.values))]
        if each.chart
        else each.objects
        for each in sources.parts
    ]
    return {"their charts, values or manifests": _digest([parts, list(map(_read, installation.patches))])}


def digest_images(ids: Iterable[str | None]) -> dict[str, str]:
    """Return the digest of the builds of `--image`."""
    return {"the builds of --image": _digest(sorted(filter(None, ids)))}


def _list_chart(chart: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and the digest of each file that a chart's rendering can depend on."""
    if chart.is_file():
        with chart.open("rb") as file:
            yield from _list_archive(file, "", 0)
        return
    files = [path for name in _CHART_PARTS for path in _list_files(chart / name)]
    # A chart may be the top of a repository, which also has the logs and reports of this job.
    if any(b".Files" in each.read_bytes() for each in files if each.is_relative_to(chart / "templates")):
        files = list(_list_files(chart))
    for path in files:
        name = str(path.relative_to(chart))
        with path.open("rb") as file:
            yield from _list_file(file, name, 0)


def _list_files(top: Path) -> Iterator[Path]:
    if top.is_file():
        yield top
    for directory, inner, names in top.walk(follow_symlinks=True):
        inner[:] = [each for each in inner if not each.startswith(".") and each != DEFAULT_DIRECTORY]
        yield from filter(Path.is_file, (directory / each for each in names))


def _list_file(file: IO[bytes], name: str, depth: int) -> Iterator[tuple[str, str]]:
    if name.endswith(".tgz") and depth < MAX_DEPTH:  # An archive has the time at which it was made.
        yield from _list_archive(file, name, depth + 1)
    elif not name.endswith(_LOCK_FILES):
        yield name, hashlib.sha256(file.read()).hexdigest()


def _list_archive(file: IO[bytes], name: str, depth: int) -> Iterator[tuple[str, str]]:
    try:
        with tarfile.open(fileobj=file) as archive:
            for member in archive:
                if member.isfile() and (inner := archive.extractfile(member)):
                    yield from _list_file(inner, f"{name}/{member.name}", depth)
    except tarfile.TarError, EOFError:  # Helm has read the archives that it uses, so this one is not among them.
        yield name, ""


def _read(path: str) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _digest(value: object) -> str:
    """Return a digest that is slow to compute, because it is published and the inputs may have a password."""
    text = json.dumps(value, sort_keys=True, default=str).encode()
    return hashlib.scrypt(text, salt=b"argosy check", n=1 << 14, r=8, p=1, dklen=12).hex()

"""Saves an exploration's results as they arrive, so that `--resume` can continue it with the same inputs."""

import contextlib
import hashlib
import os
import re
import shlex
import shutil
from collections.abc import Iterator
from importlib import metadata
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct

from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.coverage import Result
from argosy._faults.explore.core.findings import Finding
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.settings import Settings

FORMAT: Final = 1
MAX_DIRECTORIES: Final = 2000
_MAY_DIFFER: Final = (
    "budget_s",
    "timeout_s",
    "jobs",
    "results_dir",
    "checkpoint_dir",
    "resumes",
    "min_coverage",
    "accepted",
)
_VERSION: Final = "Argosy's version"
_SOURCES: Final = (".py", ".go", ".mod", ".rs", ".java", ".kt", ".cs", ".js", ".ts", ".rb", ".sh")
_NOT_SOURCES: Final = ("vendor", "node_modules", "site-packages", "target", "__pycache__")
_GENERATED: Final = re.compile(rb'"LS0tLS1CRUdJTi[^"]*"|"checksum/[^"]*":"\w+"')
"""Matches PEM in base64, and checksums of manifests. Many charts issue new certificates at each rendering."""


class _Header(Struct):
    format: int


class Checkpoint(_Header):
    """The stored results. A change that old files do not fit, also in a nested type, needs a new `FORMAT`."""

    inputs: dict[str, str]
    """A digest of each input that the results depend on."""
    results: list[tuple[Point, Result]] = []
    findings: list[Finding] = []
    provisional: set[Point] = set()
    """The points that were started before the slow clean run had confirmed the baseline."""
    effects: list[tuple[Point, bool]] = []
    """Whether each change of a field had an effect."""


def locate(settings: Settings) -> str:
    """Return the path of an exploration's checkpoint."""
    return os.path.join(settings.checkpoint_dir or settings.results_dir, f"checkpoint{settings.shard.suffix}.json")


def save(path: str, checkpoint: Checkpoint) -> None:
    """Replace the checkpoint atomically. Raises OSError."""
    os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    atomic_file.write(path, msgspec.json.encode(checkpoint), 0o600)


def load(path: str, inputs: dict[str, str]) -> Checkpoint | None:
    """Return the checkpoint, or None if there is none. Raises SetupError if it is not one of these inputs."""
    try:
        data = Path(path).read_bytes()
        number = msgspec.json.decode(data, type=_Header).format
        problem = f"it has format {number}, and this release reads format {FORMAT}"
        if number == FORMAT:
            checkpoint = msgspec.json.decode(data, type=Checkpoint)
            changed = sorted({name for name, _ in inputs.items() ^ checkpoint.inputs.items()})
            if is_from_other_release(checkpoint, inputs):  # It may have had other settings.
                shared = inputs.keys() & checkpoint.inputs.keys() - {_VERSION, "created_by"}
                changed = [name for name in changed if name in shared]
            if not changed:
                return checkpoint
            problem = f"these inputs have changed: {', '.join(changed)}"
    except FileNotFoundError:
        return None
    except (OSError, ValueError, msgspec.DecodeError) as error:
        problem = describe_error(error)
    raise SetupError(f"cannot resume from {path}: {problem}. Start again without resuming")


def is_from_other_release(checkpoint: Checkpoint, inputs: dict[str, str]) -> bool:
    """Return whether another release of Argosy wrote a checkpoint, so that its points had other checks."""
    return checkpoint.inputs.get(_VERSION) != inputs.get(_VERSION)


def digest_inputs(settings: Settings) -> dict[str, str]:
    """Return a digest of each setting that affects results, of the operator's code, and of Argosy's version."""
    values = {name: value for name, value in msgspec.structs.asdict(settings).items() if name not in _MAY_DIFFER}
    values["scenario"] = values.pop("actions")
    values["environment"] = {name: _without_inherited(name, text) for name, text in settings.environment.items()}
    values[_VERSION] = metadata.version("argosy")
    values["programs and source files"] = list(map(_digest_file, _list_code(settings)))
    texts = {name: _GENERATED.sub(b"", msgspec.json.encode(value)) for name, value in values.items()}
    return {name: hashlib.sha256(text).hexdigest() for name, text in texts.items()}


def _without_inherited(name: str, value: str) -> str:
    """Remove the part of a search path that comes from the shell, which differs between CI runners."""
    if name not in ("PATH", "PYTHONPATH") or not os.environ.get(name):
        return value
    return f":{value}:".replace(f":{os.environ[name]}:", ":", 1).strip(":")


def _digest_file(path: str) -> str:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
    return ""


def _list_code(settings: Settings) -> Iterator[str]:
    """Yield the files that the commands name, and the source files in the operator's directory."""
    directory = settings.directory or "."
    words = [word for action in (*settings.setup, *settings.actions) for word in action.command]
    for command in (settings.operator, settings.upgrade_from):
        with contextlib.suppress(ValueError):  # The shell reports an open quote.
            words += shlex.split(re.sub(r">+\s*\S+", "", command))  # A log is no input.
    paths = [os.path.join(directory, word.rpartition("=")[2]) for word in words]
    paths += filter(None, map(shutil.which, words))
    for parent, children, names in islice(os.walk(directory), MAX_DIRECTORIES):
        children[:] = sorted(name for name in children if not name.startswith(".") and name not in _NOT_SOURCES)
        paths += [os.path.join(parent, name) for name in sorted(names) if name.endswith(_SOURCES)]
    return filter(os.path.isfile, paths)

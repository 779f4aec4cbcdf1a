"""Writes a check's logbook to a file and reads it again, so that it can be judged without a cluster.

The file is JSON, compressed with xz. It has the number of its format, the release that wrote it, the user's policy,
and the logbook with each field of its records. A new field needs a default, and any other change a new format.
"""

import dataclasses
import enum
import functools
import lzma
import os
from collections.abc import Iterable, Mapping
from datetime import date
from pathlib import Path
from typing import Any, Final

import msgspec

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.engine.evidence import Evidence
from argosy._faults.report.replay import redact_command
from argosy._kube.objects import helm_hooks
from argosy._kube.objects.types import JsonObject
from argosy._kube.versions.releases import RELEASE
from argosy.deploy.lifecycle.known_secrets import redact_output, redact_value

FORMAT: Final = 1
SUFFIX: Final = ".run.xz"
MAX_BYTES: Final = 1 << 30
"""The most that is decompressed. An hour at the highest rate takes less than a tenth of it."""
_DERIVED: Final = ("earlier", "outage")
"""The fields of `Evidence` that follow from the other runs and from its scenario."""
_VOCABULARY: Final = ("kind", "outcome", "protocol", "failed_probe")
"""The fields whose words are Argosy's own. A password that happens to be one of them must not change them."""
_UNREAD: Final = ("managedFields", "annotations", "images")
"""The fields of objects that no rule reads. They are large, or may hold what the user would not share."""
"""The only annotation that a rule reads."""


@dataclasses.dataclass(frozen=True)
class _Header:
    format: int
    release: str


@dataclasses.dataclass(frozen=True)
class SavedRun:
    """What the file holds."""

    policy: Policy
    logbook: Logbook


def encode(saved: SavedRun) -> bytes:
    """Return the file's content, which is redacted."""
    content = {"format": FORMAT, "release": RELEASE, **_Encoder().encode(saved)}
    # The runs repeat the same objects, which a large dictionary finds even with the quickest search.
    filters = [{"id": lzma.FILTER_LZMA2, "preset": 2, "dict_size": 16 << 20}]
    return lzma.compress(msgspec.json.encode(content), filters=filters)


def read(path: str) -> SavedRun:
    """Read a saved run. Raises UserError."""
    try:
        with lzma.open(path) as file:
            data = file.read(MAX_BYTES + 1)
        if len(data) > MAX_BYTES:
            raise UserError(f"{path} holds more than {MAX_BYTES >> 20} MiB, which is too much for a saved run")
        header = msgspec.json.decode(data, type=_Header)
        if header.format != FORMAT:
            raise UserError(f"{path} has format {header.format}; judge it with Argosy {header.release} or later")
        saved = msgspec.json.decode(data, type=SavedRun)
        _restore(saved.logbook)
    except OSError as error:
        raise UserError(f"cannot read {path}: {error.strerror or describe_error(error)}") from None
    except (lzma.LZMAError, EOFError, msgspec.DecodeError, LookupError) as error:
        problem = f"{path} is not a saved run, or is damaged ({describe_error(error)})"
        raise UserError(f"{problem}; pass the file {SUFFIX} beside a check's report") from None
    return saved


def list_files(paths: Iterable[str]) -> list[str]:
    """Return these paths, with the saved runs below each directory in its place. Raises UserError."""
    files = []
    for path in paths:
        found = sorted(map(str, Path(path).rglob(f"*{SUFFIX}"))) if os.path.isdir(path) else [path]
        if not found:
            raise UserError(f"{path} has no saved run, whose name would end in {SUFFIX}")
        files += found
    return files


def _restore(logbook: Logbook) -> None:
    """Add what the file leaves out. Raises LookupError for an unknown scenario or run."""
    numbers = [
        *(at for each in (*logbook.decisions, *logbook.comparisons) for at in (*each.runs, *each.set_aside)),
        *(each.run or 0 for each in logbook.trials),
    ]
    planned = (*logbook.only, *logbook.applicable, *logbook.plan, *(each.planned for each in logbook.runs))
    planned += tuple(logbook.share.whole if logbook.share else ())
    if unknown := [each.kind for each in planned if each.kind not in SCENARIOS and not each.follows]:
        raise LookupError(f"this release has no scenario {unknown[0]}")
    if max(numbers, default=-1) >= len(logbook.runs) or any(
        each.planned not in logbook.plan for each in logbook.decisions
    ):
        raise LookupError("a scenario or a run is missing")
    for run in logbook.runs:
        if evidence := run.evidence:
            scenario = run.planned.scenario
            evidence.outage = scenario.outage
            evidence.earlier = [each for at in run.earlier if (each := logbook.runs[at].evidence)]
            if scenario.facts and evidence.own is not None:
                evidence.own = msgspec.convert(evidence.own, scenario.facts)


class _Encoder:
    """Turns records into JSON values, and redacts their texts but not the names of their fields."""

    def __init__(self) -> None:
        self._redact = functools.cache(redact_output)
        self._objects: dict[int, JsonObject] = {}
        """By the identity of each object, because most runs have the same ones."""

    def encode(self, value: Any) -> Any:
        match value:
            case enum.Enum():
                return value.value
            case str():
                return self._redact(value)
            case float():
                return round(value, 6)  # No clock is more exact, and further digits cannot be compressed.
            case None | int() | date():
                return value
            case {"metadata": dict()}:
                if id(value) not in self._objects:
                    self._objects[id(value)] = redact_value(_trim(value))
                return self._objects[id(value)]
            case Mapping():
                return {self._redact(key): self.encode(each) for key, each in value.items()}
            case Iterable():
                return list(map(self.encode, sorted(value) if isinstance(value, set | frozenset) else value))
        names = (each.name for each in dataclasses.fields(value))
        kept = (name for name in names if not (isinstance(value, Evidence) and name in _DERIVED))
        return {name: self._encode_field(name, getattr(value, name)) for name in kept}

    def _encode_field(self, name: str, value: Any) -> Any:
        if name == "replay":
            return redact_command(value)
        return value if name in _VOCABULARY else self.encode(value)


def _trim(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_trim, value))
    if not isinstance(value, dict):
        return value
    unread = (*_UNREAD, "command", "args") if "image" in value else _UNREAD  # A hook's command stays.
    trimmed = {key: _trim(each) for key, each in value.items() if key not in unread}
    if isinstance(annotations := value.get("annotations"), dict) and helm_hooks.ANNOTATION in annotations:
        trimmed["annotations"] = {helm_hooks.ANNOTATION: annotations[helm_hooks.ANNOTATION]}
    return trimmed

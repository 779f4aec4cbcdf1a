"""The folder in which a recording is made: a file that says whether it is on, and the segments of its parts."""

from __future__ import annotations

import contextlib
import os
import re
from dataclasses import dataclass
from typing import Final

import msgspec

from argosy.files import atomic_file
from argosy.recording.file_format import VERSION, RecordingError

SETTINGS: Final = "recording.json"
DEFAULT_LIMIT_BYTES: Final = 256 << 20
LEAST_LIMIT_BYTES: Final = 1 << 20
MACHINE: Final = "machine"
"""The part with processes, faults and what nodes use."""
LOGS: Final = "logs"
"""The part with containers' logs. All others are API servers'."""
_SHARES: Final = {MACHINE: 0.05, LOGS: 0.2}
"""Of the limit. Each part has its own, so that a container that floods its log pushes out no object."""
_SEGMENT: Final = re.compile(r"(.+)\.(\d+)\.jsonl")


@dataclass(frozen=True)
class Settings:
    cluster: str
    begun_s: float
    """Unix seconds; it tells one recording from the next."""
    limit_bytes: int = DEFAULT_LIMIT_BYTES
    api_servers: int = 1
    ended_s: float | None = None
    missing_s: float | None = None
    """Where no API server answered at the end: when one last wrote."""
    version: int = VERSION

    def share_bytes(self, part: str) -> int:
        of_api_server = (1 - sum(_SHARES.values())) / self.api_servers
        return int(self.limit_bytes * _SHARES.get(part, of_api_server))


def settings(folder: str) -> Settings | None:
    """None where nothing was recorded. Raises RecordingError, OSError."""
    try:
        with open(f"{folder}/{SETTINGS}", "rb") as file:
            return msgspec.json.decode(file.read(), type=Settings)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except ValueError as error:
        raise RecordingError(f"{folder}/{SETTINGS} is damaged ({error}): remove it") from None


def in_force(folder: str) -> Settings | None:
    """Those of a recording that is on. Raises RecordingError, OSError."""
    found = settings(folder)
    return found if found is not None and found.ended_s is None else None


def begin(folder: str, new: Settings) -> None:
    """In the place of the recording that is there. Raises OSError."""
    os.makedirs(folder, mode=0o700, exist_ok=True)
    # The settings go first, so that a recording that has lost some of its segments cannot be saved.
    atomic_file.remove(f"{folder}/{SETTINGS}")
    for part, numbers in segments(folder).items():
        for number in numbers:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(segment_path(folder, part, number))
    put(folder, new)


def put(folder: str, new: Settings) -> None:
    """Raises OSError."""
    atomic_file.write(f"{folder}/{SETTINGS}", msgspec.json.encode(new), 0o600)


def segments(folder: str) -> dict[str, list[int]]:
    """Their numbers by part, oldest first. Raises OSError."""
    found: dict[str, list[int]] = {}
    for name in sorted(os.listdir(folder)):
        if match := _SEGMENT.fullmatch(name):
            found.setdefault(match[1], []).append(int(match[2]))
    return {part: sorted(numbers) for part, numbers in found.items()}


def segment_path(folder: str, part: str, number: int) -> str:
    return f"{folder}/{part}.{number}.jsonl"

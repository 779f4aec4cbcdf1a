"""The directory of a recording in progress. It holds a settings file that says whether recording is on, and the
numbered segment files that each process writes.
"""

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
"""The name of the recording's part that holds processes, faults and the nodes' resource usage."""
LOGS: Final = "logs"
"""The name of the recording's part that holds container logs. All parts but this and `MACHINE` are written by API
servers.
"""
_SHARES: Final = {MACHINE: 0.05, LOGS: 0.2}
"""Each part's share of the size limit. Separate shares keep a flood of logs from evicting objects."""
_SEGMENT: Final = re.compile(r"(.+)\.(\d+)\.jsonl")


@dataclass(frozen=True)
class Settings:
    cluster: str
    begun_s: float
    """The start time in Unix seconds, which also identifies the recording."""
    limit_bytes: int = DEFAULT_LIMIT_BYTES
    api_servers: int = 1
    ended_s: float | None = None
    missing_s: float | None = None
    """The time of the last write by any API server. It is set only if no API server responded when recording ended.
    """
    version: int = VERSION

    def share_bytes(self, part: str) -> int:
        of_api_server = (1 - sum(_SHARES.values())) / self.api_servers
        return int(self.limit_bytes * _SHARES.get(part, of_api_server))


def settings(folder: str) -> Settings | None:
    """Return the settings, or None if nothing was recorded. Raises RecordingError or OSError if unreadable."""
    try:
        with open(f"{folder}/{SETTINGS}", "rb") as file:
            return msgspec.json.decode(file.read(), type=Settings)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except ValueError as error:
        raise RecordingError(f"{folder}/{SETTINGS} is damaged ({error}): remove it") from None


def in_force(folder: str) -> Settings | None:
    """Return the settings if recording is on, or else None. Raises RecordingError or OSError if unreadable."""
    found = settings(folder)
    return found if found is not None and found.ended_s is None else None


def begin(folder: str, new: Settings) -> None:
    """Start a new recording, deleting the previous one. Raises OSError on failure."""
    os.makedirs(folder, mode=0o700, exist_ok=True)
    # The settings go first, so that a recording that has lost some of its segments cannot be saved.
    atomic_file.remove(f"{folder}/{SETTINGS}")
    for part, numbers in segments(folder).items():
        for number in numbers:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(segment_path(folder, part, number))
    put(folder, new)


def put(folder: str, new: Settings) -> None:
    """Write the settings atomically. Raises OSError on failure."""
    atomic_file.write(f"{folder}/{SETTINGS}", msgspec.json.encode(new), 0o600)


def segments(folder: str) -> dict[str, list[int]]:
    """Return each part's segment numbers, oldest first. Raises OSError if the directory cannot be listed."""
    found: dict[str, list[int]] = {}
    for name in sorted(os.listdir(folder)):
        if match := _SEGMENT.fullmatch(name):
            found.setdefault(match[1], []).append(int(match[2]))
    return {part: sorted(numbers) for part, numbers in found.items()}


def segment_path(folder: str, part: str, number: int) -> str:
    return f"{folder}/{part}.{number}.jsonl"

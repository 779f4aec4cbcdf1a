"""Runs the real `argosy check` for a case, and keeps its result so that an interrupted exam can be resumed."""

import hashlib
import lzma
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from argosy._faults.check.reporting.saved_run import SUFFIX
from tests.exam import inputs
from tests.exam.cases import HERE, Case
from tests.exam.images import ARGOSY

SAVED = HERE / "saved"


class Record(msgspec.Struct):
    """One finished run of a case."""

    inputs: str
    """The digest of what the check was given."""
    wall_s: float
    result: dict[str, Any]


class NoResult(Exception):
    """A check was interrupted, or ended without a verdict."""


class Runs:
    """The directories of all cases. Each has the check's inputs, its command, its output and the record."""

    def __init__(self, directory: Path, archives: Mapping[str, Path], flags: Sequence[str] = ()) -> None:
        self._directory = directory
        self._archives = archives
        self._flags = flags

    def _build_flags(self, case: Case) -> list[str]:
        flags = ("--image", "--from-image") if case.change else ("--image",)
        images = (f"{flag}={self._archives[each]}" for each in inputs.list_images(case) for flag in flags)
        return [*images, *inputs.build_flags(case), *self._flags]

    def _digest(self, case: Case) -> str:
        return hashlib.sha256(msgspec.json.encode([inputs.build_files(case), self._build_flags(case)])).hexdigest()

    def read(self, case: Case) -> Record | None:
        """Return the record of a case, unless it has not run or has changed since."""
        try:
            record = msgspec.json.decode((self._directory / case.name / "record.json").read_bytes(), type=Record)
        except FileNotFoundError, msgspec.DecodeError:
            return None
        return record if record.inputs == self._digest(case) else None

    def forget(self, case: Case) -> None:
        """Delete the record of a case."""
        (self._directory / case.name / "record.json").unlink(missing_ok=True)

    def run(self, case: Case) -> Record:
        """Check a case, and record the result. Raises NoResult."""
        directory, digest = self._directory / case.name, self._digest(case)
        command = [*ARGOSY, "check", *self._build_flags(case)]
        if (directory / "command.txt").exists():  # Only a directory that this has made has that file.
            shutil.rmtree(directory)
        for name, text in {"command.txt": shlex.join(command) + "\n", **inputs.build_files(case)}.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_text(text, encoding="utf-8")
        # Helm and kubectl are beside the virtual environment's Python.
        environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
        begun_s = time.monotonic()
        with (directory / "log.txt").open("w") as log:
            done = subprocess.run(
                command, cwd=directory, env=environment, stdout=subprocess.PIPE, stderr=log, check=False
            )
        wall_s = time.monotonic() - begun_s
        try:
            result = msgspec.json.decode(done.stdout, type=dict[str, Any])
        except msgspec.DecodeError:
            raise NoResult(f"the check exited with {done.returncode}; see {log.name}") from None
        if result.get("is_interrupted"):
            raise NoResult("the check was interrupted")
        # With further flags, the run is not the case's own.
        if result.get("saved") and not self._flags:
            SAVED.mkdir(exist_ok=True)
            self._keep(directory / result["saved"], SAVED / f"{case.name}{SUFFIX}")
        record = Record(digest, round(wall_s, 1), result)
        (directory / "record.json").write_bytes(msgspec.json.format(msgspec.json.encode(record)))
        return record

    def _keep(self, saved: Path, copy: Path) -> None:
        """Copy a saved run. Its replay commands must not name this machine's directory of images."""
        data = lzma.decompress(saved.read_bytes())
        for each in self._archives.values():
            data = data.replace(bytes(each.parent), b"images")
        copy.write_bytes(lzma.compress(data))

"""Builds a virtual environment with only the Python packages that `make test` installs.

Unlike an import hook, that also holds for subprocesses, for the packages' metadata and for programs, such as
Helm. The files are hard links to those of the running environment, so nothing is installed or compiled.
"""

import contextlib
import importlib.metadata
import importlib.util
import os
import sys
import sysconfig
import tempfile
import venv
from collections.abc import Iterable, Iterator
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

SHORT_RUN_REQUIREMENTS = ("argosy[test]", "pip")
"""What `deploy/install.sh test` puts into a new environment."""


def find_distributions(requirements: Iterable[str]) -> list[importlib.metadata.Distribution]:
    """Return the distributions of this environment that the requirements need, directly or not."""
    installed = {
        canonicalize_name(each.name): each
        for each in importlib.metadata.distributions(path=[sysconfig.get_path("purelib")])
    }
    waiting = [Requirement(text) for text in requirements]
    seen: set[tuple[str, str]] = set()
    while waiting:
        wanted = waiting.pop()
        name = canonicalize_name(wanted.name)
        for extra in ("", *wanted.extras):
            if name in installed and (name, extra) not in seen:
                seen.add((name, extra))
                needed = map(Requirement, installed[name].requires or ())
                waiting += [each for each in needed if not each.marker or each.marker.evaluate({"extra": extra})]
    return [installed[name] for name in {name for name, _ in seen}]


@contextlib.contextmanager
def create_environment(requirements: Iterable[str] = SHORT_RUN_REQUIREMENTS) -> Iterator[Path]:
    """Yield the interpreter of a temporary environment that has only what the requirements need."""
    # Hard links need the same file system, and nodes cannot see /tmp.
    with tempfile.TemporaryDirectory(prefix="short-run-", dir=sys.prefix) as directory:
        prefix = Path(directory)
        prefix.chmod(0o755)  # Some tests run Python as another user.
        venv.create(prefix, symlinks=True)
        for distribution in find_distributions(requirements):
            for file in _list_files(distribution):
                _link(file, prefix)
        yield prefix / "bin/python"


def _list_files(distribution: importlib.metadata.Distribution) -> set[Path]:
    files = {os.path.normpath(file.locate()) for file in distribution.files or ()}
    compiled = {importlib.util.cache_from_source(file) for file in files if file.endswith(".py")}
    return {Path(file) for file in files | compiled if os.path.isfile(file)}


def _link(file: Path, prefix: Path) -> None:
    """Add a file of the running environment to the new one. A script is changed to run with the new interpreter."""
    target = prefix / file.relative_to(sys.prefix)
    if target.exists():  # Distributions can share a file.
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    if target.parent == prefix / "bin" and _is_script(file):
        target.write_bytes(file.read_bytes().replace(os.fsencode(file.parent), os.fsencode(target.parent)))
        target.chmod(0o755)
    else:
        target.hardlink_to(file)


def _is_script(file: Path) -> bool:
    with file.open("rb") as opened:
        return opened.read(2) == b"#!"

"""Lists a repository's files, and finds the manifests of a kind without parsing every file."""

import os
import re
from collections.abc import Collection
from functools import cached_property
from pathlib import Path
from typing import Final

from argosy._base.config_file.documents import MAX_FILE_BYTES, decode_for_search
from argosy._base.errors import UserError
from argosy._faults.errors import SetupError
from argosy._faults.manifests.rendering import CHART_FILE, read_file
from argosy._sdk.manifests import reading
from argosy._sdk.manifests.reading import Manifest

MAX_FILES: Final = 200_000
_FOREIGN: Final = ("vendor", "node_modules", "third_party", "site-packages", "argosy-results", "__pycache__")
_AUXILIARY: Final = re.compile(
    r"(.*[-_])?(tests?|testdata|e2e|hack|releases|docs?|examples?|samples?|benchmarks?)([-_].*)?"
)
_KIND: Final = re.compile(r"""kind["']?:\s*["']?(\w+)""")
_TEMPLATED: Final = re.compile(r": #@ ")
"""A value that ytt fills in. Such a file is valid YAML, but incomplete."""


class Repository:
    """The files of an operator's repository. All paths are relative to `root`, and the shallowest come first."""

    def __init__(self, root: Path) -> None:
        self.root = root

    @cached_property
    def files(self) -> list[Path]:
        """Every file, except for hidden directories and dependencies."""
        found: list[Path] = []
        for directory, children, names in os.walk(self.root):
            skipped = (*_FOREIGN, "templates", "charts") if CHART_FILE in names else _FOREIGN
            children[:] = [name for name in children if name not in skipped and not name.startswith(".")]
            relative = Path(directory).relative_to(self.root)
            found += [relative / name for name in names]
            if len(found) > MAX_FILES:
                raise SetupError(f"{self.root} has over {MAX_FILES} files; pass the directory of one operator")
        return sorted(found, key=lambda path: (len(path.parts), path))

    @cached_property
    def _kinds(self) -> dict[Path, set[str]]:
        paths = (path for path in self.files if path.suffix.lower() in reading.MANIFEST_SUFFIXES)
        return {path: set(_KIND.findall(self.read_text(path))) for path in paths}

    def find_named(self, *patterns: str) -> list[Path]:
        """Return the files that match a glob pattern, without those of tests, examples and documentation."""
        return [path for path in self.files if any(map(path.match, patterns)) and not is_auxiliary(path)]

    def find_mentions(self, kinds: Collection[str]) -> list[Path]:
        """Return the manifests that may contain an object of one of these kinds."""
        return [path for path, mentioned in self._kinds.items() if not mentioned.isdisjoint(kinds)]

    def read_text(self, path: Path | str) -> str:
        """Return a file's text, which is empty if it cannot be read."""
        file = self.root / path
        if not file.is_file() or not os.access(file, os.R_OK):
            return ""
        with file.open("rb") as stream:
            return decode_for_search(stream.read(MAX_FILE_BYTES))

    def read_objects(self, path: Path) -> list[Manifest]:
        """Return a file's objects, or none if it is a template or no manifest at all."""
        try:
            return [] if _TEMPLATED.search(self.read_text(path)) else read_file(self.root / path)
        except UserError, OSError:
            return []


def is_auxiliary(path: Path) -> bool:
    """Return whether a file is in a directory of tests, examples or documentation."""
    return any(_AUXILIARY.fullmatch(part.lower()) and "operator" not in part for part in path.parent.parts)

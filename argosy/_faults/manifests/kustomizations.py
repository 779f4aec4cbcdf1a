"""Gives kustomize a copy of a kustomization, because it downloads `helmCharts` into the directory that names them.

A later run would take that download for the user's own chart, and never see a newer version. A kustomization may
name any file by a relative path, so the copy mirrors the whole file system, with links wherever nothing is written.
"""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy._faults.manifests.charts import read_mapping
from argosy._faults.manifests.fields import dig
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import KUSTOMIZATION_FILES

_INCLUDING_FIELDS: Final = ("resources", "components", "bases", "generators", "transformers", "validators")
_DOWNLOADING_FIELDS: Final = ("helmCharts", "helmChartInflationGenerator", "generators")


@contextlib.contextmanager
def mirror(directory: Path) -> Iterator[str]:
    """Yield the prefix for a kustomization's real path, which is empty if it downloads nothing. Raises OSError."""
    included = _find_included(directory.resolve())
    homes = {
        (path / (dig(each, "helmGlobals", "chartHome", default="") or "charts")).resolve()
        for path, each in included.items()
        if any(map(each.get, _DOWNLOADING_FIELDS))
    }
    if not homes:
        yield ""
        return
    copied = {each for path in (*included, *homes) for each in (path, *path.parents)}
    with tempfile.TemporaryDirectory(prefix="argosy-kustomize-") as temporary:
        prefix = os.path.realpath(temporary)
        for path in sorted(copied):
            os.makedirs(f"{prefix}{path}", exist_ok=True)
            for entry in _list_entries(path):
                if entry not in copied:
                    # kustomize follows links, which must not lead it back to a directory that it writes to.
                    real = Path(os.path.realpath(entry)) if entry.is_symlink() else entry
                    os.symlink(f"{prefix}{real}" if real in copied else entry, f"{prefix}{entry}")
        yield prefix


def _find_included(top: Path) -> dict[Path, JsonObject]:
    """Return a kustomization and the local ones that it includes, by their real directories."""
    found: dict[Path, JsonObject] = {}
    waiting = [top]
    while waiting:
        directory = waiting.pop()
        files = [directory / name for name in KUSTOMIZATION_FILES if os.path.isfile(directory / name)]
        if files and directory not in found:
            found[directory] = data = read_mapping(files[0])
            named = (each for field in _INCLUDING_FIELDS for each in dig(data, field, default=[]))
            waiting += [(directory / each).resolve() for each in map(str, named) if os.path.isdir(directory / each)]
    return found


def _list_entries(directory: Path) -> list[Path]:
    try:
        return list(directory.iterdir())
    except OSError:
        return []  # It does not exist yet, or this user may only pass through it.

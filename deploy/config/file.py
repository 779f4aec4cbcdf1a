"""Reads the file for `argosy up --config FILE`, in either Argosy's or kind's format."""

from __future__ import annotations

from dataclasses import replace

from argosy.config_file.documents import Document, Mistake, documents, read_text, shown
from argosy.config_file.schema import suggestion
from argosy.deploy.config import argosy_format, kind, registries
from argosy.deploy.config.file_settings import FileSettings

FORMATS = {argosy_format.VERSION: argosy_format.read, kind.VERSION: kind.read}


def load(file: str, name: str = "", *, skip: bool = False) -> FileSettings:
    """Load a configuration file, or standard input for `-`.

    `name` is the cluster name from the command line, if any. With `skip`, unsupported settings are left out. Raises
    OSError, or Mistake naming the file, line and field.
    """
    return settings_of(single(file), name, skip=skip)


def settings_of(document: Document, name: str = "", *, skip: bool = False) -> FileSettings:
    """Convert a document to settings according to its apiVersion. Raises Mistake if it is invalid."""
    data = document.data
    version = str(data.get("apiVersion") or "") if isinstance(data, dict) else ""
    if version not in FORMATS:
        known = " or ".join(FORMATS)
        raise Mistake(
            f"{document.where(('apiVersion',) if version else ())}: "
            + (f"{version!r}: " if version else "not a cluster configuration: apiVersion is missing; ")
            + f"expected {known}{suggestion(str(version), list(FORMATS))}"
        )
    wanted = FORMATS[version](document, name, skip=skip)
    if wanted.registries is None:
        return wanted
    return replace(wanted, registries=registries.files(document, wanted.registries, ("registries",)))


def single(file: str) -> Document:
    """Return a file's only YAML document. Raises OSError, or Mistake unless there is exactly one."""
    found = documents(file, read_text(file))
    if not found:
        raise Mistake(f"{shown(file)}: the file is empty")
    if len(found) > 1:
        raise Mistake(f"{found[1].where(())}: expected one document, but a second one starts here")
    return found[0]

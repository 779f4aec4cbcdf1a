"""Reads the file for `argosy up --config FILE`, in either Argosy's or kind's format."""

from __future__ import annotations

from dataclasses import replace

from argosy.config_file.documents import ConfigFileError, Document, display_name, parse_documents, read_text
from argosy.config_file.schema import suggest_name
from argosy.deploy.config import argosy_format, kind, registries
from argosy.deploy.config.file_settings import FileSettings

READERS_BY_API_VERSION = {
    argosy_format.API_VERSION: argosy_format.read_settings,
    kind.API_VERSION: kind.read_settings,
}


def load_settings(file: str, name: str = "", *, skip: bool = False) -> FileSettings:
    """Load a configuration file, or standard input for `-`.

    `name` is the cluster name from the command line, if any. With `skip`, unsupported settings are left out. Raises
    OSError, or ConfigFileError naming the file, line and field.
    """
    return settings_from_document(read_single_document(file), name, skip=skip)


def settings_from_document(document: Document, name: str = "", *, skip: bool = False) -> FileSettings:
    """Convert a document to settings according to its apiVersion. Raises ConfigFileError if it is invalid."""
    data = document.data
    version = str(data.get("apiVersion") or "") if isinstance(data, dict) else ""
    if version not in READERS_BY_API_VERSION:
        known = " or ".join(READERS_BY_API_VERSION)
        raise ConfigFileError(
            f"{document.format_location(('apiVersion',) if version else ())}: "
            + (f"{version!r}: " if version else "not a cluster configuration: apiVersion is missing; ")
            + f"expected {known}{suggest_name(str(version), list(READERS_BY_API_VERSION))}"
        )
    wanted = READERS_BY_API_VERSION[version](document, name, skip=skip)
    if wanted.registries is None:
        return wanted
    return replace(wanted, registries=registries.build_node_files(document, wanted.registries, ("registries",)))


def read_single_document(file: str) -> Document:
    """Return a file's only YAML document. Raises OSError, or ConfigFileError unless there is exactly one."""
    found = parse_documents(file, read_text(file))
    if not found:
        raise ConfigFileError(f"{display_name(file)}: the file is empty")
    if len(found) > 1:
        raise ConfigFileError(f"{found[1].format_location(())}: expected one document, but a second one starts here")
    return found[0]

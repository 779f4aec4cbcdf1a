"""The functions that this module had in 0.3.0, kept for programs that import them. Argosy uses `argosy.yaml_io`."""

from typing import Any

from argosy import yaml_io
from argosy.yaml_io.errors import YamlError as YamlError


def load(body: bytes) -> tuple[Any, list[str]]:
    """Return the first YAML document and a message for each duplicate key. Raises YamlError if it is invalid."""
    value, duplicates, _ = yaml_io.load_first(body)
    return value, list(map(str, duplicates))

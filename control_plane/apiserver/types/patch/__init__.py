"""Parses and applies JSON patches, JSON merge patches and strategic merge patches."""

from argosy.control_plane.apiserver.types.patch.patches import (
    APPLY_PATCH,
    JSON_PATCH,
    MERGE_PATCH,
    PATCH_TYPES,
    STRATEGIC_MERGE_PATCH,
    Patch,
    parse_patch,
)

__all__ = [
    "APPLY_PATCH",
    "JSON_PATCH",
    "MERGE_PATCH",
    "PATCH_TYPES",
    "STRATEGIC_MERGE_PATCH",
    "Patch",
    "parse_patch",
]

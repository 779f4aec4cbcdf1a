"""Rejects the fields that may not be set even to an empty list or map.

Decoding drops empty lists and maps, so a kind's validation never sees them. A few of upstream's rules do, because
they compare a struct with its zero value: `validateFieldAllowList` in `pkg/apis/core/validation/validation.go`.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from argosy.objects.errors import FieldError, forbidden_field
from argosy.objects.types import FieldPath

_RULES: Final = (
    (
        re.compile(r"(.*\.ephemeralContainers\[\d+]\.(?:ports|resizePolicy|resources))(?:\.\w+)?"),
        "cannot be set for an Ephemeral Container",
    ),
    (
        re.compile(r"((?:spec|.*\.ephemeral\.volumeClaimTemplate)\.metadata\.(?:finalizers|ownerReferences))"),
        "cannot be set",
    ),
)
"""Patterns for the path of an empty field, whose group is the field that the error names, and the error's detail."""


def validate_empty_fields(paths: Sequence[FieldPath]) -> list[FieldError]:
    """Return an error for each forbidden field among those that a request for a built-in kind wrote as empty."""
    texts = ["".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in path)[1:] for path in paths]
    found = {match[1]: detail for text in texts for pattern, detail in _RULES if (match := pattern.fullmatch(text))}
    return [forbidden_field(field, detail) for field, detail in found.items()]

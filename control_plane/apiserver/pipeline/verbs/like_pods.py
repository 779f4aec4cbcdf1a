"""Let `create` skip validation for a pod that is equivalent to one that passed without errors or warnings.

Validation takes a fifth of the time of a pod create, and gives the same result for all pods of one template.
"""

from __future__ import annotations

import re
from typing import Final

import orjson

from argosy.control_plane.apiserver.pipeline.admission.plugins.service_account import VOLUME_PREFIX
from argosy.control_plane.apiserver.types.memo import Memo
from argosy.objects import generate, names
from argosy.objects.types import JsonObject

MOST_BYTES: Final = 16 << 10
FAULTLESS: Final = Memo[bytes, None](128)
"""The cache keys (see `likeness`) of pods that passed validation without errors or warnings."""
_OWN: Final = ("name", "uid", "creationTimestamp", "managedFields")
_TOKEN_VOLUME: Final = re.compile(f'"{VOLUME_PREFIX}[{generate.ALPHABET}]{{{generate.SUFFIX_CHARS}}}"'.encode())


def likeness(pod: JsonObject) -> bytes | None:
    """Return a cache key: the serialized pod without the values that the server generates for each pod.

    Return None if the pod is large or its name affects validation. The name does if it is not a valid host name, or
    if it becomes part of the PVC names of ephemeral volumes.
    """
    metadata = pod["metadata"]
    if names.check_label(metadata.get("name") or ""):
        return None
    try:
        text = orjson.dumps({**pod, "metadata": {key: value for key, value in metadata.items() if key not in _OWN}})
    except orjson.JSONEncodeError:
        return None
    if len(text) > MOST_BYTES or b'"ephemeral"' in text:
        return None
    volume = _TOKEN_VOLUME.search(text)
    return text if volume is None else text.replace(volume[0], b"\0")  # NUL never occurs in JSON.

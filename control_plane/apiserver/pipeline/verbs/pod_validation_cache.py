"""Let `create` skip validation for a pod that is equivalent to one that passed without errors or warnings.

Validation takes a fifth of the time of a pod create, and gives the same result for all pods of one template.
"""

from __future__ import annotations

import re
from typing import Final

import orjson

from argosy._kube.objects import generate, names
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.apiserver.pipeline.admission.plugins.service_account import TOKEN_VOLUME_PREFIX
from argosy.control_plane.apiserver.types.memo import BoundedCache

MAX_CACHED_POD_BYTES: Final = 16 << 10
VALID_POD_KEYS: Final = BoundedCache[bytes, None](128)
"""The cache keys (see `validation_cache_key`) of pods that passed validation without errors or warnings."""
_GENERATED_METADATA: Final = ("name", "uid", "creationTimestamp", "managedFields")
_TOKEN_VOLUME: Final = re.compile(
    f'"{TOKEN_VOLUME_PREFIX}[{generate.SAFE_ALPHABET}]{{{generate.SUFFIX_CHARS}}}"'.encode()
)


def validation_cache_key(pod: JsonObject) -> bytes | None:
    """Return a key that is equal for pods that validate alike: the pod's JSON without server-generated values.

    Return None if the result must not be cached, because the pod is large or its name affects validation. The name
    matters if it is not a valid host name, or if it becomes part of the PVC names of ephemeral volumes.
    """
    metadata = pod["metadata"]
    if names.check_dns_label(metadata.get("name") or ""):
        return None
    try:
        text = orjson.dumps(
            {**pod, "metadata": {key: value for key, value in metadata.items() if key not in _GENERATED_METADATA}}
        )
    except orjson.JSONEncodeError:
        return None
    if len(text) > MAX_CACHED_POD_BYTES or b'"ephemeral"' in text:
        return None
    volume = _TOKEN_VOLUME.search(text)
    return text if volume is None else text.replace(volume[0], b"\0")  # NUL never occurs in JSON.

"""New pods that are like one in which the kind's rules found nothing to refuse and nothing to warn of.

These rules take a fifth of a pod's create, and all pods of one template fare alike by them. `create` is the caller.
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
"""By `likeness`."""
_OWN: Final = ("name", "uid", "creationTimestamp", "managedFields")
_TOKEN_VOLUME: Final = re.compile(f'"{VOLUME_PREFIX}[{generate.ALPHABET}]{{{generate.SUFFIX_CHARS}}}"'.encode())


def likeness(pod: JsonObject) -> bytes | None:
    """All of a pod but what the server makes up for each; None where its name matters to the rules, or it is large.

    A name matters if it is no host name, and as a part of the names of its ephemeral volumes' claims.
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
    return text if volume is None else text.replace(volume[0], b"\0")  # which no JSON has

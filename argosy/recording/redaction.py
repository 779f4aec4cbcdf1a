"""What a recording leaves out: Secrets' data, and tokens and private keys wherever they stand.

An API server takes a Secret's data out before anything is written. The rest is looked for when the parts are merged,
which the cluster does not pay for.
"""

from __future__ import annotations

import base64
import contextlib
import re
from typing import Any, Final

import msgspec

from argosy.objects.types import JsonObject

LEFT_OUT: Final = "(left out)"
SHORTEST_VALUE: Final = 6
"""What is shorter stands in other texts by chance."""
_DATA: Final = ("data", "stringData")
_COPY: Final = re.compile(r"applied|original", re.IGNORECASE)
"""In the names of annotations in which tools keep what they sent, some of them compressed."""
_CREDENTIAL: Final = re.compile(
    r"(?<![\w-])eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]*"  # a JSON Web Token
    r"|(?<![\w.-])[a-z0-9]{6}\.(?=[a-z]*[0-9])[a-z0-9]{16}(?![\w-]|\.\w)"  # a bootstrap token
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*(?:-----END [A-Z ]*PRIVATE KEY-----)?"
    r"|(?<=client-key-data: )[\w+/=]+"
)
_COMMAND: Final = re.compile(r"""\b(?:create|patch)["', ]+(?:(?:-n|--namespace)["', =]+[\w-]+["', ]+)?secrets?\b.*""")
_CONTENT: Final = re.compile(
    r"""(--from-literal[= ]'?[\w.-]+=|--docker-password[= ]|(?<!\w)(?:-p|--patch)[= '"]).*"""
)
"""In a command of kubectl that writes a Secret, up to the end of its line: nobody knows how it was quoted."""
_SUSPECT_WORDS: Final = (b".eyJ", b"Secret", b"PRIVATE KEY", b"client-key-data")
_SUSPECT_TOKEN: Final = re.compile(rb"\.[a-z0-9]{16}(?![\w-])")
_SECRET_AS_YAML: Final = re.compile(r"^\s*kind: Secret\s*$", re.MULTILINE)
_DATA_AS_YAML: Final = re.compile(r"^([ \t]*)(data|stringData):.*(?:\n(?:\1[ \t].*|[ \t\r]*$))*", re.MULTILINE)


def secret(obj: JsonObject) -> JsonObject:
    """A Secret with its keys but none of their values, nor annotations that repeat them."""
    bare = dict(obj)
    values: list[str] = []
    for field in _DATA:
        if isinstance(data := obj.get(field), dict):
            bare[field] = dict.fromkeys(data, LEFT_OUT)
            values += [form for value in data.values() for form in _forms(str(value)) if len(form) >= SHORTEST_VALUE]
    metadata = obj.get("metadata")
    if isinstance(metadata, dict) and isinstance(annotations := metadata.get("annotations"), dict):
        kept = {name: LEFT_OUT if _repeats(name, str(text), values) else text for name, text in annotations.items()}
        bare["metadata"] = {**metadata, "annotations": kept}
    return bare


def _forms(value: str) -> list[str]:
    with contextlib.suppress(ValueError):
        return [value, base64.b64decode(value).decode().strip()]
    return [value]


def _repeats(name: str, text: str, values: list[str]) -> bool:
    if name.startswith("kubernetes.io/service-account."):
        return False  # its token's Secret has the namespace among its data, and the account may be named after that
    has_data = any(f'"{field}"' in text for field in _DATA)
    return has_data or _COPY.search(name) is not None or any(value in text for value in values)


def is_suspect(encoded: bytes) -> bool:
    """Whether `scrub` could find anything in this JSON; much quicker than that."""
    if b"secret" in encoded and (b"create" in encoded or b"patch" in encoded):
        return True
    return any(word in encoded for word in _SUSPECT_WORDS) or _SUSPECT_TOKEN.search(encoded) is not None


def scrub(value: Any) -> Any:
    """JSON without tokens and private keys, and without the data of Secrets that stand within it."""
    if isinstance(value, str):
        return _scrub_text(value)
    if isinstance(value, list):
        return [scrub(item) for item in value]
    if not isinstance(value, dict):
        return value
    is_event = value.get("kind") == "Event"
    if value.get("kind") == "Secret":
        value = secret(value)
    # An Event is named by its object and 16 hexadecimal digits, which can look like a bootstrap token.
    return {key: item if is_event and key == "metadata" else scrub(item) for key, item in value.items()}


def _scrub_text(text: str) -> str:
    if '"Secret"' in text and text.lstrip().startswith(("{", "[")):
        with contextlib.suppress(ValueError):
            found = msgspec.json.decode(text)
            if (bare := scrub(found)) != found:
                return msgspec.json.encode(bare).decode()
    if _SECRET_AS_YAML.search(text):
        text = _DATA_AS_YAML.sub(rf"\1\2: {LEFT_OUT}", text)
    text = _COMMAND.sub(lambda command: _CONTENT.sub(rf"\1{LEFT_OUT}", command[0]), text)
    return _CREDENTIAL.sub(LEFT_OUT, text)

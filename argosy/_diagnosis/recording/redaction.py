"""Removes Secrets' values, literal environment values, tokens and private keys from objects and recording lines.

An API server removes a Secret's data before anything is written. The rest is removed later, when the files of all
processes are merged into one recording, so that it does not slow down the cluster.
"""

import base64
import contextlib
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

import msgspec

from argosy._diagnosis.recording import credentials, secret_values
from argosy._diagnosis.recording.credentials import REDACTED
from argosy._diagnosis.recording.secret_forms import MIN_SECRET_CHARS
from argosy._diagnosis.recording.text_redaction import LineRedactor, redact_key_tail, redact_text
from argosy._diagnosis.secret_traits import extract_traits
from argosy._kube.objects.types import JsonObject

_DATA: Final = ("data", "stringData")
_COPY: Final = re.compile(r"applied|original", re.IGNORECASE)
"""Matches the names of annotations in which tools keep a copy of what they sent, sometimes compressed."""
_MAX_COMPARED_CHARS: Final = 1 << 24
"""The limit on the number of values times the size of the annotations to search. Above it, all annotations are
redacted instead.
"""
_MAX_JSON_LEVELS: Final = 3
"""The deepest nesting of JSON within strings that is parsed."""
_MAX_STREAMS: Final = 4096
_IDENTIFIER_FIELDS: Final = ("type", "key", "pod", "uid", "container")
"""The fields of a line that identify something. They hold no credentials."""


def redact_secret(obj: JsonObject) -> JsonObject:
    """Return a stored Secret for a recording: without its values, but with the traits that a diagnosis needs."""
    return _remove_values(obj) | extract_traits(obj)


def _remove_values(obj: JsonObject) -> JsonObject:
    """Return a Secret with its keys but without their values or any annotations that repeat them."""
    redacted = dict(obj)
    values: list[str] = []
    for field in _DATA:
        if isinstance(data := obj.get(field), dict):
            redacted[field] = dict.fromkeys(data, REDACTED)
            values += [
                form
                for value in data.values()
                for form in _encoded_and_decoded(str(value))
                if len(form) >= MIN_SECRET_CHARS
            ]
    metadata = obj.get("metadata")
    if isinstance(metadata, dict) and isinstance(annotations := metadata.get("annotations"), dict):
        is_costly = len(values) * sum(len(str(text)) + 32 for text in annotations.values()) > _MAX_COMPARED_CHARS
        result = {
            name: REDACTED if is_costly or _contains_secret_data(name, str(text), values) else text
            for name, text in annotations.items()
        }
        redacted["metadata"] = {**metadata, "annotations": result}
    return redacted


def _encoded_and_decoded(value: str) -> list[str]:
    with contextlib.suppress(ValueError):
        return [value, base64.b64decode(value).decode().strip()]
    return [value]


def _contains_secret_data(name: str, text: str, values: list[str]) -> bool:
    if name.startswith("kubernetes.io/service-account."):
        return False  # A token Secret's data includes the namespace, which may also be the account's name.
    has_data = any(f'"{field}"' in text for field in _DATA)
    return has_data or _COPY.search(name) is not None or any(value in text for value in values)


def may_need_redaction(encoded: bytes) -> bool:
    """Return whether JSON may hold a credential. This is a fast check: False means `redact_json` would change
    nothing.
    """
    return (
        any(word in encoded for word in (b"env", b"data:", b"Data", b'data\\"'))
        or credentials.may_contain_credential(encoded)
        or secret_values.known.occur_in(encoded)
    )


def redact_struct[T](value: T) -> T:
    """Return a copy of a msgspec struct or a dataclass with credentials redacted."""
    return msgspec.convert(redact_json(msgspec.to_builtins(value)), type(value))


def redact_json(value: Any, level: int = 0) -> Any:
    """Return a JSON value with credentials redacted. `level` is how deeply it was nested in JSON strings."""
    if isinstance(value, str):
        return _redact_string(value, level)
    if isinstance(value, list | tuple):
        return [REDACTED if _follows_flag(value, at) else redact_json(item, level) for at, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    kind = value.get("kind")
    if kind == "Secret" or "stringData" in value:
        value = _remove_values(value)
    elif kind == "SecretList" and isinstance(value.get("items"), list):
        value = {
            **value,
            "items": [_remove_values(item) if isinstance(item, dict) else item for item in value["items"]],
        }
    result: JsonObject = {}
    for key, item in value.items():
        name = value.get("name") if key == "value" else key
        if isinstance(item, str) and isinstance(name, str) and credentials.is_credential(name, item):
            result[key] = REDACTED
        elif kind == "Event" and key == "metadata" and isinstance(item, dict) and "name" in item:
            # An Event's name ends in 16 hexadecimal digits, which can look like a bootstrap token.
            result[key] = {**redact_json(item, level), "name": item["name"]}
        else:
            result[key] = redact_json(
                list(map(_redact_env_var, item)) if key == "env" and isinstance(item, list) else item, level
            )
    return result


def _follows_flag(words: Sequence[Any], at: int) -> bool:
    """Return whether `words[at]` is a secret on a command line, because it follows a flag such as `--token`."""
    flag, word = words[at - 1] if at else None, words[at]
    if not isinstance(flag, str) or not isinstance(word, str) or word.startswith("-"):
        return False
    return flag.startswith("-") and "=" not in flag and credentials.is_credential(flag, word)


def _redact_env_var(item: Any) -> Any:
    """Return an environment variable without its literal value, unless that is as short as `true` or `8080`."""
    is_long = isinstance(item, dict) and len(str(item.get("value") or "")) >= MIN_SECRET_CHARS
    return {**item, "value": REDACTED} if is_long else item


def _redact_string(text: str, level: int) -> str:
    scrubbed = _redact_json_string(text, level)
    # A Secret's value may itself be JSON, and then no single string in it equals that value.
    return redact_text(text) if scrubbed is None else secret_values.known.replace(scrubbed)


def _redact_json_string(text: str, level: int) -> str | None:
    """Redact the credentials in a string that contains a JSON object or array, such as the last-applied annotation.

    `level` counts the JSON strings in which this one is nested. Return None if the text is not such JSON or is nested
    too deeply.
    """
    if level >= _MAX_JSON_LEVELS or not text.lstrip().startswith(("{", "[")):
        return None
    try:
        found = msgspec.json.decode(text)
        redacted = redact_json(found, level + 1)
        return text if redacted == found else msgspec.json.encode(redacted).decode()
    except ValueError, RecursionError:
        return None


def redact_log_line(text: str, redactor: LineRedactor) -> str:
    """Return one log line without credentials. `redactor` remembers the earlier lines of that log, to detect
    multi-line secrets.
    """
    text = redactor.redact(text)
    return (_redact_json_string(text, 0) if '"env' in text else None) or text


class RecordingRedactor:
    """Removes credentials from the lines of one recording, in order.

    It keeps separate state for each log, because a secret may span several lines.
    """

    def __init__(self) -> None:
        self._streams: dict[tuple[object, ...], LineRedactor] = {}

    def redact(self, lines: Iterable[JsonObject]) -> Iterator[JsonObject]:
        """Yield copies of the lines without credentials."""
        held: JsonObject | None = None
        for line in lines:
            if held is not None:
                if held["type"] == line["type"] == "log" and _stream(held) == _stream(line):
                    held["text"] = redact_key_tail(held["text"], line["text"])
                yield held
            held = self._line(line)
        if held is not None:
            yield held

    def _line(self, line: JsonObject) -> JsonObject:
        if line["type"] == "log":
            stream_key = _stream(line)
            self._streams[stream_key] = redactor = self._streams.pop(stream_key, None) or LineRedactor()
            if len(self._streams) > _MAX_STREAMS:
                del self._streams[next(iter(self._streams))]
            source = {"source": redact_text(line["source"])} if "source" in line else {}
            return {**line, **source, "text": redact_log_line(line["text"], redactor)}
        # An object that is still a `msgspec.Raw` passes through. The editor scrubs it when it decodes it.
        return {name: value if name in _IDENTIFIER_FIELDS else redact_json(value) for name, value in line.items()}


def _stream(line: JsonObject) -> tuple[object, ...]:
    return tuple(map(line.get, ("uid", "container", "restart", "stream", "source")))

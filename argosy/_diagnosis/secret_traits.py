"""Extracts the little that `argosy why` needs to know about a Secret's values, so that the values can be dropped.

A live diagnosis and a recording both keep the result in the Secret's field `TRAITS_FIELD`, so they agree.
"""

import base64
import zlib
from dataclasses import dataclass, field
from typing import Final

import msgspec

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

TRAITS_FIELD: Final = "argosyTraits"
UNFINISHED_RELEASE: Final = ("pending-install", "pending-upgrade", "failed")
"""The values of the label `status` with which a Helm release may not have reached its later hooks."""
MAX_LINE_BYTES: Final = 4096
MAX_RELEASE_BYTES: Final = 16 << 20
_ENDINGS: Final = {b"\n": "a line break", b"\r": "a carriage return", b" ": "a space", b"\t": "a tab"}


@dataclass(frozen=True)
class Hook:
    """An object that Helm creates at an `event` such as `post-install`."""

    kind: str
    name: str
    event: str


@dataclass(frozen=True)
class SecretTraits:
    """What is known about a Secret's values without showing them."""

    white_space: dict[str, list[str]] = field(default_factory=dict)
    """The keys whose value is one line that ends in white space, by the words for it, such as `a space`."""
    unstarted_hooks: tuple[Hook, ...] = ()
    """A Helm release's hooks that follow its other objects, if Helm has not started any of them."""


class _Run(msgspec.Struct):
    phase: str = ""


class _Hook(msgspec.Struct):
    kind: str
    name: str
    events: list[str]
    last_run: _Run = msgspec.field(default_factory=_Run)


class _Release(msgspec.Struct):
    """The fields of pkg/release `Release` in Helm that matter here."""

    version: int
    hooks: list[_Hook] | None = None


def extract_traits(secret: JsonObject) -> JsonObject:
    """Return the field to add to a copy of a Secret without its values, or no field if there is nothing to say."""
    data = secret.get("data")
    if not isinstance(data, dict):
        return {}
    if secret.get("type") == "helm.sh/release.v1":
        is_unfinished = meta.labels(secret).get("status") in UNFINISHED_RELEASE
        traits = SecretTraits(unstarted_hooks=_list_unstarted_hooks(secret) if is_unfinished else ())
    else:
        traits = SecretTraits()
        for key, value in data.items():
            if ending := _describe_ending(value):
                traits.white_space.setdefault(ending, []).append(key)
    return {} if traits == SecretTraits() else {TRAITS_FIELD: msgspec.to_builtins(traits)}


def read_traits(secret: JsonObject | None) -> SecretTraits:
    """Return the traits that `extract_traits` has added to a Secret."""
    try:
        return msgspec.convert((secret or {}).get(TRAITS_FIELD, {}), SecretTraits)
    except msgspec.ValidationError:
        return SecretTraits()


def _describe_ending(encoded: object) -> str:
    """Name the white space at the end of a one-line value. A longer text is meant to end in a line break."""
    try:
        value = base64.b64decode(encoded) if isinstance(encoded, str) and len(encoded) < MAX_LINE_BYTES else b""
        is_line = value.decode().rstrip().isprintable()
    except ValueError:
        return ""
    return _ENDINGS.get(value[-1:], "") if is_line else ""


def decompress_release(stored: bytes | str) -> bytes:
    """Return the JSON of a release, which Helm compresses and encodes in base64. Raises ValueError or zlib.error."""
    return zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(base64.b64decode(stored), MAX_RELEASE_BYTES)


def _list_unstarted_hooks(secret: JsonObject) -> tuple[Hook, ...]:
    try:
        text = decompress_release(base64.b64decode(secret["data"]["release"]))
        release = msgspec.json.decode(text, type=_Release)
    except KeyError, TypeError, ValueError, RecursionError, zlib.error:
        return ()
    is_install = release.version == 1 or meta.labels(secret)["status"] == "pending-install"
    event = "post-install" if is_install else "post-upgrade"
    hooks = [each for each in release.hooks or () if event in each.events]
    if any(each.last_run.phase for each in hooks):
        return ()
    return tuple(Hook(each.kind, each.name, event) for each in hooks)

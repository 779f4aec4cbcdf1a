"""Reads an Ingress's annotations as typed values, following ingress-nginx's names and validation.

Each topic's module, such as cors.py, reads its annotations through a `Reader`. The reader collects two kinds of
problem: warnings, which leave the route served, and rejections, which make the route respond with 503.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from typing import Final

from argosy.control_plane.ingress.secret_files import SecretFile
from argosy.objects.booleans import FALSE, TRUE

PREFIX: Final = "nginx.ingress.kubernetes.io/"
REWRITE: Final = PREFIX + "rewrite-target"
SSL_REDIRECT: Final = PREFIX + "ssl-redirect"
BODY_SIZE: Final = PREFIX + "proxy-body-size"
MAX_CHARS: Final = 1000
"""The maximum length of a value that goes into nginx's configuration, where a token is limited to 4096 bytes."""
MAX_NUMBER: Final = 2_000_000
"""The maximum number of seconds or tries. More would overflow nginx's millisecond values."""
SIZE: Final = re.compile("[0-9]{1,9}[kKmMgG]?")
"""Matches a size. More digits would overflow 64 bits, and nginx would reject the whole shared configuration."""
BUFFER: Final = re.compile("[0-9]{1,7}|[0-9]{1,4}[kK]|[0-9][mM]")
"""Matches a buffer size, which has a tighter limit because every request may allocate that much memory."""
BOOLEANS: Final = {**dict.fromkeys(TRUE, True), **dict.fromkeys(FALSE, False)}

Files = Callable[[SecretFile], str]
"""A function that returns the path of a file made from a Secret, or "" if the Secret is missing or unusable."""


class Reader:
    """Reads annotations by their unprefixed names. An invalid value adds a warning and yields the default."""

    def __init__(self, annotations: Mapping[str, str], namespace: str, files: Files) -> None:
        self.annotations = annotations
        self.namespace = namespace
        self._files = files
        self.complaints: list[str] = []
        self.refusals: dict[str, str] = {}
        """The reason why each rejected annotation cannot be applied, by full annotation name."""

    def complain(self, name: str, what: str) -> None:
        self.complaints.append(f"annotation {PREFIX}{name}: {what}")

    def refuse(self, name: str, what: str) -> None:
        self.refusals.setdefault(PREFIX + name, what)

    def has(self, name: str) -> bool:
        return PREFIX + name in self.annotations

    def text(self, name: str, default: str = "") -> str:
        """Return the annotation's value without surrounding whitespace, or `default` if that is empty."""
        return self.annotations.get(PREFIX + name, "").strip() or default

    def flag(self, name: str, default: bool = False) -> bool:
        text = self.text(name)
        if text and text not in BOOLEANS:
            self.complain(name, f"{text!r} is neither true nor false")
        return BOOLEANS.get(text, default)

    def number(self, name: str, default: int, least: int = 0, most: int = MAX_NUMBER) -> int:
        text = self.text(name)
        if not text:
            return default
        if not re.fullmatch("[0-9]{1,9}", text, re.ASCII) or not least <= int(text) <= most:
            self.complain(name, f"{text!r} is not a number from {least} to {most}")
            return default
        return int(text)

    def choice(self, name: str, default: str, choices: Collection[str]) -> str:
        text = self.text(name)
        if text and text not in choices:
            self.complain(name, f"{text!r} is not one of {', '.join(choices)}")
            return default
        return text or default

    def matching(self, name: str, default: str, pattern: re.Pattern[str], what: str) -> str:
        text = self.text(name)
        if text and (len(text) > MAX_CHARS or not pattern.fullmatch(text)):
            self.complain(name, f"{text[:MAX_CHARS]!r} is not a valid {what}")
            return default
        return text or default

    def file(self, name: str, kind: str) -> str:
        """Return the file for the Secret that the annotation names as `secret` or `namespace/secret`.

        Reject the annotation and return "" if the Secret is missing, unusable or in another namespace.
        """
        space, _, secret = self.text(name).rpartition("/")
        if space not in ("", self.namespace):
            self.refuse(name, f"secret {space}/{secret} is in another namespace")
            return ""
        path = self.optional_file(name, kind)
        if not path:
            self.refuse(name, f"secret {secret!r} is missing or cannot be used")
        return path

    def optional_file(self, name: str, kind: str) -> str:
        """Return the file for the Secret that the annotation names, or "" if there is none, without rejecting it."""
        space, _, secret = self.text(name).rpartition("/")
        return (
            self._files(SecretFile(kind, self.namespace, secret)) if secret and space in ("", self.namespace) else ""
        )

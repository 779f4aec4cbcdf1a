"""Read and validate a trigger's parameters from its metadata, its workload's environment and its authentication.

The allowed sources and their precedence are KEDA's (`pkg/scalers/scalersconfig/typed_config.go`).
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import MAX_VALUE, Goal, TriggerError
from argosy.objects import durations
from argosy.objects.types import JsonObject

FROM_ENV: Final = "FromEnv"
AVERAGE_VALUE: Final = "AverageValue"
VALUE: Final = "Value"
OF_TLS: Final = ("ca", "cert", "key", "keyPassword")
TRUE: Final = ("1", "t", "T", "true", "TRUE", "True")
FALSE: Final = ("0", "f", "F", "false", "FALSE", "False")
_PROTECTS: Final = re.compile(r"tls|ssl|sasl|cert|^ca$", re.IGNORECASE)
"""Matches unknown parameters that must be rejected, not ignored, because the user expects them to secure the
connection.
"""


@dataclass(frozen=True)
class Found:
    """The parameters that were resolved from outside the trigger's metadata."""

    env: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The values of the environment variables that the metadata names (`passwordFromEnv`), by parameter."""
    auth: Mapping[str, str] = field(default_factory=dict, repr=False)


NOTHING_FOUND: Final = Found()


@dataclass(frozen=True)
class Parameters:
    where: str
    """The trigger's field path, for error messages."""
    trigger: JsonObject
    found: Found
    notes: list[str]
    """Collects warnings about settings that have no effect."""
    is_strict: bool = False
    """True to reject unknown parameters instead of warning about them."""
    feeds_formula: bool = False
    """True if only the trigger's value is used, by a formula, so that it needs no target."""

    @property
    def metadata(self) -> Mapping[str, str]:
        return self.trigger.get("metadata") or {}

    def check(self, names: Sequence[str], more: Sequence[str] = (), refused: Sequence[str] = ()) -> None:
        """Check the metadata keys against `names` and, for KEDA objects, `more`.

        As in KEDA, an unknown key has no effect and only adds a warning. Raises TriggerError instead in strict mode,
        or if the key is in `refused` or looks security-related.
        """
        known = {*names, *(() if self.is_strict else more)}
        for name in sorted(self.metadata):
            if name in known or (not self.is_strict and name.removesuffix(FROM_ENV) in known):
                continue
            self._unknown(f"metadata.{name}", name.removesuffix(FROM_ENV), refused)

    def check_with_secrets(self, names: Sequence[str], secrets: Sequence[str], refused: Sequence[str] = ()) -> None:
        """Run `check`, and also check the authentication's parameters, which alone may include `secrets`."""
        self.check(names, refused=refused)
        for name in sorted(self.found.auth.keys() - {*names, *secrets}):
            self._unknown(f"authenticationRef: the parameter {name}", name, refused)

    def _unknown(self, place: str, name: str, refused: Sequence[str]) -> None:
        if self.is_strict or name in refused or _PROTECTS.search(name):
            raise TriggerError(f"{self.where}.{place} is not supported")
        self.notes.append(f"{self.where}.{place} is unknown and has no effect")

    def exact(self, name: str) -> str:
        """Return a parameter without stripping whitespace, as a password requires, or "" if it is unset."""
        return self.metadata.get(name) or self.found.env.get(name) or self.found.auth.get(name) or ""

    def text(self, *names: str) -> str:
        """Return the first of `names` that is set, stripped because Secrets made with `echo` end in a newline."""
        return next(filter(None, (self.exact(name).strip() for name in names)), "")

    def require(self, *names: str) -> str:
        text = self.text(*names)
        if not text:
            raise self.wrong(names[0], "is required")
        return text

    def secret(self, *names: str) -> str:
        """Return a required parameter from the authentication only, since metadata is not confidential."""
        for name in names:
            if text := self.found.auth.get(name, "").strip():
                return text
        raise TriggerError(f"{self.where}.authenticationRef: the parameter {names[0]} is required")

    def choice(self, name: str, *choices: str) -> str:
        """Return an enum parameter, which defaults to the first choice.

        A conflict with the authentication's value is an error, because the less secure one might otherwise win.
        """
        text = self.text(name) or choices[0]
        if text not in choices:
            raise self.wrong(name, f"{text!r} is not supported, only {', '.join(choices)}")
        if self.found.auth.get(name, "").strip() not in ("", text):
            raise self.wrong(name, "conflicts with the value in the authentication: set it in only one place")
        return text

    def number(self, name: str, default: int | None, least: int) -> int:
        text = self.text(name)
        if not text and default is not None:
            return default
        if not text.isdecimal() or not least <= float(text) <= MAX_VALUE:
            raise self.wrong(name, f"must be a whole number of at least {least}")
        return int(text)

    def decimal(self, name: str, default: float | None) -> float:
        text = self.text(name)
        if not text and default is not None:
            return default
        value = decimal_of(text)
        if value is None:
            raise self.wrong(name, "must be a number" if text else "is required")
        return value

    def flag(self, name: str, *, default: bool = False) -> bool:
        text = self.text(name)
        if not text:
            return default
        if text not in (*TRUE, *FALSE):
            raise self.wrong(name, "must be true or false")
        return text in TRUE

    def items(self, *names: str) -> list[str]:
        """Parse a comma-separated list, such as `a,b`."""
        return list(filter(None, (part.strip() for part in self.text(*names).split(","))))

    def pairs(self, name: str) -> dict[str, str]:
        """Parse comma-separated pairs, such as `a=b,c=d`."""
        result = {}
        for item in self.items(name):
            key, equals, value = item.partition("=")
            if not equals or not key.strip():
                raise self.wrong(name, "must be NAME=VALUE,…")
            result[key.strip()] = value.strip()
        return result

    def address(self, name: str, text: str, default_port: int = 0) -> tuple[str, int]:
        """Parse `text`, the value of parameter `name`, into host and port. Unix socket paths are rejected."""
        found = re.fullmatch(r"(?:\[([\da-fA-F:.]+)\]|([\w.-]+))(?::(\d{1,5}))?", text, re.ASCII)
        port = int(found[3] or default_port) if found else 0
        if found is None or not 0 < port < 65_536:
            raise self.wrong(name, "must be HOST:PORT")
        return (found[1] or found[2]).lower(), port

    def timeout_s(self, default: float) -> float:
        """Parse the `timeout` parameter, a Go duration or a number of milliseconds, into seconds."""
        text = self.text("timeout")
        if not text:
            return default
        try:
            seconds = float(text) / 1000 if text.isdecimal() else durations.parse_go(text)
        except ValueError as error:
            raise self.wrong("timeout", f"is not a valid duration: {error}") from None
        if not 0 < seconds <= 60:
            raise self.wrong("timeout", "must be more than 0 and at most a minute")
        return seconds

    @property
    def is_total(self) -> bool:
        kind = self.trigger.get("metricType") or AVERAGE_VALUE
        if kind not in (AVERAGE_VALUE, VALUE):
            raise TriggerError(f"{self.where}.metricType: {kind!r} is not supported for {self.trigger['type']}")
        return bool(kind == VALUE)

    def goal(self, target: str, activation: str, default: float | None = None) -> Goal:
        """Build the Goal from the parameters that `target` and `activation` name."""
        amount = self.decimal(target, 0.0 if default is None and self.feeds_formula else default)
        if amount <= 0 and not self.feeds_formula:
            raise self.wrong(target, "must be more than 0")
        return Goal(amount, self.decimal(activation, 0.0), self.is_total)

    def tls(self, ca: str = "ca", certificate: str = "cert", key: str = "key") -> Tls:
        """Build the TLS settings from the authentication parameters with these names."""
        auth = self.found.auth
        shown = auth.get(certificate) or auth.get("Cert") or ""
        if bool(shown) != bool(auth.get(key)):
            raise TriggerError(f"{self.where}.authenticationRef needs {certificate} and {key}, or neither")
        return Tls(auth.get(ca, ""), shown, auth.get(key, ""), auth.get("keyPassword", ""), self.flag("unsafeSsl"))

    def unused_tls(self, advice: str) -> TriggerError:
        return TriggerError(f"{self.where}.authenticationRef has TLS settings that would not be used: {advice}")

    def wrong(self, name: str, problem: str) -> TriggerError:
        return TriggerError(f"{self.where}.metadata.{name} {problem}")


def decimal_of(text: str) -> float | None:
    """Parse a number, or return None if it is malformed, not finite, or too large for a metric."""
    try:
        value = float(text)
    except ValueError:
        return None
    return value if math.isfinite(value) and abs(value) <= MAX_VALUE else None

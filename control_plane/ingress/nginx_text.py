"""Text of users with variables in it: only those that are known stay variables, everything else is text. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

REQUEST: Final = {
    name: "$" + name
    for name in ("host", "http_host", "scheme", "request_uri", "escaped_request_uri", "request_method", "remote_addr")
}
"""What auth-url and auth-signin may say of a request, by ingress-nginx's names."""
DOLLAR: Final = "dollar"
"""A variable for the one character that nginx has no escape for. Who uses `literal` defines it."""
MAX_WORD_BYTES: Final = 3900
"""nginx reads words of up to 4096; the rest is for what stands around a user's text."""
_VARIABLE: Final = re.compile(r"\$(?:\{(\w+)\}|(\w+))|(\$)", re.ASCII)


class TemplateError(Exception):
    """The message says what is wrong."""


def fill(text: str, variables: Mapping[str, str]) -> str:
    """With what `variables` has for each name in it. Raises TemplateError."""

    def replace(found: re.Match[str]) -> str:
        name = found[1] or found[2] or ""
        if name not in variables:
            raise TemplateError(f"{found[0]} is not known")
        return variables[name]

    return _VARIABLE.sub(replace, text)


def literal(text: str) -> str:
    """For where nginx reads variables: it finds none of the text's."""
    return text.replace("$", f"${{{DOLLAR}}}")


def quote(value: str) -> str:
    """A word of nginx's configuration."""
    escaped = value.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'

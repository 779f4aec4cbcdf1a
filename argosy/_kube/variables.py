"""Expands references such as $(NAME) in a container's variables, command and arguments.

Upstream: third_party/forked/golang/expansion `Expand`.
"""

from collections.abc import Mapping


def expand_variables(text: str, values: Mapping[str, str], missing: list[str] | None = None) -> str:
    """Replace $(NAME) by its value, and $$ by a dollar sign. An unknown name stays, and is added to `missing`."""
    parts: list[str] = []
    at = 0
    while True:
        dollar = text.find("$", at)
        if dollar < 0 or dollar + 1 >= len(text):
            return "".join(parts) + text[at:]
        parts.append(text[at:dollar])
        following = text[dollar + 1]
        if following == "$":
            parts.append("$")
            at = dollar + 2
        elif following == "(" and (end := text.find(")", dollar)) > 0:
            name = text[dollar + 2 : end]
            if missing is not None and name not in values:
                missing.append(name)
            parts.append(values.get(name, f"$({name})"))
            at = end + 1
        else:
            parts.append("$")
            at = dollar + 1

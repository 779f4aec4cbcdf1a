"""Reads and writes the values of `--provided`, which name the objects that production has beside the chart."""

import re
from typing import Final

KINDS: Final = {
    "Secret": ("secret", "secrets"),
    "ConfigMap": ("configmap", "configmaps", "cm"),
    "PersistentVolumeClaim": ("pvc", "persistentvolumeclaim", "persistentvolumeclaims"),
    "ServiceAccount": ("serviceaccount", "serviceaccounts", "sa"),
}
"""What kubectl calls each kind. The check writes the first."""


def name_provided(kind: str, name: str) -> str:
    """Return the value for an object, such as `secret/db`."""
    return f"{KINDS[kind][0]}/{name.lower()}"


def parse_provided(text: str, flag: str) -> str:
    """Return a value as `name_provided` writes it. Raises ValueError."""
    word, _, name = (each.strip() for each in text.lower().partition("/"))
    for kind, words in KINDS.items():
        if word in words and re.fullmatch(r"[a-z0-9.-]+", name):
            return name_provided(kind, name)
    raise ValueError(f"{flag} {text}: expected secret/NAME, configmap/NAME, pvc/NAME or serviceaccount/NAME")

"""Values of a kind file as kind reads them: by the type of their field, not by what they look like.

kind decodes with yaml.v3 (pkg/internal/apis/config/encoding/load.go), which gives a text field any scalar as it is
written: `1.10` stays 1.10, `yes` stays yes. An empty text is a field that was not said, and gets its default.
"""

from __future__ import annotations

from typing import Any, Final

import yaml
from yaml.constructor import SafeConstructor

from argosy.config_file.schema import Anything, Boolean, Many, Record, Table, Text, Type

_NULL: Final = "tag:yaml.org,2002:null"
_BOOLEANS: Final = {"y": True, "yes": True, "on": True, "n": False, "no": False, "off": False}
"""YAML 1.1's words, which yaml.v3 takes, also in quotes, where the field is a boolean."""


def typed(kind: Type, node: yaml.Node) -> Any:
    """The data of a node that was constructed before, so that its merge keys are resolved."""
    if isinstance(node, yaml.MappingNode) and isinstance(kind, Record):
        return {str(key.value): _field(kind, str(key.value), value) for key, value in node.value}
    if isinstance(node, yaml.MappingNode) and isinstance(kind, Table):
        return {str(key.value): _entry(kind.of, value) for key, value in node.value}
    if isinstance(node, yaml.SequenceNode) and isinstance(kind, Many):
        return [typed(kind.of, item) for item in node.value]
    if isinstance(node, yaml.ScalarNode) and node.tag != _NULL:
        if isinstance(kind, Text):
            return node.value
        if isinstance(kind, Boolean) and node.value.lower() in _BOOLEANS:
            return _BOOLEANS[node.value.lower()]
    return SafeConstructor().construct_document(node)


def _field(record: Record, name: str, node: yaml.Node) -> Any:
    field = record.get(name)
    value = typed(field.type if field is not None else Anything(), node)
    if value == "" and field is not None and isinstance(field.type, Text):
        return None
    return value.upper() if name == "protocol" and isinstance(value, str) else value


def _entry(kind: Type, node: yaml.Node) -> Any:
    """A name without a value has Go's zero value."""
    value = typed(kind, node)
    if value is None:
        return False if isinstance(kind, Boolean) else ""
    return value

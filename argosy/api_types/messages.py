"""The messages of the API: field numbers, JSON names and types, read from `tables` when first needed.

The notation, one message after the other:

    PodSpec
      1 volumes []Volume; 4 terminationGracePeriodSeconds *int64; 7 nodeSelector map[string]string;

A field is `NUMBER NAME TYPE` in Go's words. `*` is a Go pointer: its zero is kept, while the zero of a plain scalar
means absent (Go writes it always). `~` for a name: the message's fields belong to the one around it. `=` before the
names: the message is one of these in JSON, the last that is there. Types of other packages are `package.Type`. These
have a JSON form of their own: Quantity, Time, MicroTime, Duration, IntOrString, RawExtension, FieldsV1, JSON, and
Strings (a message around a list of strings).
"""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cache

PACKAGES = {
    "meta.k8s.io/v1": "meta",
    "v1": "core",
    "admissionregistration.k8s.io/v1": "admissionregistration",
    "apidiscovery.k8s.io/v2": "apidiscovery",
    "apidiscovery.k8s.io/v2beta1": "apidiscovery",
    "apiextensions.k8s.io/v1": "apiextensions",
    "apiregistration.k8s.io/v1": "apiregistration",
    "apps/v1": "apps",
    "authentication.k8s.io/v1": "authentication",
    "authorization.k8s.io/v1": "authorization",
    "autoscaling/v1": "autoscaling_v1",
    "autoscaling/v2": "autoscaling_v2",
    "batch/v1": "batch",
    "certificates.k8s.io/v1": "certificates",
    "coordination.k8s.io/v1": "coordination",
    "discovery.k8s.io/v1": "discovery",
    "events.k8s.io/v1": "events",
    "flowcontrol.apiserver.k8s.io/v1": "flowcontrol",
    "networking.k8s.io/v1": "networking",
    "node.k8s.io/v1": "node",
    "policy/v1": "policy",
    "policy/v1beta1": "policy",  # its Eviction is still taken
    "rbac.authorization.k8s.io/v1": "rbac",
    "resource.k8s.io/v1": "resource",
    "scheduling.k8s.io/v1": "scheduling",
    "storage.k8s.io/v1": "storage",
}
"""The table of each apiVersion."""

META = "meta"
META_KINDS = frozenset(("APIGroup", "APIGroupList", "APIResourceList", "APIVersions", "DeleteOptions", "Status"))
"""Kinds of meta/v1 that go under any apiVersion."""


class Form(Enum):
    """How a value travels and what its JSON is."""

    STRING = auto()
    BYTES = auto()
    BOOL = auto()
    INT32 = auto()
    INT64 = auto()
    DOUBLE = auto()
    MESSAGE = auto()
    QUANTITY = auto()
    TIME = auto()
    MICRO_TIME = auto()
    DURATION = auto()
    INT_OR_STRING = auto()
    RAW = auto()
    """Embedded JSON under field 1."""
    STRINGS = auto()


_FORMS = {
    "string": Form.STRING,
    "bytes": Form.BYTES,
    "bool": Form.BOOL,
    "int32": Form.INT32,
    "int64": Form.INT64,
    "float64": Form.DOUBLE,
    "Quantity": Form.QUANTITY,
    "Time": Form.TIME,
    "MicroTime": Form.MICRO_TIME,
    "Duration": Form.DURATION,
    "IntOrString": Form.INT_OR_STRING,
    "RawExtension": Form.RAW,
    "FieldsV1": Form.RAW,
    "JSON": Form.RAW,
    "Strings": Form.STRINGS,
}


@dataclass(slots=True)
class ProtoField:
    name: str
    """In JSON; `~` for a message whose fields belong to the one around it."""
    form: Form
    pointer: bool
    repeated: bool
    is_map: bool
    message: str
    """`package.Type` of a MESSAGE; empty otherwise."""
    absent_when_empty: bool = False
    """A plain scalar whose zero says nothing."""


@dataclass(slots=True)
class Message:
    name: str
    fields: dict[int, ProtoField] = field(default_factory=dict)
    choice: bool = False
    """In JSON one of its fields, not an object around them."""


@cache
def package(name: str) -> dict[str, Message]:
    """The messages of one table by their short names. Raises KeyError for an unknown table."""
    if name not in PACKAGES.values():
        raise KeyError(name)
    text: str = importlib.import_module(f"argosy.api_types.tables.{name}").MESSAGES
    messages: dict[str, Message] = {}
    current: Message | None = None
    for line in text.splitlines():
        if not line.startswith(" "):
            current = messages[line] = Message(f"{name}.{line}")
            continue
        assert current is not None, "a table starts with a message's name"
        for part in line.split(";"):
            if part.strip():
                number, json_name, declared = part.split()
                current.choice = json_name.startswith("=")
                current.fields[int(number)] = _field(json_name.removeprefix("="), declared, name)
    return messages


def message(qualified: str) -> Message:
    """The message `package.Type`. Raises KeyError."""
    owner, _, short = qualified.rpartition(".")
    return package(owner)[short]


def for_kind(api_version: str, kind: str) -> Message | None:
    """The message of an envelope's type; None when there is none."""
    table = PACKAGES.get(api_version)
    if kind in META_KINDS:
        table = META
    return package(table).get(kind) if table else None


def has_form(api_version: str, kind: str) -> bool:
    """Whether objects of a kind can be written in protobuf; custom resources cannot."""
    table = PACKAGES.get(api_version)
    return table is not None and kind in package(table)


@dataclass(frozen=True, slots=True)
class GoFields:
    """How Go holds a struct's fields, by JSON name."""

    structs: frozenset[str] = frozenset()
    """Structs themselves, not pointers: always there."""
    zeros: frozenset[str] = frozenset()
    """Scalars, lists and maps whose zero value cannot be told from absence."""
    times: frozenset[str] = frozenset()
    """Moments themselves, not pointers: null where there is none."""


_API = "io.k8s.api."
_ELSEWHERE = {
    "io.k8s.apimachinery.pkg.apis.meta.v1": META,
    "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1": "apiextensions",
    "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1": "apiregistration",
}
"""The tables of definitions that are not below `_API`."""


def go_fields(definition: str) -> GoFields:
    """Of an OpenAPI definition's name; empty for one without a table."""
    package_name, _, short = definition.rpartition(".")
    if package_name in _ELSEWHERE:
        table = _ELSEWHERE[package_name]
    elif definition.startswith(_API) and definition.count(".") == 5:
        group, version, short = definition[len(_API) :].split(".")
        table = group if group in PACKAGES.values() and version == "v1" else f"{group}_{version}"
    else:
        return GoFields()
    if table not in PACKAGES.values() or short not in package(table):
        return GoFields()
    structs: set[str] = set()
    zeros: set[str] = set()
    times: set[str] = set()
    for item in json_fields(package(table)[short]):
        if item.repeated or item.is_map:
            zeros.add(item.name)
        elif not item.pointer and item.form is Form.MESSAGE:
            structs.add(item.name)
        elif not item.pointer and item.form in (Form.TIME, Form.MICRO_TIME):
            times.add(item.name)
        elif not item.pointer and item.form in _PLAIN:
            zeros.add(item.name)
    return GoFields(frozenset(structs), frozenset(zeros), frozenset(times))


_PLAIN = frozenset((Form.STRING, Form.BYTES, Form.BOOL, Form.INT32, Form.INT64))


def json_fields(wanted: Message) -> Iterator[ProtoField]:
    """The fields as JSON has them: those of inlined messages among them."""
    for item in wanted.fields.values():
        if item.name == "~":
            yield from json_fields(message(item.message))
        else:
            yield item


def _field(name: str, declared: str, owner: str) -> ProtoField:
    text = declared
    repeated = text.startswith("[]")
    is_map = text.startswith("map[string]")
    text = text.removeprefix("[]").removeprefix("map[string]")
    pointer = text.startswith("*")
    text = text.removeprefix("*")
    form = _FORMS.get(text, Form.MESSAGE)
    qualified = ""
    if form is Form.MESSAGE:
        qualified = text if "." in text else f"{owner}.{text}"
    plain = form in _PLAIN and not (pointer or repeated or is_map)
    return ProtoField(name, form, pointer, repeated, is_map, qualified, plain)

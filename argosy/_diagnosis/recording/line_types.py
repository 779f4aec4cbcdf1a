"""The fields of each type of line in a recording, so that a damaged line is reported where it is read.

Unknown types and fields are accepted, because later releases may add them.
"""

from typing import Annotated, Any, Final

import msgspec
from msgspec import Struct

from argosy._diagnosis.traffic.samples import ProbeSample
from argosy._diagnosis.why.step_references import StepReference
from argosy._kube.objects.types import JsonObject

_Time = Annotated[float, msgspec.Meta(ge=0, le=1e11)]
"""Unix seconds, within what dates can show."""


class _Line(Struct, kw_only=True):
    type: str
    t: _Time


class _Recording(_Line, kw_only=True):
    cluster: str = ""
    title: str = ""


class _Request(_Line, kw_only=True):
    key: str
    user: str = ""
    manager: str = ""
    verb: str = ""
    subresource: str = ""


class _Metadata(Struct):
    name: str = ""
    namespace: str = ""
    uid: str = ""


class _Body(Struct):
    metadata: _Metadata
    apiVersion: str = ""
    kind: str = ""


class _Object(_Request, kw_only=True):
    rev: int
    object: _Body


class _Change(_Request, kw_only=True):
    rev: int
    op: str
    object: _Body | msgspec.UnsetType = msgspec.UNSET
    patch: dict[str, Any] = {}


class _Refusal(_Request, kw_only=True):
    verb: str
    code: int
    reason: str = ""
    uid: str = ""
    message: str = ""


class _Warning(_Request, kw_only=True):
    message: str


class _Exit(_Line, kw_only=True):
    source: str
    code: int
    restarted: bool = False


class _Log(_Line, kw_only=True):
    text: str
    stream: str = ""
    source: str = ""
    written: float = 0.0


class _ContainerLog(_Log, kw_only=True):
    pod: str
    uid: str
    container: str
    restart: int


class _Facts(_Line, kw_only=True):
    pod: str
    uid: str
    ready: list[str]
    facts: dict[str, Any]


class _Process(_Line, kw_only=True):
    name: str
    state: str


class _Fault(_Line, kw_only=True):
    id: str | int
    state: str
    text: str
    targets: list[str] = []


class _Usage(_Line, kw_only=True):
    nodes: dict[str, dict[str, Any]]


class _Requests(_Line, kw_only=True):
    probe: str
    request: str
    services: list[str] = []
    samples: list[ProbeSample]


class _Step(_Line, kw_only=True):
    id: str | int
    state: str
    name: str
    parent: str | int | None = None
    message: str = ""
    place: str = ""
    details: str = ""
    programming_error: bool = False
    references: list[StepReference] = []


class _Gap(_Line, kw_only=True):
    what: str
    since: _Time
    text: str


_TYPES: Final[dict[str, type[_Line]]] = {
    "recording": _Recording,
    "object": _Object,
    "change": _Change,
    "refusal": _Refusal,
    "warning": _Warning,
    "exit": _Exit,
    "log": _Log,
    "facts": _Facts,
    "process": _Process,
    "fault": _Fault,
    "usage": _Usage,
    "requests": _Requests,
    "step": _Step,
    "gap": _Gap,
}


def validate_line(line: JsonObject) -> None:
    """Raise ValueError naming the field that is missing or has the wrong type."""
    name = str(line.get("type"))
    msgspec.convert(line, _ContainerLog if name == "log" and "pod" in line else _TYPES.get(name, _Line))

"""What a call to the API is, once a wire has been left behind: who asks for what, with which options.

REST and gRPC build a `Request`; the pipeline answers with an `Answer`, a `ListAnswer` or a `WatchAnswer`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.events import CachedEvent
from argosy.control_plane.apiserver.state.resources import ServedResource
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.control_plane.apiserver.access.audit.record import Record
    from argosy.control_plane.apiserver.access.flow.priority_level import Flow

MAX_WARNINGS: Final = 256
"""Fewer fit into an answer's headers."""


@dataclass(frozen=True)
class User:
    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


ANONYMOUS = User("system:anonymous", ("system:unauthenticated",))


class PatchType(Enum):
    JSON = "application/json-patch+json"
    MERGE = "application/merge-patch+json"
    STRATEGIC = "application/strategic-merge-patch+json"
    APPLY = "application/apply-patch+yaml"


@dataclass(frozen=True)
class ListOptions:
    """meta/v1 ListOptions as sent; `list_options.py` says what they mean together."""

    label_selector: str = ""
    field_selector: str = ""
    resource_version: str = ""
    resource_version_match: str = ""
    limit: int = 0
    limit_bytes: int = 0
    """Of our own wire, which has a limit of its own: about so much is given at a time, at any resourceVersion."""
    metadata_only: bool = False
    """Also of our own wire: what is given of each object is its outline."""
    without_managed_fields: bool = False
    """Likewise."""
    fail_early: bool = False
    """For gRPC: a watch from a resourceVersion that is too old or in the future fails with a status code."""
    continue_: str = ""
    timeout_s: float | None = None
    allow_bookmarks: bool = False
    send_initial_events: bool | None = None


class WriteOptions(NamedTuple):
    dry_run: bool = False
    field_manager: str = ""
    field_validation: str = ""
    """Ignore, Warn, Strict; empty is Warn."""
    force: bool | None = None
    unknown_dry_run: tuple[str, ...] = ()
    """Values of dryRun that mean nothing, for the refusal."""


NO_LIST_OPTIONS: Final = ListOptions()
NO_WRITE_OPTIONS: Final = WriteOptions()


@dataclass(slots=True)
class Request:
    user: User
    verb: str
    """get, list, watch, create, update, patch, delete, deletecollection."""
    served: ServedResource
    namespace: str = ""
    name: str = ""
    subresource: str = ""
    body: bytes = b""
    read_body: Callable[[], Awaitable[bytes]] | None = None
    """Where the body is still to come: it is only taken of those who may ask. Raises ApiError."""
    content_type: str = "application/json"
    patch_type: PatchType | None = None
    options: ListOptions = NO_LIST_OPTIONS
    write: WriteOptions = NO_WRITE_OPTIONS
    delete_options: JsonObject | None = None
    """DeleteOptions from the query; the body's are merged over them."""
    user_agent: str = ""
    warnings: list[str] = field(default_factory=list)
    """What the answer is to warn of; `Warning` headers on REST."""
    audit: Record | None = None
    """Where the audit log wants to know of it."""
    size: int = 0
    """Of the JSON that it is about, as far as it is known: `offload` works on large objects beside the loop."""
    flow: Flow | None = None
    """What it belongs to by its FlowSchema; set on its way."""

    def __post_init__(self) -> None:
        self.size = max(self.size, len(self.body))

    def warn(self, text: str) -> None:
        if len(self.warnings) < MAX_WARNINGS and text not in self.warnings:
            self.warnings.append(text)


class ObjectAnswer(NamedTuple):
    """One object; `raw` is its JSON, `code` the HTTP code."""

    obj: JsonObject
    raw: bytes
    code: int = 200


@dataclass(frozen=True)
class ListAnswer:
    served: ServedResource
    entries: Sequence[Entry]
    resource_version: str
    continue_: str = ""
    remaining: int | None = None

    def objects(self) -> Iterator[JsonObject]:
        """As the version that was asked for has them."""
        served = self.served
        if served.is_stored_form:
            return map(attrgetter("obj"), self.entries)
        convert, version = served.convert, served.api_version
        return (entry.form(convert, version)[0] for entry in self.entries)

    def texts(self) -> Iterator[bytes]:
        """Their JSON."""
        served = self.served
        if served.is_stored_form:
            return map(attrgetter("raw"), self.entries)
        convert, version = served.convert, served.api_version
        return (entry.form(convert, version)[1] for entry in self.entries)


@dataclass(frozen=True)
class WatchAnswer:
    served: ServedResource
    batches: AsyncIterator[Sequence[WatchItem]]


class WatchItem(NamedTuple):
    """An event of a watch: a `CachedEvent`, or a bookmark or error with its own object."""

    item: CachedEvent | None = None
    bookmark: JsonObject | None = None
    error: JsonObject | None = None

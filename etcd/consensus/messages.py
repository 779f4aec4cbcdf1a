"""What members say to each other: an allow-list of message types, checked field by field when they are decoded.

On the wire a message is a msgpack map with its `type`. Those that Raft itself handles have the shape of pysyncobj's
dicts, so that sending encodes the dict as it is; what arrives is decoded into these structs first, and anything
that does not fit is an error of the peer.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from argosy.etcd.state.members import Contact
from argosy.etcd.storage.marks import Mark

MAX_FRAME_BYTES = 32 << 20
PROTOCOL = 1


class Message(msgspec.Struct, tag_field="type", forbid_unknown_fields=True):
    """Base of all."""


class Hello(Message, tag="hello"):
    """The first message on a link, both ways."""

    protocol: int
    cluster_id: int
    name: str
    to: str


RELEASE = 2
"""1 does not know of changes of members."""


class Introduction(msgspec.Struct):
    """By which folders members know each other (admission.py); the first thing said once a link is up.

    It travels as JSON in a further Hello's `to`: a release without it takes nothing that it does not know, but does
    not listen to greetings on a link that is up.
    """

    identity: str
    inherited: bool
    begun: bool
    """Whether the member takes part."""
    met: dict[str, str]
    release: int = 1
    version: int = 0
    """How many changes of members this one has applied."""
    contacts: dict[str, Contact] = {}
    """The members by them: who was away for long may know nobody who is left."""
    marks: tuple[Mark, ...] | None = None
    """The folder's own (argosy.etcd.storage.marks); None: a release without them."""
    marked: Mapping[str, Mark] = {}
    """The last that others have shown, by the identities of their folders."""


class Find(Message, tag="find"):
    """The first message of an added member that does not know yet what it is called, instead of a greeting."""

    name: str
    address: str
    """Of its peer port, as it was added."""


class Found(Message, tag="found"):
    """The answer; the connection ends with it."""

    error: str
    cluster_id: int = 0
    member_id: int = 0
    key: str = ""
    version: int = 0
    contacts: dict[str, Contact] = {}


class Gone(Message, tag="gone"):
    """To a member that was removed, by one that has applied this: how many voters there are now."""

    voters: int


class Beat(Message, tag="beat"):
    """Nothing to say; the link is alive."""


class AppendEntries(Message, tag="append_entries"):
    term: int
    commit_index: int
    entries: list[tuple[bytes, int, int]]
    prevLogIdx: int | None
    prevLogTerm: int | None


class Install(Message, tag="install"):
    """A piece of a snapshot: data, is first, is last."""

    term: int
    commit_index: int
    serialized: tuple[bytes, bool, bool] | None


class RequestVote(Message, tag="request_vote"):
    term: int
    last_log_index: int
    last_log_term: int


class ResponseVote(Message, tag="response_vote"):
    term: int


class NextNodeIdx(Message, tag="next_node_idx"):
    """A follower's answer to entries; `term` is the one it was made in."""

    term: int
    next_node_idx: int
    reset: bool
    success: bool


class ApplyCommand(Message, tag="apply_command"):
    command: bytes
    request_id: int


class ApplyCommandResponse(Message, tag="apply_command_response", omit_defaults=True):
    request_id: int
    log_idx: int | None = None
    log_term: int | None = None
    error: int | None = None


class TimeoutNow(Message, tag="timeout_now"):
    term: int


class Ping(Message, tag="ping"):
    """Is `term` still the newest you know of? Confirms leadership for reads."""

    term: int
    number: int


class Pong(Message, tag="pong"):
    term: int
    number: int


class Ask(Message, tag="ask"):
    """A follower asks the leader: `read_index` (argument: its term), `keep_alive` or `left_ms` (the lease)."""

    number: int
    what: str
    argument: int


class Answer(Message, tag="answer"):
    number: int
    ok: bool
    value: int
    error: str


class Reconfigure(Message, tag="change"):
    """A follower asks the leader for a change of members."""

    number: int
    change: bytes


class Reconfigured(Message, tag="changed"):
    """The answer: the index at which it is applied, or an error's code and message."""

    number: int
    index: int
    code: int = 0
    error: str = ""


Any = (
    Hello
    | Beat
    | AppendEntries
    | Install
    | RequestVote
    | ResponseVote
    | NextNodeIdx
    | ApplyCommand
    | ApplyCommandResponse
    | TimeoutNow
    | Ping
    | Pong
    | Ask
    | Answer
    | Find
    | Found
    | Gone
    | Reconfigure
    | Reconfigured
)
RAFT = (
    AppendEntries,
    Install,
    RequestVote,
    ResponseVote,
    NextNodeIdx,
    ApplyCommand,
    ApplyCommandResponse,
    TimeoutNow,
)

QUIET = (AppendEntries, NextNodeIdx)
"""Of these those that change nothing need no step of Raft."""

_decoder: msgspec.msgpack.Decoder[Any] = msgspec.msgpack.Decoder(Any)
_encoder = msgspec.msgpack.Encoder()


def decode(data: bytes | memoryview) -> Any:
    """Raises msgspec.DecodeError (ValidationError) on anything that is not one of the messages."""
    return _decoder.decode(data)


def encode(message: Message | dict[str, object]) -> bytes:
    return _encoder.encode(message)


def introduction(hello: Hello) -> Introduction:
    """Raises msgspec.DecodeError."""
    return msgspec.json.decode(hello.to, type=Introduction)


def introduce(cluster_id: int, name: str, introduction: Introduction) -> bytes:
    return encode(Hello(PROTOCOL, cluster_id, name, msgspec.json.encode(introduction).decode()))


def to_raft(message: Any) -> dict[str, object]:
    """The dict that pysyncobj takes."""
    result = msgspec.structs.asdict(message)
    if isinstance(message, Install):
        result["type"] = "append_entries"
    else:
        result["type"] = message.__struct_config__.tag
    if isinstance(message, ApplyCommandResponse) and message.error is None:
        del result["error"]
    return result


def from_raft(message: dict[str, object]) -> dict[str, object]:
    """The wire form of pysyncobj's dict. Raises ValueError for what the allow-list does not have."""
    kind = message["type"]
    if kind == "append_entries":
        if "transmission" in message:
            raise ValueError("an entry is larger than a batch")
        if "serialized" in message:
            return {**message, "type": "install"}
    return message

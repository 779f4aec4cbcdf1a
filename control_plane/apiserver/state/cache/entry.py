"""One version of one object: decoded, and its bytes as they are served.

Entries are shared by every reader and never changed. Other served versions are converted once, on first use.
"""

from __future__ import annotations

from collections.abc import Callable

import orjson

from argosy.control_plane.apiserver.state.storage import codec
from argosy.control_plane.apiserver.types.protobuf import encode_raw, list_item, out_of_list
from argosy.kinds.kind import Complete, Version
from argosy.objects import meta
from argosy.objects.types import JsonObject


class Entry:
    """`obj` carries metadata.resourceVersion; `raw` is its JSON."""

    __slots__ = ("_forms", "_messages", "key", "listed", "obj", "raw", "revision")

    def __init__(self, key: str, revision: int, obj: JsonObject, raw: bytes) -> None:
        self.key = key
        """`namespace/name`, or `name` for cluster scope."""
        self.revision = revision
        self.obj = obj
        self.raw = raw
        self._forms: dict[str, tuple[JsonObject, bytes]] | None = None
        self._messages: dict[str, bytes] | None = None
        self.listed = b""
        """Its protobuf in the stored version as an item of a list, once somebody has asked for it."""

    @staticmethod
    def stored(key: str, value: bytes, revision: int) -> Entry:
        """From stored bytes. Raises ValueError."""
        raw = codec.splice(value, revision)
        return Entry(key, revision, orjson.loads(raw), raw)

    @staticmethod
    def decoder_with(complete: Complete) -> Callable[[str, bytes, int], Entry]:
        """`stored` for a kind that earlier releases stored with less."""

        def decode(key: str, value: bytes, revision: int) -> Entry:
            entry = Entry.stored(key, value, revision)
            return Entry(key, revision, entry.obj, orjson.dumps(entry.obj)) if complete(entry.obj) else entry

        return decode

    def at(self, revision: int) -> Entry:
        """The same object with another resourceVersion: the last state of a deleted one."""
        obj = {**self.obj, "metadata": {**self.obj["metadata"], "resourceVersion": str(revision)}}
        return Entry(self.key, revision, obj, codec.with_revision(self.raw, obj, revision))

    def outline(self, api_version: str) -> bytes:
        """JSON of its names, labels and owners, for who asks for no more."""
        return orjson.dumps({**meta.outline(self.obj), "apiVersion": api_version})

    def form(self, version: Version | None, api_version: str) -> tuple[JsonObject, bytes]:
        """The object and its bytes in a served version; None is the stored one."""
        if version is None:
            return self.obj, self.raw
        if self._forms is None:
            self._forms = {}
        found = self._forms.get(api_version)
        if found is None:
            converted = version.from_storage(meta.copy_object(self.obj))
            converted = {**converted, "apiVersion": api_version}
            found = self._forms[api_version] = (converted, orjson.dumps(converted))
        return found

    def message(self, version: Version | None, api_version: str) -> bytes:
        """Its protobuf in a served version. Raises ProtobufError."""
        return out_of_list(self.item(version, api_version))

    def item(self, version: Version | None, api_version: str) -> bytes:
        """The same as an item of a list, made when the first client asks. Raises ProtobufError."""
        if version is None:
            self.listed = self.listed or list_item(encode_raw(self.obj, api_version, self.obj["kind"]))
            return self.listed
        if self._messages is None:
            self._messages = {}
        found = self._messages.get(api_version)
        if found is None:
            obj = self.form(version, api_version)[0]
            found = self._messages[api_version] = list_item(encode_raw(obj, api_version, obj["kind"]))
        return found

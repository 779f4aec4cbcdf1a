"""Write this API server's data to a cluster recording: all etcd changes, their authors, rejected requests and
warnings.

The recorder hooks into the etcd watch, the storage layer and the request pipeline only while recording is on. Objects
are written as the bytes that etcd sent. Expensive work, such as computing patches and searching for tokens, is left
to the reader (`argosy._diagnosis.recording.follower`).
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Iterator, Sequence
from contextvars import ContextVar
from functools import lru_cache
from typing import Final

import orjson

from argosy._base.pb import etcd_pb2 as pb
from argosy._diagnosis.recording import redaction
from argosy._diagnosis.recording.credentials import REDACTED
from argosy._diagnosis.recording.file_format import encode_line
from argosy._diagnosis.recording.part import PartWriter
from argosy._diagnosis.recording.system_users import is_system_user
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy.control_plane.apiserver.access.auth.attributes import AuthzAttributes, attributes_for_request
from argosy.control_plane.apiserver.access.auth.refusals import find_pod_uid
from argosy.control_plane.apiserver.pipeline.pipeline import PipelineResult, RequestPipeline
from argosy.control_plane.apiserver.pipeline.verbs.field_managers import MAX_FIELD_MANAGER_LENGTH, field_manager_name
from argosy.control_plane.apiserver.state.request import ApiRequest, ObjectResult
from argosy.control_plane.apiserver.state.storage.encryption.providers import ENCRYPTED_PREFIX
from argosy.control_plane.apiserver.state.storage.keys import REGISTRY_PREFIX
from argosy.control_plane.apiserver.state.storage.write_tags import strip_tag

SECRETS_KEY_PREFIX: Final = f"{REGISTRY_PREFIX}secrets/"
CATCH_UP_TIMEOUT_S: Final = 1.0
MAX_MESSAGE_CHARS: Final = 2000
MAX_WARNINGS_PER_REQUEST: Final = 10
_SECRET_RESOURCES: Final = (("", "secrets"), ("authentication.k8s.io", "tokenreviews"))
_READS: Final = ("get", "list", "watch")
_DELETION: Final = b'{"type":"change","t":%de-6,"key":%b,"rev":%d}\n'
_CHANGE: Final = b'{"type":"change","t":%de-6,"key":%b,"rev":%d,"object":%b}\n'
_AUTHOR: Final = b'{"type":"author","t":%de-6,"rev":%d,%b}\n'
"""Times are written as microseconds with an exponent, because integers format several times faster than floats."""
_DELETE: Final = pb.Event.DELETE
_request: ContextVar[ApiRequest | None] = ContextVar("recorded request", default=None)


class ChangeRecorder:
    """Writes one API server's etcd changes and rejected requests to a cluster recording, a log of the cluster's
    history.

    `sync_recording_state` starts or stops recording according to the settings in the recording's directory. Load the
    watch caches before calling it.
    """

    def __init__(self, pipeline: RequestPipeline, part: PartWriter, *, is_encrypted: bool) -> None:
        """Create a recorder that writes through `part`, the writer for this API server's data in a cluster recording.

        `is_encrypted` means that values in etcd may be encrypted at rest.
        """
        self._is_encrypted = is_encrypted
        self._pipeline = pipeline
        self._feeder = pipeline.context.feeder
        self._store = pipeline.context.store
        self.part = part
        part.state_provider = self._state
        self._now = part.clock.now
        self._changes: list[tuple[float, bytes, int, bytes | None]] = []
        """Pending changes as time, key, revision and value. The value is None for a deletion."""
        self._authors: list[tuple[float, int, bytes]] = []
        """Pending authors. Both lists are formatted only when the part is flushed, which is far cheaper in bulk."""

    def sync_recording_state(self) -> None:
        """Reload the cluster recording's settings, and start or stop recording accordingly.

        If recording is already on, first record the etcd revision that this server has reached.
        """
        if self.part.is_recording:
            self.part.add(encode_line({"type": "reached", "t": self.part.clock.now(), "rev": self._feeder.revision}))
        self.part.reload_settings()
        self._hook()

    async def handle_sync_request(self, _line: bytes) -> bool:
        """Handle a request on the recording's control socket: catch up with etcd, then start or stop recording as
        configured.

        Return False if writing the recording is failing, and True otherwise. If etcd responds in time, the recording
        includes every write that was acknowledged before the call. This implements
        `argosy._diagnosis.recording.control_socket.NotificationHandler`.
        """
        with contextlib.suppress(ApiError, TimeoutError):
            await asyncio.wait_for(self._feeder.wait_until_consistent(), CATCH_UP_TIMEOUT_S)
        self.sync_recording_state()
        return not self.part.is_failing

    def close(self) -> None:
        """Stop recording cluster changes, and close this server's part of the recording."""
        self.part.close()
        self._hook()

    def _hook(self) -> None:
        is_on = self.part.is_recording
        self._feeder.listener = self if is_on else None
        self._store.on_write = self._record_author if is_on else None
        self._pipeline.recording_hook = self._observe_request if is_on else None
        self._pipeline.unserved_hook = self._record_unserved if is_on else None

    def _state(self) -> Iterator[bytes]:
        yield encode_line({"type": "state", "t": self.part.clock.now(), "rev": self._feeder.revision})
        for cache in self._feeder.caches():
            for entry in cache.entries():
                raw = (
                    orjson.dumps(redaction.redact_secret(entry.obj))
                    if cache.prefix == SECRETS_KEY_PREFIX
                    else entry.raw
                )
                key = orjson.dumps(cache.prefix + entry.key)
                yield b'{"type":"object","key":%b,"rev":%d,"object":%b}\n' % (key, entry.revision, _one_line(raw))

    # ---- watch cache events

    def on_reload(self) -> None:
        """Restart the recording from the current state of all objects, after the watch caches were reloaded from
        etcd.
        """
        self.part.restart_from_state()

    def on_events(self, events: Sequence[pb.Event]) -> None:
        """Queue a batch of etcd watch events to be written to the recording."""
        was_empty, now_s = not self._changes, self._now()
        for event in events:
            kv = event.kv
            value = None if event.type == _DELETE else strip_tag(kv.value)
            if self._is_encrypted:
                value = self._decrypt(kv, value)
            self._changes.append((now_s, kv.key, kv.mod_revision, value))
        if was_empty:
            self.part.add(self._drain_pending_lines)

    def _decrypt(self, kv: pb.KeyValue, value: bytes | None) -> bytes | None:
        """Return the plaintext of an etcd value that may be encrypted at rest, or b"" if decryption fails.

        A value that cannot be decrypted is unreadable for API clients too. `value` is None for a deleted key, and the
        result is then None. Call this when the etcd event arrives and not later, because decrypting also records
        which encryption key the value uses.
        """
        if value is None:
            # Forget it again: decrypting an earlier change may have just recorded its key.
            self._store.forget_key(kv.key.decode())
        elif value.startswith(ENCRYPTED_PREFIX):
            try:
                return self._store.decrypt(kv).value
            except ValueError:
                return b""
        return value

    def _drain_pending_lines(self) -> bytes:
        lines = []
        for t, raw_key, revision, value in self._changes:
            key = raw_key.decode()
            if value is None:
                lines.append(_DELETION % (t * 1e6, orjson.dumps(key), revision))
            elif shown := _redacted_line(key, value):
                lines.append(_CHANGE % (t * 1e6, orjson.dumps(key), revision, shown))
        lines += [_AUTHOR % (t * 1e6, revision, author) for t, revision, author in self._authors]
        self._changes, self._authors = [], []
        return b"".join(lines)

    # ---- request and storage events

    async def _observe_request(
        self, request: ApiRequest, pending_result: Awaitable[PipelineResult]
    ) -> PipelineResult:
        token = _request.set(request)
        try:
            result = await pending_result
        except ApiError as error:
            is_routine = request.verb in _READS or (error.code == 404 and is_system_user(request.user.name))
            if error.code == 403 or not is_routine:
                self._record_rejection(request, error)
            raise
        finally:
            _request.reset(token)
        if request.warnings and request.verb not in _READS and not is_system_user(request.user.name):
            self._record_warnings(request, meta.name(result.obj) if isinstance(result, ObjectResult) else "")
        return result

    def _record_author(self, revision: int) -> None:
        """Record the user, field manager and verb of the current request as the author of an etcd revision.

        The object change at that revision is recorded separately: earlier, later or by another API server.
        """
        request = _request.get()
        if request is not None:
            author = _fields_of_author(
                request.user.name, field_manager_name(request), request.verb, request.subresource
            )
            self._authors.append((self._now(), revision, author))
            if len(self._authors) == 1:
                self.part.add(self._drain_pending_lines)

    def _record_rejection(self, request: ApiRequest, error: ApiError) -> None:
        # Conflicts, missing objects and authorization errors never quote the body.
        is_plain = (
            error.code in (404, 409) or f'User "{request.user.name}" cannot {request.verb} resource' in error.message
        )
        message = REDACTED if _has_secret_body(request) and not is_plain else error.message
        attributes = _attributes(request, request.name)
        more: dict[str, object] = {"code": error.code, "reason": error.reason}
        # Admission responds with 403 too, but no permission would help there.
        pod_uid = find_pod_uid(request.user) if error.code == 403 else ""
        if pod_uid and not self._pipeline.authorization.authorize(attributes_for_request(request)).allowed:
            more["uid"] = pod_uid
        self._add_line("refusal", attributes, field_manager_name(request), message, **more)

    def _record_unserved(self, attributes: AuthzAttributes, user_agent: str, error: ApiError) -> None:
        """Record a request for a resource that does not exist, which usually means that its CRD is missing."""
        if not is_system_user(attributes.user.name):
            manager = user_agent.partition("/")[0][:MAX_FIELD_MANAGER_LENGTH]
            self._add_line("refusal", attributes, manager, error.message, code=error.code, reason=error.reason)

    def _record_warnings(self, request: ApiRequest, name: str) -> None:
        attributes = _attributes(request, request.name or name)
        for text in request.warnings[:MAX_WARNINGS_PER_REQUEST]:
            may_quote = _has_secret_body(request) and not text.startswith(("unknown field ", "duplicate field "))
            self._add_line("warning", attributes, field_manager_name(request), REDACTED if may_quote else text)

    def _add_line(self, type_: str, request: AuthzAttributes, manager: str, message: str, **more: object) -> None:
        resource = f"{request.resource}.{request.group}" if request.group else request.resource
        line = {
            "type": type_,
            "t": self.part.clock.now(),
            "user": request.user.name,
            "manager": manager,
            "verb": request.verb,
            "key": "/".join([resource, *filter(None, [request.namespace]), request.name]),
            "subresource": request.subresource,
            **more,
            "message": message[:MAX_MESSAGE_CHARS],
        }
        self.part.add(encode_line(line))


def _attributes(request: ApiRequest, name: str) -> AuthzAttributes:
    served = request.resource
    namespace = request.namespace if served.kind.namespaced else ""
    return AuthzAttributes(
        request.user, request.verb, served.group, served.plural, request.subresource, namespace, name
    )


def _has_secret_body(request: ApiRequest) -> bool:
    """Return whether the request's body holds a Secret or a token, which errors and warnings may quote."""
    return (request.resource.group, request.resource.plural) in _SECRET_RESOURCES and bool(request.body)


@lru_cache(maxsize=1024)
def _fields_of_author(user: str, manager: str, verb: str, subresource: str) -> bytes:
    return orjson.dumps({"user": user, "manager": manager, "verb": verb, "subresource": subresource})[1:-1]


def _redacted_line(key: str, value: bytes) -> bytes:
    """Return an etcd value as one line of JSON for the cluster recording, without the data of Secrets.

    Return b"" if the value is not a JSON object, such as the value that marks a node port as allocated.
    """
    if value[:1] != b"{":
        return b""
    if not key.startswith(SECRETS_KEY_PREFIX):
        return _one_line(value)
    try:
        return orjson.dumps(redaction.redact_secret(orjson.loads(value)))
    except ValueError:
        return b""


def _one_line(value: bytes) -> bytes:
    """Replace newlines with spaces. A value written to etcd by hand may span several lines."""
    return value.replace(b"\n", b" ")

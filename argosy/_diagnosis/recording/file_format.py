"""The format of a recording's lines, shared by the code that writes recordings and the code that reads them.

A recording is UTF-8 JSON Lines, compressed as one gzip member if the name ends in `.gz`. Each line has a `type` and a
time `t` in Unix seconds, which never decreases. A truncated file is valid up to its last complete line. Readers must
skip unknown types and fields; `version` increases only when that would mislead them. Lines over 64 MiB and missing or
mistyped fields are errors. These are the types:

- `recording` is the first line, with `version` (1), `cluster` and `title`.
- `object` is an object's state at the start or after a gap, with `key`, `rev` and `object`.
- `change` is a write, with `key`, `rev`, `op` (`create`, `update` or `delete`), the request's fields, and either
  `object` or `patch`. A `delete` has neither.
- `refusal` is a rejected request, with the request's fields, `code`, `reason`, `message` and a `key` whose name or
  namespace may be empty. If a pod lacked the permission, `uid` is that pod's.
- `warning` is an API warning for a write, with `key`, the request's fields and `message`.
- `exit` says that a test's program exited by itself, with `source`, `code` (negative for a signal) and `restarted`.
- `log` is a line of output, with `text` and `stream`. A container's has `pod` (`namespace/name`), `uid`, `container`
  and `restart`, and a test's has `source`. `written` is present if that time is earlier than `t`, and `cut` is
  true if the lines before this one are missing from its log.
- `facts` is what a kubelet has observed of a pod, with `pod` (`namespace/name`), `uid`, `ready` and `facts`, as in
  `argosy._diagnosis.pod_facts.PodReport`. It holds until the pod's next one. Releases before 0.9.0 wrote none.
- `process` is the state of a process or node, with `name`, `state` (`running` or `ended`), `pid`, `exit`, `node`
  (true for a node) and `removed` (true if it is no longer meant to run).
- `fault` is an injected fault, with `id`, `state` (`begun`, `healed`, or `struck` if it is instantaneous), `kind`,
  `targets` and `text`.
- `usage` has `nodes`, which maps each node's name to its `cpu` in cores and `memory` in bytes.
- `requests` has the `samples` of a traffic probe's requests that ended shortly before `t`, each with the non-empty
  fields of a `ProbeSample`. `probe` is an ID, `request` the method and target, and `services` their `namespace/name`.
- `step` is a test's step, with `id`, `state` (`begun`, `passed` or `failed`), `name` and `parent`. A failed one has
  `message`, `place` (`file:line`), `details`, and optionally a `cause` with `text`, `key` and `t`.
  `programming_error` is true if the test raised an exception such as TypeError, for which no cause is suggested.
  A step that begins may have `references` to objects, each with a `type`, a `namespace`, and a `name` or `labels`.
- `gap` says that `what` (`objects`, `authors`, `logs` or `processes`) is missing from `since` to `t`, with a `text`.
  A gap in `objects` is followed by an `object` line for each new or changed object, and a `delete` change for each
  removed one.
- `end` is the last line of a complete file.

The request's fields are `user`, `manager`, `verb` and `subresource`. They are absent if the request is unknown or
there was none, as when an Event expires.

A `key` is `RESOURCE/NAMESPACE/NAME` or `RESOURCE/NAME`, such as `deployments.apps/default/web`. Events are ordinary
objects under `events/`. `rev` is the etcd revision, which is also the `resourceVersion`. Objects are in their storage
version, without `managedFields`. A `patch` is a JSON merge patch (RFC 7386) against the key's previous state, and a
key has at most 32 consecutive patches.
"""

import json
from typing import Final

import msgspec

from argosy._base.errors import UserError
from argosy._kube.objects.types import JsonObject

FORMAT_VERSION: Final = 1

RecordingLine = JsonObject


class RecordingError(UserError):
    """There is no such recording, or it cannot be read; the message says why."""


def encode_line(line: RecordingLine) -> bytes:
    """Encode a line as JSON with a trailing newline."""
    try:
        return msgspec.json.encode(line) + b"\n"
    except UnicodeEncodeError:  # A lone surrogate, which Python produces for bytes that are not UTF-8.
        return json.dumps(line, ensure_ascii=False).encode(errors="replace") + b"\n"


def validate_header(name: str, line: RecordingLine | None) -> None:
    """Raise RecordingError unless the first line marks a recording of the supported version."""
    if line is None or line.get("type") != "recording":
        raise RecordingError(f"{name} is not a recording; create one with `argosy record save FILE`")
    if line.get("version") != FORMAT_VERSION:
        raise RecordingError(
            f"{name} has recording format version {line.get('version')!r}, but this release reads only version "
            f"{FORMAT_VERSION}; upgrade Argosy"
        )

"""The types and descriptions of the API's query and path parameters, for the OpenAPI documents."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from argosy.objects.types import JsonObject

_BOOLEANS: Final = {
    "allowWatchBookmarks": "Lets a watch send bookmarks, which tell of its progress while nothing changes.",
    "follow": "Keep sending what the container logs.",
    "force": "Take fields over that others own. Only for server-side apply.",
    "ignoreStoreReadErrorWithClusterBreakingPotential": "Not supported: true is refused.",
    "insecureSkipTLSVerifyBackend": "Take the log from a node whose serving certificate cannot be verified.",
    "orphanDependents": "Deprecated: use propagationPolicy. Whether to leave dependents without their owner.",
    "previous": "The log of the container before its last restart.",
    "sendInitialEvents": "Begin a watch with the present objects, and mark their end by a bookmark. "
    "Needs resourceVersionMatch=NotOlderThan.",
    "stderr": "Whether to pass on standard error.",
    "stdin": "Whether to pass on standard input.",
    "stdout": "Whether to pass on standard output.",
    "timestamps": "Begin each line with the time of its writing, RFC 3339.",
    "tty": "Whether the command gets a terminal.",
    "watch": "Stream the changes after resourceVersion instead of listing.",
}
_INTEGERS: Final = {
    "gracePeriodSeconds": "Seconds that the object gets before it is gone; 0 is at once, none is the kind's default.",
    "limit": "At most so many objects; metadata.continue of the answer then leads to the rest of the same state.",
    "limitBytes": "About so many bytes of the log.",
    "ports": "The ports to forward; needed with WebSocket.",
    "sinceSeconds": "Only what was logged in the last seconds.",
    "tailLines": "Only so many lines from the end of the log.",
    "timeoutSeconds": "When a list is given up, or a watch ended.",
}
_STRINGS: Final = {
    "command": "The command and, repeated, its arguments; no shell reads them.",
    "container": "The container's name; may be left out where the pod has one.",
    "continue": "metadata.continue of the page before. Answered with 410 once that state is compacted, and "
    "another token, which goes on in the present state.",
    "dryRun": "All: do everything but store the result.",
    "fieldManager": "Who is to own the changed fields in metadata.managedFields; up to 128 printable characters. "
    "Server-side apply needs it.",
    "fieldSelector": "Only objects with these values of fields, such as metadata.name=a.",
    "fieldValidation": "What becomes of unknown and repeated fields: Ignore drops them, Warn (the default) drops "
    "them with a warning, Strict refuses the request.",
    "labelSelector": "Only objects with these labels, such as app=web,tier!=cache.",
    "path": "The path to ask for behind the proxy.",
    "pretty": "true: indent the answer.",
    "propagationPolicy": "What becomes of dependents: Orphan leaves them, Background deletes them after the object, "
    "Foreground before it.",
    "resourceVersion": "The state to answer from or to watch from; resourceVersionMatch says how exactly.",
    "resourceVersionMatch": "How resourceVersion is meant: Exact or NotOlderThan.",
    "shardSelector": "Without effect, as upstream without the feature gate ShardedListAndWatch.",
    "stream": "Which of the container's streams: All (the default), Stdout or Stderr.",
}

QUERY: Final = {
    **{name: ("boolean", text) for name, text in _BOOLEANS.items()},
    **{name: ("integer", text) for name, text in _INTEGERS.items()},
    **{name: ("string", text) for name, text in _STRINGS.items()},
}
"""The type and description of each query parameter, by name."""

WRITE: Final = ("pretty", "dryRun", "fieldManager", "fieldValidation")
DELETE: Final = (
    *("pretty", "dryRun", "gracePeriodSeconds", "ignoreStoreReadErrorWithClusterBreakingPotential"),
    *("orphanDependents", "propagationPolicy"),
)
SELECT: Final = (
    *("pretty", "continue", "fieldSelector", "labelSelector", "limit", "resourceVersion", "resourceVersionMatch"),
    *("sendInitialEvents", "shardSelector", "timeoutSeconds"),
)
LIST: Final = (*SELECT, "allowWatchBookmarks", "watch")

_STREAMS: Final = ("container", "stderr", "stdin", "stdout", "tty")
OF_SUBRESOURCE: Final[dict[str, tuple[str, ...]]] = {
    "attach": _STREAMS,
    "exec": ("command", *_STREAMS),
    "log": (
        *("container", "follow", "insecureSkipTLSVerifyBackend", "limitBytes", "previous", "sinceSeconds"),
        *("stream", "tailLines", "timestamps"),
    ),
    "portforward": ("ports",),
    "proxy": ("path",),
}
"""The query parameters that each subresource takes in addition to those of its verb."""
_IN_PATH: Final = {
    "name": "The object's name.",
    "namespace": "The namespace, which names and rights are bound to.",
    "path": _STRINGS["path"],
}


def described(parameters: Iterable[tuple[str, str]]) -> Iterator[tuple[JsonObject, JsonObject]]:
    """Yield (OpenAPI parameter object, schema of its value) for each parameter, sorted by name."""
    for name, where in sorted(parameters):
        kind, text = QUERY[name] if where == "query" else ("string", _IN_PATH[name])
        said = {"name": name, "in": where, "description": text, **({"required": True} if where == "path" else {})}
        yield said, {"type": kind, "uniqueItems": True}

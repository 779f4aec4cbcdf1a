"""Generates the OpenAPI operations for the resources of a group version, with upstream's operation IDs and tags.

Client generators name their classes and methods after those. kubectl reads which kind an operation applies to, which
patch types it accepts, and whether PATCH supports `fieldValidation` and `dryRun`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy.control_plane.apiserver.types.openapi.parameters import DELETE, LIST, OF_SUBRESOURCE, SELECT, WRITE
from argosy.control_plane.apiserver.types.openapi.path_operation import ANY, MEDIA, PATCH, STREAMED, PathOperation
from argosy.control_plane.apiserver.types.schema.catalog import GroupVersionKind
from argosy.kinds.kind import Kind, Subresource

PATCH_TYPES: Final = (
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
)
STATUS: Final = ("", "v1", "Status")
DELETE_OPTIONS: Final = ("", "v1", "DeleteOptions")
WATCH_EVENT: Final = ("", "v1", "WatchEvent")
_VERBS: Final = {
    "get": ("get", "read", "read {part}the specified {kind}"),
    "update": ("put", "replace", "replace {part}the specified {kind}"),
    "patch": ("patch", "patch", "partially update {part}the specified {kind}"),
    "create": ("post", "create", "create {part}{one}"),
    "delete": ("delete", "delete", "delete {part}{one}"),
}
"""For each verb, its HTTP method, the first word of its operation IDs and its description template."""
_CONNECT: Final = frozenset(("exec", "attach", "portforward", "proxy"))


def group_path(group: str, version: str) -> str:
    """Return a group version's URL path, such as `api/v1` or `apis/apps/v1`."""
    return f"apis/{group}/{version}" if group else f"api/{version}"


def group_versions(kinds: Iterable[Kind]) -> list[tuple[str, str]]:
    """Return every served (group, version), in discovery order."""
    return list(dict.fromkeys(pair for kind in kinds for pair in served_as(kind)))


def served_as(kind: Kind) -> list[tuple[str, str]]:
    return [
        (kind.group, kind.version),
        *((kind.group if v.group is None else v.group, v.version) for v in kind.versions),
    ]


def tag_of(group: str, version: str = "") -> str:
    """Return the tag of a group version, such as `core_v1` or `rbacAuthorization_v1`, or of the group alone."""
    head, *rest = (group.removesuffix(".k8s.io") or "core").replace("-", ".").split(".")
    return head + "".join(map(_capital, rest)) + (f"_{version}" if version else "")


def id_part(tag: str) -> str:
    """Return a tag as it appears in operation IDs, such as `RbacAuthorizationV1`."""
    return "".join(map(_capital, tag.split("_")))


def operations(kinds: Sequence[Kind], group: str, version: str) -> list[PathOperation]:
    resources = (_Resource(kind, group, version) for kind in kinds if (group, version) in served_as(kind))
    return [operation for resource in resources for operation in resource.operations()]


@dataclass
class _Resource:
    """Generates the operations of one kind in one API version."""

    kind: Kind
    group: str
    version: str

    def __post_init__(self) -> None:
        kind = self.kind
        self._about = (self.group, self.version, kind.kind)
        self._tag = tag_of(self.group, self.version)
        self._head = id_part(self._tag)
        self._noun = ("Namespaced" if kind.namespaced else "") + kind.kind
        self._root = "/" + group_path(self.group, self.version)
        self._collection = f"{'/namespaces/{namespace}' if kind.namespaced else ''}/{kind.plural}"
        self._item = f"{self._root}{self._collection}/{{name}}"

    def operations(self) -> Iterator[PathOperation]:
        kind = self.kind
        if "list" in kind.verbs:
            yield from self._lists(self._collection, self._noun, "")
            if kind.namespaced:
                yield from self._lists(f"/{kind.plural}", kind.kind, "ForAllNamespaces")
        if "deletecollection" in kind.verbs:
            yield replace(
                self._of_verb("delete", self._root + self._collection, self._about),
                id=f"delete{self._head}Collection{self._noun}",
                description=f"delete collection of {kind.kind}",
                action="deletecollection",
                query=(*SELECT, *DELETE),
                result=STATUS,
            )
        for verb in _VERBS:
            if verb in kind.verbs:
                yield self._of_verb(
                    verb, self._root + self._collection if verb == "create" else self._item, self._about
                )
        for sub in kind.subresources:
            yield from self._connections(sub) if sub.name in _CONNECT else self._of_subresource(sub)

    def _lists(self, path: str, noun: str, where: str) -> Iterator[PathOperation]:
        """Yield the list operation and, for built-in kinds only, the deprecated `watch/` operations."""
        kind, is_watched = self.kind, "watch" in self.kind.verbs
        listing = PathOperation(
            self._root + path,
            "get",
            f"list{self._head}{noun}{where}",
            self._tag,
            f"{'list or watch' if is_watched else 'list'} objects of kind {kind.kind}",
            "list",
            self._about,
            LIST,
            result=(self.group, self.version, kind.list_kind),
            produces=STREAMED,
        )
        yield listing
        if not is_watched or kind.custom:
            return
        text = f"watch changes of kind {kind.kind}. Deprecated: list with `watch` instead."
        watching = replace(listing, path=f"{self._root}/watch{path}", description=text, result=WATCH_EVENT)
        yield replace(watching, id=f"watch{self._head}{noun}List{where}", action="watchlist")
        if not where:
            yield replace(watching, path=watching.path + "/{name}", id=f"watch{self._head}{noun}", action="watch")

    def _of_verb(self, verb: str, path: str, about: GroupVersionKind, subresource: str = "") -> PathOperation:
        kind = self.kind
        method, word, text = _VERBS[verb]
        text = text.format(part=subresource and f"{subresource} of ", kind=kind.kind, one=_with_article(kind.kind))
        identity = f"{word}{self._head}{self._noun}{_capital(subresource)}"
        query = ("pretty", *OF_SUBRESOURCE.get(subresource, ()))
        plain = PathOperation(path, method, identity, self._tag, text, method, about, query, result=about)
        match verb:
            case "create" | "update":
                return replace(plain, query=WRITE, body=about)
            case "patch":
                patches = tuple(each for each in PATCH_TYPES if not (kind.custom and "strategic" in each))
                return replace(plain, query=(*WRITE, "force"), body=PATCH, consumes=patches)
            case "delete":
                result = about if kind.delete_returns_object else STATUS
                return replace(plain, query=DELETE, body=DELETE_OPTIONS, result=result)
        return replace(plain, result=None, produces=("text/plain", *MEDIA)) if subresource == "log" else plain

    def _of_subresource(self, sub: Subresource) -> Iterator[PathOperation]:
        about = self._about if sub.kind == self.kind.kind else (sub.group, sub.version, sub.kind)
        return (self._of_verb(verb, f"{self._item}/{sub.name}", about, sub.name) for verb in sub.verbs)

    def _connections(self, sub: Subresource) -> Iterator[PathOperation]:
        is_proxy = sub.name == "proxy"
        for method in (*(_VERBS[verb][0] for verb in sub.verbs), *(("head", "options") if is_proxy else ())):
            connection = PathOperation(
                f"{self._item}/{sub.name}",
                method,
                f"connect{self._head}{_capital(method)}{self._noun}{_capital(sub.name)}",
                self._tag,
                f"connect {method.upper()} requests to {sub.name} of {self.kind.kind}",
                "connect",
                (sub.group, sub.version, sub.kind),
                OF_SUBRESOURCE[sub.name],
                produces=ANY,
            )
            yield connection
            if is_proxy:
                yield replace(connection, path=connection.path + "/{path}", id=connection.id + "WithPath")


def _capital(word: str) -> str:
    return word[:1].upper() + word[1:]


def _with_article(noun: str) -> str:
    if noun.endswith("s") and not noun.endswith("ss"):
        return noun
    return f"{'an' if noun[0].lower() in 'aeiou' else 'a'} {noun}"

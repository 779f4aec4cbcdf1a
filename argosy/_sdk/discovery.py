"""API discovery: finds the built-in, custom and aggregated resources that a cluster serves.

    found = await discover(client)
    for each in found.resources: client.resource(each.group, each.version, each.plural)

It reads the apidiscovery.k8s.io/v2 documents (KEP-3352).
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy._kube.kinds.kind import Kind
    from argosy._sdk.resource import Resource

PATHS = ("/api", "/apis")


@dataclass(frozen=True)
class ApiResource:
    """A resource that the cluster serves, as discovery describes it."""

    group: str
    """The API group, or an empty string for the core group."""
    version: str
    plural: str
    kind: str
    namespaced: bool
    verbs: frozenset[str]
    singular: str = ""
    short_names: tuple[str, ...] = ()

    @property
    def api_version(self) -> str:
        """The apiVersion of the resource's objects, such as `apps/v1`."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def is_called(self, name: str) -> bool:
        """Return whether `name` is the resource's kind or its plural, singular or short name, in any case."""
        return name.lower() in (self.plural, self.kind.lower(), self.singular or self.plural, *self.short_names)


@dataclass(frozen=True)
class Discovery:
    """The API resources that a cluster serves, as found by `discover`."""

    resources: tuple[ApiResource, ...]
    stale: tuple[str, ...] = ()
    """Each `GROUP/VERSION` whose server is unreachable. Its resources may be outdated or missing."""


class Documents(Protocol):
    """A source of discovery documents, such as a `Client`."""

    async def get_raw(self, path: str) -> JsonObject:
        """Send a GET request for an API server path, such as `/apis`, and return the JSON response."""
        ...


class Handles(Documents, Protocol):
    """A source of discovery documents and of resource handles, such as a `Client`."""

    @property
    def pods(self) -> Resource:
        """The handle for making API requests on pods."""
        ...

    def resource(self, group: str, version: str, plural: str) -> Resource:
        """Return the handle for making API requests on the resource with this group, version and plural name."""
        ...


async def discover(client: Documents) -> Discovery:
    """Return every resource that the cluster serves, each once and in its group's preferred version."""
    return keep_preferred_versions(await discover_all_versions(client))


def storage_version_hash(group: str, version: str, kind: str) -> str:
    """Return the storageVersionHash in discovery, which clients compare to detect a change of the storage version."""
    import base64
    import hashlib

    return base64.b64encode(hashlib.sha256(f"{group}/{version}/{kind}".encode()).digest()[:8]).decode()


def keep_preferred_versions(found: Discovery) -> Discovery:
    """Return each resource in only the first version that discovery lists, which is the preferred one."""
    preferred: dict[tuple[str, str], ApiResource] = {}
    for each in found.resources:
        preferred.setdefault((each.group, each.plural), each)
    return Discovery(tuple(preferred.values()), found.stale)


def index_by_kind(found: Discovery) -> dict[tuple[str, str], dict[str, ApiResource]]:
    """Return the resources by group and kind, and then by version, with the preferred version first.

    As in client-go's `restmapper.NewDiscoveryRESTMapper`, a kind is also found in lower case.
    """
    index: dict[tuple[str, str], dict[str, ApiResource]] = {}
    for each in found.resources:
        for kind in (each.kind, each.kind.lower()):
            index.setdefault((each.group, kind), {}).setdefault(each.version, each)
    return index


async def discover_all_versions(client: Documents) -> Discovery:
    """Return every resource that the cluster serves, once for each of its versions."""
    found: list[ApiResource] = []
    stale: list[str] = []
    for path in PATHS:
        document = await client.get_raw(path)
        is_aggregated = "versions" not in document and "groups" not in document
        for item in (document.get("items") or ()) if is_aggregated else await _aggregate(client, path, document):
            _collect_group(item, found, stale)
    return Discovery(tuple(found), tuple(stale))


async def _aggregate(client: Documents, path: str, document: JsonObject) -> list[JsonObject]:
    """Return aggregated discovery's list of API groups, built by fetching each group version in `document`.

    This is for servers without aggregated discovery, such as Kubernetes before 1.27.
    """
    core = {"name": "", "versions": [{"version": name} for name in document.get("versions") or ()]}
    items = []
    for group in document.get("groups") or [core]:
        versions: list[JsonObject] = []
        for name in (each["version"] for each in group["versions"]):
            try:
                listed = await client.get_raw("/".join(filter(None, (path, group["name"], name))))
            except errors.ApiError:
                versions.append({"version": name, "freshness": "Stale"})
                continue
            resources = [_aggregated_resource(each) for each in listed["resources"] if "/" not in each["name"]]
            versions.append({"version": name, "resources": resources})
        items.append({"metadata": {"name": group["name"]}, "versions": versions})
    return items


def _aggregated_resource(resource: JsonObject) -> JsonObject:
    return resource | {
        "resource": resource["name"],
        "responseKind": {"kind": resource["kind"]},
        "scope": "Namespaced" if resource["namespaced"] else "Cluster",
        "singularResource": resource.get("singularName"),
    }


def _collect_group(item: JsonObject, found: list[ApiResource], stale: list[str]) -> None:
    group = str((item.get("metadata") or {}).get("name") or "")
    for version in item.get("versions") or ():
        name = str(version.get("version", ""))
        if version.get("freshness") == "Stale":
            stale.append(f"{group}/{name}")
        for resource in version.get("resources") or ():
            plural = str(resource.get("resource", ""))
            if not plural:
                continue
            found.append(
                ApiResource(
                    group,
                    name,
                    plural,
                    str((resource.get("responseKind") or {}).get("kind", "")),
                    resource.get("scope") == "Namespaced",
                    frozenset(resource.get("verbs") or ()),
                    str(resource.get("singularResource") or ""),
                    tuple(str(each) for each in resource.get("shortNames") or ()),
                )
            )


def _split_group(name: str) -> tuple[str, str | None]:
    """Split `deployments.apps` into name and group. The group is None if the name has none."""
    first, dot, group = name.lower().partition(".")
    return first, group if dot else None


def _unknown_resource_error(name: str) -> errors.ApiError:
    return errors.status_error(404, "NotFound", f'the server doesn\'t have a resource type "{name}"')


def _handle(client: Handles, group: str, version: str, plural: str) -> Resource:
    if (group, plural) in (("", "pods"), ("", "nodes"), ("batch", "jobs"), ("batch", "cronjobs")):
        special: Resource = getattr(client, plural)
        return special
    return client.resource(group, version, plural)


def builtin(client: Handles, name: str) -> Resource:
    """Return the handle for a built-in resource without a request. Raises ApiError 404 for other names."""
    from argosy._kube.kinds import BUILTIN_KINDS

    short, group = _split_group(name)
    for kind in BUILTIN_KINDS:
        if _has_name(kind, short):
            for version in (kind.version, *(each.version for each in kind.other_versions)):
                if group in (None, kind.group, f"{version}.{kind.group}"):
                    return _handle(client, kind.group, version, kind.plural)
    raise _unknown_resource_error(name)


def _has_name(kind: Kind, name: str) -> bool:
    return name.lower() in (kind.kind.lower(), kind.plural, kind.singular, *kind.short_names)


async def find(client: Handles, name: str) -> Resource:
    """Return the handle for any served resource, given one of its names. Raises ApiError 404 if there is none."""
    found = await lookup(client, name)
    return _handle(client, found.group, found.version, found.plural)


async def lookup(client: Handles, name: str) -> ApiResource:
    """Look up a resource in API discovery by its kind or its plural, singular or short name, with an optional
    `.GROUP` or `.VERSION.GROUP`.

    If several API groups have such a resource, return the one that discovery lists first. Raises ApiError 404 if none
    has.
    """
    short, group = _split_group(name)
    for each in (await discover_all_versions(client)).resources:
        if each.is_called(short) and group in (None, each.group, f"{each.version}.{each.group}"):
            return each
    raise _unknown_resource_error(name)


async def resource_of(client: Handles, obj: JsonObject) -> Resource:
    """Return the handle for an object's apiVersion and kind. Raises ApiError 404 if the cluster does not serve it."""
    from argosy._kube.kinds import KINDS

    first, slash, rest = str(obj.get("apiVersion", "")).partition("/")
    group, version = (first, rest) if slash else ("", first)
    kind = str(obj.get("kind", ""))
    builtin = KINDS.get_by_kind(group, kind)
    if builtin is not None and version in (builtin.version, *(each.version for each in builtin.other_versions)):
        return _handle(client, group, version, builtin.plural)
    for each in (await discover(client)).resources:
        if (each.group, each.kind) == (group, kind):
            return _handle(client, group, version, each.plural)
    api_version = str(obj.get("apiVersion", ""))
    message = f'no matches for kind "{kind}" in version "{api_version}"'
    raise errors.status_error(404, "NotFound", message)

"""The API reads that `argosy._diagnosis.why.live` needs."""

from typing import TYPE_CHECKING, Any, Final

from argosy._diagnosis.why.snapshot import LogKey, ObjectLookup
from argosy._kube.objects import meta, names
from argosy._kube.objects.types import JsonObject

if TYPE_CHECKING:
    from prometheus_client.samples import Sample

    from argosy._sdk.client import Client
    from argosy._sdk.discovery import ApiResource

TAIL_LINES: Final = 60
"""More lines than are shown, so that an error above its stack trace is among them."""
MAX_LOG_BYTES: Final = 256 << 10
PAGE_SIZE: Final = 500
OOM_KILLS_METRIC: Final = "container_oom_events_total"


async def fetch_container_metrics(client: Client, node: str, wanted: tuple[str, ...], **limit: Any) -> list[Sample]:
    """Return a node's samples of some of cAdvisor's metrics. `limit` may have the request's `timeout_s`.

    Raises ApiError, or ValueError if they cannot be parsed.
    """
    response = await client.request("GET", f"/api/v1/nodes/{node}/proxy/metrics/cadvisor", **limit)
    response.raise_for_status()
    from prometheus_client.parser import text_string_to_metric_families

    text = "\n".join(line for line in response.text.splitlines() if line.startswith(wanted))
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


class ApiReader:
    """Fetches the objects and container logs that `argosy why` needs from the API server.

    A failed request raises ApiError, with code 503 if no server is reachable.
    """

    def __init__(self, client: Client) -> None:
        self._client = client

    async def fetch_objects(
        self, api_resource: ApiResource, lookup: ObjectLookup, *, metadata_only: bool
    ) -> list[JsonObject]:
        """Return the objects that match a lookup. With `metadata_only`, a list returns only metadata."""
        resource = self._client.resource(api_resource.group, api_resource.version, api_resource.plural)
        namespace = lookup.namespace if api_resource.namespaced else ""
        if names.check_path_segment(lookup.name) or names.check_path_segment(namespace):
            return []  # No object can have such a name.
        if lookup.name:
            return [await resource.get(lookup.name, namespace=namespace)]
        resource = resource.metadata_only() if metadata_only else resource
        return (await resource.list(namespace=namespace, labels=lookup.labels, fields=lookup.fields)).items

    async def fetch_previous_version(self, api_resource: ApiResource, obj: JsonObject) -> JsonObject | None:
        """Return an object as it was before its last write, or None if that write created it.

        Raises ApiError 410 if etcd has compacted that revision.
        """
        revision = meta.resource_version(obj)
        if not revision.isdecimal() or int(revision) <= 1:
            return None
        resource = self._client.resource(api_resource.group, api_resource.version, api_resource.plural)
        # With a limit, a list is served at exactly the given resourceVersion.
        listed = await resource.list(
            namespace=meta.namespace(obj),
            fields={"metadata.name": meta.name(obj)},
            resource_version=str(int(revision) - 1),
            limit=PAGE_SIZE,
        )
        return next(iter(listed.items), None)

    async def fetch_log_tail(self, key: LogKey) -> list[str]:
        """Return the last lines of a container's log."""
        lines = self._client.pods.logs(
            key.pod,
            namespace=key.namespace,
            container=key.container,
            previous=key.previous,
            tail_lines=TAIL_LINES,
            limit_bytes=MAX_LOG_BYTES,
        )
        return [line async for line in lines]

    async def fetch_oom_kills(self, node: str) -> dict[str, int]:
        """Return the number of OOM kills in each of a node's containers that has had any, by container ID.

        Raises ValueError if the node's metrics cannot be parsed.
        """
        samples = await fetch_container_metrics(self._client, node, (OOM_KILLS_METRIC,))
        return {each.labels["name"]: int(each.value) for each in samples if each.value and each.labels.get("name")}

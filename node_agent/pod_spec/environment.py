"""Builds a container's environment from literals with $(VAR), ConfigMaps, Secrets, fields, resources and Services.

Objects are fetched through lookup functions, so that this can be tested without a cluster. Upstream: pkg/kubelet
`makeEnvironmentVariables`.
"""

import base64
import binascii
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables
from argosy.node_agent.pod_spec.env_file import read_variable
from argosy.node_agent.pod_spec.field_refs import DownwardApiError, resolve_field_ref, resolve_resource_field_ref

CONFIG_MAP_RESOURCE = "configmaps"
SECRET_RESOURCE = "secrets"  # noqa: S105  # a resource's name
RUNTIME_CLASS_RESOURCE = "runtimeclasses"

ObjectGetter = Callable[[str, str, str], Awaitable[JsonObject | None]]
"""Fetches an object by (resource, namespace, name), or returns None if it does not exist. May raise ApiError."""


FileReader = Callable[[str, str], bytes | None]
"""Reads a file by (volume, path), or returns None if it does not exist. May raise ContainerConfigError."""


def null_file_reader(volume: str, path: str) -> bytes | None:
    """Return None, as if no file existed. This is the default reader of `fileKeyRef` env files, for callers without
    volumes.
    """
    return None


class ContainerConfigError(Exception):
    """A container cannot be configured: the pod waits with CreateContainerConfigError and this message."""


@dataclass(frozen=True)
class PodRuntimeInfo:
    """The facts about a pod's node and network that can be exposed to its containers."""

    pod_ips: Sequence[str]
    host_ips: Sequence[str]
    allocatable: Mapping[str, str]
    services: Sequence[JsonObject]
    """The Services to choose from. A pod sees those of its namespace, and default/kubernetes."""


def decode_data(obj: JsonObject, secret: bool) -> dict[str, bytes]:
    """Return the decoded data of a ConfigMap or Secret. Raises ContainerConfigError on invalid base64."""
    try:
        result: dict[str, bytes] = {}
        if secret:
            for key, value in (obj.get("data") or {}).items():
                result[key] = base64.b64decode(value, validate=True)
            return result
        for key, value in (obj.get("data") or {}).items():
            result[key] = str(value).encode()
        for key, value in (obj.get("binaryData") or {}).items():
            result[key] = base64.b64decode(value, validate=True)
    except binascii.Error as error:
        raise ContainerConfigError(f"{meta.key(obj)}: {error}") from None
    return result


def _cluster_ip(service: JsonObject) -> str:
    ip = str(meta.spec(service).get("clusterIP") or "")
    return "" if ip == "None" else ip


def _variable_data(obj: JsonObject, resource: str) -> dict[str, bytes]:
    """Return the keys of a ConfigMap or Secret that can become variables, which excludes `binaryData`."""
    return decode_data({**obj, "binaryData": None}, resource == SECRET_RESOURCE)


def service_variables(services: Iterable[JsonObject]) -> dict[str, str]:
    """Return the Docker-link style variables for the Services that have a cluster IP."""
    result: dict[str, str] = {}
    for service in services:
        ip, ports = _cluster_ip(service), meta.spec(service).get("ports") or []
        if not ip or not ports:
            continue
        prefix = meta.name(service).upper().replace("-", "_")
        shown_ip = f"[{ip}]" if ":" in ip else ip
        result[f"{prefix}_SERVICE_HOST"] = ip
        result[f"{prefix}_SERVICE_PORT"] = str(ports[0]["port"])
        for port in ports:
            if port.get("name"):
                result[f"{prefix}_SERVICE_PORT_{str(port['name']).upper().replace('-', '_')}"] = str(port["port"])
        for index, port in enumerate(ports):
            protocol = str(port.get("protocol") or "TCP")
            url = f"{protocol.lower()}://{shown_ip}:{port['port']}"
            if index == 0:
                result[f"{prefix}_PORT"] = url
            link = f"{prefix}_PORT_{port['port']}_{protocol.upper()}"
            result[link] = url
            result[f"{link}_PROTO"] = protocol.lower()
            result[f"{link}_PORT"] = str(port["port"])
            result[f"{link}_ADDR"] = ip
    return result


async def build_environment(
    pod: JsonObject,
    container: JsonObject,
    runtime_info: PodRuntimeInfo,
    lookup: ObjectGetter,
    files: FileReader = null_file_reader,
) -> list[tuple[str, str]]:
    """Return the container's variables in order. Raises ContainerConfigError for a bad reference, or ApiError if a
    lookup fails.
    """
    linked = meta.spec(pod).get("enableServiceLinks", True)
    visible: dict[str, JsonObject] = {}
    for service in runtime_info.services:
        if meta.key(service) == "default/kubernetes":
            visible.setdefault("kubernetes", service)
        elif linked and meta.namespace(service) == meta.namespace(pod) and _cluster_ip(service):
            visible[meta.name(service)] = service
    services = service_variables(visible.values())
    values: dict[str, str] = {}
    for source in container.get("envFrom") or []:
        values.update(await _from_source(pod, source, lookup))
    for variable in container.get("env") or []:
        file = (variable.get("valueFrom") or {}).get("fileKeyRef")
        if file is not None:
            value = _from_file(file, files)
        else:
            value = await _value(pod, container, variable, runtime_info, lookup, {**services, **values})
        if value is not None:
            values[variable["name"]] = value
    for name, value in services.items():
        values.setdefault(name, value)
    return list(values.items())


def _valid_name(name: str) -> bool:
    return bool(name) and "=" not in name and all(" " <= char <= "~" for char in name)


async def _from_source(pod: JsonObject, source: JsonObject, lookup: ObjectGetter) -> dict[str, str]:
    prefix = str(source.get("prefix") or "")
    for field, kind, label in (
        ("configMapRef", CONFIG_MAP_RESOURCE, "configmap"),
        ("secretRef", SECRET_RESOURCE, "secret"),
    ):
        reference = source.get(field)
        if reference is None:
            continue
        found = await lookup(kind, meta.namespace(pod), reference["name"])
        if found is None:
            if reference.get("optional"):
                return {}
            raise ContainerConfigError(f'{label} "{reference["name"]}" not found')
        content = _variable_data(found, kind)
        return {
            prefix + key: value.decode("utf-8", "surrogateescape")
            for key, value in content.items()
            if _valid_name(prefix + key)
        }
    raise ContainerConfigError(f"envFrom source is not supported: {', '.join(sorted(source)) or 'empty'}")


async def _value(
    pod: JsonObject,
    container: JsonObject,
    variable: JsonObject,
    runtime_info: PodRuntimeInfo,
    lookup: ObjectGetter,
    values: Mapping[str, str],
) -> str | None:
    """Return the variable's value, or None if an optional key is missing."""
    source = variable.get("valueFrom")
    if not source:
        return expand_variables(str(variable.get("value") or ""), values)
    try:
        if "fieldRef" in source:
            return resolve_field_ref(
                pod, source["fieldRef"]["fieldPath"], runtime_info.pod_ips, runtime_info.host_ips
            )
        if "resourceFieldRef" in source:
            return resolve_resource_field_ref(
                pod, source["resourceFieldRef"], container["name"], runtime_info.allocatable
            )
    except DownwardApiError as error:
        raise ContainerConfigError(str(error)) from None
    for field, kind, label in (
        ("configMapKeyRef", CONFIG_MAP_RESOURCE, "ConfigMap"),
        ("secretKeyRef", SECRET_RESOURCE, "Secret"),
    ):
        if field in source:
            return await _key(pod, source[field], kind, label, lookup)
    raise ContainerConfigError(f"env valueFrom is not supported: {', '.join(sorted(source))}")


def _from_file(reference: JsonObject, files: FileReader) -> str | None:
    name, where = reference["key"], f"{reference['volumeName']}/{reference['path']}"
    content = files(reference["volumeName"], reference["path"])
    try:
        value = None if content is None else read_variable(content.decode("utf-8", "surrogateescape"), name)
    except ValueError as error:
        raise ContainerConfigError(f"couldn't parse env file {where}: {error}") from None
    if value is None and not reference.get("optional"):
        raise ContainerConfigError(f'environment variable key "{name}" not found in file "{where}"')
    return value


async def _key(pod: JsonObject, reference: JsonObject, kind: str, label: str, lookup: ObjectGetter) -> str | None:
    name, key = reference["name"], reference["key"]
    optional = bool(reference.get("optional"))
    found = await lookup(kind, meta.namespace(pod), name)
    if found is None:
        if optional:
            return None
        raise ContainerConfigError(f'{label.lower()} "{name}" not found')
    content = _variable_data(found, kind).get(key)
    if content is None:
        if optional:
            return None
        raise ContainerConfigError(f"couldn't find key {key} in {label} {meta.namespace(pod)}/{name}")
    return content.decode("utf-8", "surrogateescape")

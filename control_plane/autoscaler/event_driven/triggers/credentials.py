"""Resolve trigger parameters from Secrets, TriggerAuthentications, the workload's environment and files.

The autoscaler is not allowed to read all Secrets. Users grant it access to each one with a Role, and the API's
Forbidden error names the one that is missing. Upstream: kedacore/keda `pkg/scaling/resolver`.
"""

from __future__ import annotations

import base64
import binascii
import json
import os
import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from argosy.client import Client
from argosy.control_plane.autoscaler.event_driven.keda_crds import OTHER_SOURCES
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import FROM_ENV, Found
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import TriggerError, TriggerFailure
from argosy.lookup.resource_names import CONFIG_MAPS, SECRETS
from argosy.objects import meta
from argosy.objects.types import JsonObject

CLUSTER_NAMESPACE: Final = "keda"
"""The namespace of the Secrets that ClusterTriggerAuthentications use. It is the one in KEDA's install guide."""
_REFERENCE: Final = re.compile(r"\$\(([-._a-zA-Z][-._a-zA-Z0-9]*)\)")
MAX_FILE_BYTES: Final = 1 << 20

Lookup = Callable[[str], JsonObject | None]


@dataclass(frozen=True)
class Workload:
    """The workload whose environment variables a trigger may refer to."""

    template: Callable[[], Awaitable[JsonObject]]
    """Fetches the workload's pod template. Raises ApiError if that fails."""
    container: str = ""
    """The container to read variables from, or empty for the first one."""


class Credentials:
    def __init__(
        self,
        client: Client,
        folder: str = "",
        authentication: Lookup = lambda _key: None,
        cluster_authentication: Lookup = lambda _key: None,
    ) -> None:
        """Create a resolver. `folder` is the directory of the files that ClusterTriggerAuthentications may use."""
        self._secrets = client.resource(*SECRETS[:3])
        self._config_maps = client.resource(*CONFIG_MAPS[:3])
        self._folder = folder
        self._authentication = authentication
        self._cluster_authentication = cluster_authentication

    async def find(self, namespace: str, workload: Workload, trigger: JsonObject) -> Found:
        """Resolve the trigger's parameters that are stored outside its metadata.

        Raises TriggerError for an unsupported source, and TriggerFailure or ApiError if a value cannot be read.
        """
        if secret := trigger.get("passwordSecret"):
            return Found(auth={"password": await self.secret(namespace, str(secret["name"]), str(secret["key"]))})
        names = {
            key.removesuffix(FROM_ENV): name
            for key, name in (trigger.get("metadata") or {}).items()
            if key.endswith(FROM_ENV) and name
        }
        environment = _Environment(self, namespace, workload)
        env = {parameter: await environment.value(name) for parameter, name in names.items()}
        reference = trigger.get("authenticationRef")
        return Found(env, await self._of_reference(namespace, reference, environment) if reference else {})

    async def _of_reference(self, namespace: str, reference: JsonObject, environment: _Environment) -> dict[str, str]:
        name, kind = str(reference["name"]), reference.get("kind") or "TriggerAuthentication"
        is_cluster = kind == "ClusterTriggerAuthentication"
        found = self._cluster_authentication(name) if is_cluster else self._authentication(f"{namespace}/{name}")
        if found is None:
            raise TriggerFailure(f"{kind} {name} not found")
        spec, space = meta.spec(found), CLUSTER_NAMESPACE if is_cluster else namespace
        for source in OTHER_SOURCES:
            if spec.get(source) and spec[source] != {"provider": "none"}:
                raise TriggerError(f"{kind} {name}: spec.{source} is not supported")
        if spec.get("filePath") and not is_cluster:
            raise TriggerError(f"{kind} {name}: spec.filePath is only supported for ClusterTriggerAuthentication")
        result = _of_file(self._folder, spec["filePath"], f"{kind} {name}") if spec.get("filePath") else {}
        for item in spec.get("env") or ():
            result[item["parameter"]] = await environment.value(item["name"], item.get("containerName") or "")
        for item in spec.get("configMapTargetRef") or ():
            result[item["parameter"]] = await self.config(space, item["name"], item["key"])
        for item in spec.get("secretTargetRef") or ():
            result[item["parameter"]] = await self.secret(space, item["name"], item["key"])
        return result

    async def secret(self, namespace: str, name: str, key: str) -> str:
        """Return one key of a Secret as text. Raises TriggerFailure or ApiError if it cannot be read."""
        text = ((await self._secrets.get(name, namespace=namespace)).get("data") or {}).get(key)
        if text is None:
            raise TriggerFailure(f"the Secret {name} has no key {key}")
        try:
            return base64.b64decode(text).decode()
        except (binascii.Error, UnicodeDecodeError):
            raise TriggerFailure(f"the key {key} of the Secret {name} is not valid text") from None

    async def config(self, namespace: str, name: str, key: str) -> str:
        """Return one key of a ConfigMap. Raises TriggerFailure or ApiError if it cannot be read."""
        text = ((await self._config_maps.get(name, namespace=namespace)).get("data") or {}).get(key)
        if text is None:
            raise TriggerFailure(f"the ConfigMap {name} has no key {key}")
        return str(text)


def _of_file(folder: str, path: str, owner: str) -> dict[str, str]:
    """Read parameters from a file that holds a JSON object of strings.

    Raises TriggerError if the path is not allowed, and TriggerFailure if the file is unreadable or malformed.
    """
    if not folder:
        raise TriggerError(f"{owner}: spec.filePath needs the autoscaler's flag --filepath-auth-root-path")
    if os.path.isabs(path) or ".." in path or "\0" in path:
        raise TriggerError(f"{owner}: spec.filePath must be relative and not contain '..'")
    try:
        with open(os.path.join(folder, path), "rb") as file:
            found = json.loads(file.read(MAX_FILE_BYTES))
    except OSError as error:
        raise TriggerFailure(f"{owner}: {path}: {error.strerror}") from None
    except ValueError:
        found = None
    if not isinstance(found, dict) or not all(isinstance(value, str) for value in found.values()):
        raise TriggerFailure(f'{owner}: {path} must be a JSON object of strings, such as {{"password": "…"}}')
    return found


class _Environment:
    """The environment variables of a target's containers. Only the requested ones are resolved."""

    def __init__(self, sources: Credentials, namespace: str, workload: Workload) -> None:
        self._sources = sources
        self._namespace = namespace
        self._workload = workload
        self._containers: list[JsonObject] | None = None

    async def value(self, name: str, container: str = "") -> str:
        """Return a container's environment variable. Raises TriggerFailure or ApiError if it cannot be resolved."""
        if self._containers is None:
            self._containers = list(meta.spec(await self._workload.template()).get("containers") or ())
        wanted = container or self._workload.container
        for each in self._containers:
            if not wanted or each.get("name") == wanted:
                return await self._of(each, name, depth=0)
        raise TriggerFailure(f"the target has no container {wanted}".rstrip())

    async def _of(self, container: JsonObject, name: str, *, depth: int) -> str:
        for item in reversed(container.get("env") or []):
            if item.get("name") == name:
                return await self._expand(container, item, depth)
        for source in reversed(container.get("envFrom") or []):
            prefix = source.get("prefix") or ""
            if not name.startswith(prefix):
                continue
            key = name.removeprefix(prefix)
            try:
                if "secretRef" in source:
                    return await self._sources.secret(self._namespace, source["secretRef"]["name"], key)
                return await self._sources.config(self._namespace, source["configMapRef"]["name"], key)
            except TriggerFailure:
                continue
        raise TriggerFailure(f"the container {container.get('name')} has no variable {name}")

    async def _expand(self, container: JsonObject, item: JsonObject, depth: int) -> str:
        """Return the value of an `env` entry, following `valueFrom` and expanding `$(NAME)` one level deep."""
        source = item.get("valueFrom") or {}
        if "secretKeyRef" in source:
            reference = source["secretKeyRef"]
            return await self._sources.secret(self._namespace, reference["name"], reference["key"])
        if "configMapKeyRef" in source:
            reference = source["configMapKeyRef"]
            return await self._sources.config(self._namespace, reference["name"], reference["key"])
        if source:
            raise TriggerFailure(f"the variable {item['name']} can only be resolved inside the pod")
        text = str(item.get("value") or "")
        for name in _REFERENCE.findall(text) if depth < 1 else ():
            text = text.replace(f"$({name})", await self._of(container, name, depth=depth + 1))
        return text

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
from argosy.control_plane.autoscaler.event_driven.keda_crds import UNSUPPORTED_AUTH_SOURCES
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import FROM_ENV_SUFFIX, ResolvedParameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from argosy.lookup.resource_names import CONFIG_MAPS, SECRETS
from argosy.objects import meta
from argosy.objects.types import JsonObject

CLUSTER_AUTH_NAMESPACE: Final = "keda"
"""The namespace of the Secrets that ClusterTriggerAuthentications use. It is the one in KEDA's install guide."""
_REFERENCE: Final = re.compile(r"\$\(([-._a-zA-Z][-._a-zA-Z0-9]*)\)")
MAX_FILE_BYTES: Final = 1 << 20

AuthenticationLookup = Callable[[str], JsonObject | None]


@dataclass(frozen=True)
class WorkloadEnvSource:
    """The workload whose environment variables a trigger may refer to."""

    template: Callable[[], Awaitable[JsonObject]]
    """Fetches the workload's pod template. Raises ApiError if that fails."""
    container: str = ""
    """The container to read variables from, or empty for the first one."""


class CredentialResolver:
    def __init__(
        self,
        client: Client,
        auth_dir: str = "",
        authentication: AuthenticationLookup = lambda _key: None,
        cluster_authentication: AuthenticationLookup = lambda _key: None,
    ) -> None:
        """Create a resolver. `auth_dir` is the directory of the files that ClusterTriggerAuthentications may use."""
        self._secrets = client.resource(*SECRETS[:3])
        self._config_maps = client.resource(*CONFIG_MAPS[:3])
        self._auth_dir = auth_dir
        self._authentication = authentication
        self._cluster_authentication = cluster_authentication

    async def resolve(self, namespace: str, workload: WorkloadEnvSource, trigger: JsonObject) -> ResolvedParameters:
        """Resolve the trigger's parameters that are stored outside its metadata.

        Raises InvalidTriggerError for an unsupported source, and TriggerFailure or ApiError if a value cannot be
        read.
        """
        if secret := trigger.get("passwordSecret"):
            return ResolvedParameters(
                auth={"password": await self.read_secret_key(namespace, str(secret["name"]), str(secret["key"]))}
            )
        names = {
            key.removesuffix(FROM_ENV_SUFFIX): name
            for key, name in (trigger.get("metadata") or {}).items()
            if key.endswith(FROM_ENV_SUFFIX) and name
        }
        environment = _Environment(self, namespace, workload)
        env = {parameter: await environment.value(name) for parameter, name in names.items()}
        reference = trigger.get("authenticationRef")
        return ResolvedParameters(
            env, await self._resolve_auth_ref(namespace, reference, environment) if reference else {}
        )

    async def _resolve_auth_ref(
        self, namespace: str, reference: JsonObject, environment: _Environment
    ) -> dict[str, str]:
        name, kind = str(reference["name"]), reference.get("kind") or "TriggerAuthentication"
        is_cluster = kind == "ClusterTriggerAuthentication"
        found = self._cluster_authentication(name) if is_cluster else self._authentication(f"{namespace}/{name}")
        if found is None:
            raise TriggerReadError(f"{kind} {name} not found")
        spec, space = meta.spec(found), CLUSTER_AUTH_NAMESPACE if is_cluster else namespace
        for source in UNSUPPORTED_AUTH_SOURCES:
            if spec.get(source) and spec[source] != {"provider": "none"}:
                raise InvalidTriggerError(f"{kind} {name}: spec.{source} is not supported")
        if spec.get("filePath") and not is_cluster:
            raise InvalidTriggerError(
                f"{kind} {name}: spec.filePath is only supported for ClusterTriggerAuthentication"
            )
        result = _read_auth_file(self._auth_dir, spec["filePath"], f"{kind} {name}") if spec.get("filePath") else {}
        for item in spec.get("env") or ():
            result[item["parameter"]] = await environment.value(item["name"], item.get("containerName") or "")
        for item in spec.get("configMapTargetRef") or ():
            result[item["parameter"]] = await self.read_config_map_key(space, item["name"], item["key"])
        for item in spec.get("secretTargetRef") or ():
            result[item["parameter"]] = await self.read_secret_key(space, item["name"], item["key"])
        return result

    async def read_secret_key(self, namespace: str, name: str, key: str) -> str:
        """Return one key of a Secret as text. Raises TriggerReadError or ApiError if it cannot be read."""
        text = ((await self._secrets.get(name, namespace=namespace)).get("data") or {}).get(key)
        if text is None:
            raise TriggerReadError(f"the Secret {name} has no key {key}")
        try:
            return base64.b64decode(text).decode()
        except (binascii.Error, UnicodeDecodeError):
            raise TriggerReadError(f"the key {key} of the Secret {name} is not valid text") from None

    async def read_config_map_key(self, namespace: str, name: str, key: str) -> str:
        """Return one key of a ConfigMap. Raises TriggerReadError or ApiError if it cannot be read."""
        text = ((await self._config_maps.get(name, namespace=namespace)).get("data") or {}).get(key)
        if text is None:
            raise TriggerReadError(f"the ConfigMap {name} has no key {key}")
        return str(text)


def _read_auth_file(auth_dir: str, path: str, owner: str) -> dict[str, str]:
    """Read parameters from a file that holds a JSON object of strings.

    Raises InvalidTriggerError if the path is not allowed, and TriggerFailure if the file is unreadable or malformed.
    """
    if not auth_dir:
        raise InvalidTriggerError(f"{owner}: spec.filePath needs the autoscaler's flag --filepath-auth-root-path")
    if os.path.isabs(path) or ".." in path or "\0" in path:
        raise InvalidTriggerError(f"{owner}: spec.filePath must be relative and not contain '..'")
    try:
        with open(os.path.join(auth_dir, path), "rb") as file:
            found = json.loads(file.read(MAX_FILE_BYTES))
    except OSError as error:
        raise TriggerReadError(f"{owner}: {path}: {error.strerror}") from None
    except ValueError:
        found = None
    if not isinstance(found, dict) or not all(isinstance(value, str) for value in found.values()):
        raise TriggerReadError(f'{owner}: {path} must be a JSON object of strings, such as {{"password": "…"}}')
    return found


class _Environment:
    """The environment variables of a target's containers. Only the requested ones are resolved."""

    def __init__(self, sources: CredentialResolver, namespace: str, workload: WorkloadEnvSource) -> None:
        self._sources = sources
        self._namespace = namespace
        self._workload = workload
        self._containers: list[JsonObject] | None = None

    async def value(self, name: str, container: str = "") -> str:
        """Return a container's environment variable. Raises TriggerReadError or ApiError if it cannot be resolved."""
        if self._containers is None:
            self._containers = list(meta.spec(await self._workload.template()).get("containers") or ())
        wanted = container or self._workload.container
        for each in self._containers:
            if not wanted or each.get("name") == wanted:
                return await self._resolve(each, name, depth=0)
        raise TriggerReadError(f"the target has no container {wanted}".rstrip())

    async def _resolve(self, container: JsonObject, name: str, *, depth: int) -> str:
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
                    return await self._sources.read_secret_key(self._namespace, source["secretRef"]["name"], key)
                return await self._sources.read_config_map_key(self._namespace, source["configMapRef"]["name"], key)
            except TriggerReadError:
                continue
        raise TriggerReadError(f"the container {container.get('name')} has no variable {name}")

    async def _expand(self, container: JsonObject, item: JsonObject, depth: int) -> str:
        """Return the value of an `env` entry, following `valueFrom` and expanding `$(NAME)` one level deep."""
        source = item.get("valueFrom") or {}
        if "secretKeyRef" in source:
            reference = source["secretKeyRef"]
            return await self._sources.read_secret_key(self._namespace, reference["name"], reference["key"])
        if "configMapKeyRef" in source:
            reference = source["configMapKeyRef"]
            return await self._sources.read_config_map_key(self._namespace, reference["name"], reference["key"])
        if source:
            raise TriggerReadError(f"the variable {item['name']} can only be resolved inside the pod")
        text = str(item.get("value") or "")
        for name in _REFERENCE.findall(text) if depth < 1 else ():
            text = text.replace(f"$({name})", await self._resolve(container, name, depth=depth + 1))
        return text

"""Keeps the operator's files and environment up to date with its pod's Secrets and ConfigMaps, as the kubelet does.

A mounted volume changes while the operator runs. Variables and `subPath` mounts change only when it starts again.
"""

import contextlib
import os
import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

from argosy._base.files import atomic_file
from argosy._faults.errors import SetupError
from argosy._faults.explore.run.pod import identity
from argosy._faults.explore.run.world import World
from argosy._faults.explore.settings import Settings
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

Files = Mapping[str, bytes | None]
"""The content of files by their paths in the pod, with None for a directory."""


class OperatorPod:
    """The files and variables of the operator's pod. `configure` applies them to the operator's next start."""

    def __init__(
        self,
        world: World,
        settings: Settings,
        pod: JsonObject,
        tls: Mapping[str, bytes],
        fixed_files: Files,
        configure: Callable[[dict[str, str], Files], None],
    ) -> None:
        self._world = world
        self._pod = pod
        self._tls = tls
        self._fixed_files = fixed_files
        self._configure = configure
        self._is_in_cluster = settings.is_in_cluster
        self._token = world.sandbox.issue_token(settings.service_account).encode()
        self._sub_paths = {each["mountPath"] for each in identity.list_mounts(pod) if each.get("subPath")}
        self._root = locate_files(world)
        self._sources: list[str] | None = None
        """The resourceVersions of the Secrets and ConfigMaps as of the last `follow`."""
        self._variables: dict[str, str] | None = None
        self._wanted: Files = {}
        self._written: Files = {}

    async def follow(self) -> None:
        """Apply the changes of Secrets and ConfigMaps. The first call raises SetupError if one is missing."""
        objects = (obj for resource in ("secrets", "configmaps") for obj in self._world.api.list_cached("", resource))
        sources = [meta.resource_version(obj) for obj in objects if meta.namespace(obj) == meta.namespace(self._pod)]
        if sources == self._sources:
            return
        self._sources = sources
        try:
            self._variables = await identity.build_variables(self._world, self._pod)
        except SetupError:
            if self._variables is None:
                raise
        self._wanted = {**self._fixed_files, **identity.build_files(self._world, self._pod, self._token, self._tls)}
        frozen = {name: data for name, data in self._written.items() if name in self._sub_paths}
        self._write({**self._wanted, **frozen})

    def prepare_start(self, *, is_new_pod: bool) -> None:
        """Give the stopped operator the current files and variables. A new pod loses what the operator wrote."""
        if is_new_pod and self._is_in_cluster:
            shutil.rmtree(self._root, ignore_errors=True)
            self._written = {}
        self._write(self._wanted)
        self._configure(self._variables or {}, self._wanted)

    def _write(self, files: Files) -> None:
        for name, old in self._written.items():
            if name not in files or (old is None) != (files[name] is None):
                with contextlib.suppress(OSError):
                    (os.rmdir if old is None else os.unlink)(self._root + os.path.realpath(f"/{name}"))
        write_files(self._root, dict(files.items() - self._written.items()))
        self._written = files


def locate_files(world: World) -> str:
    """Return the directory that has the pod's files."""
    return f"{world.sandbox.layout.directory}/pod"


def write_files(root: str, files: Files) -> None:
    """Create or replace files under the directory `root`."""
    for name, data in files.items():
        real = os.path.realpath(f"/{name}")  # On most hosts, /var/run is a link to /run.
        path = Path(root + real)
        (path if data is None else path.parent).mkdir(parents=True, exist_ok=True)
        if data is not None and os.path.isdir(os.path.dirname(real)):
            path.write_bytes(data)  # `pod_root` mounts this file singly, and a mount does not follow a rename.
        elif data is not None:
            atomic_file.write_unsynced(path, data)

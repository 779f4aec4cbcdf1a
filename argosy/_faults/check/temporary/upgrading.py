"""Takes a temporary cluster from the released version to the new one and back, as the team's own tool would."""

import asyncio
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.options import Installation
from argosy._faults.check.temporary import argo
from argosy._faults.check.temporary.cluster import ARGOSY, TemporaryCluster
from argosy._faults.check.temporary.images import GivenImages, list_references
from argosy._faults.check.temporary.installer import Installer
from argosy._faults.check.temporary.sources import Part, Sources
from argosy._faults.check.temporary.stand_ins.inventory import count_replicas, name_object
from argosy._faults.engine import machine
from argosy._faults.engine.deployer import HOLD_S
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy.deploy.faults.fault import FaultError

BUILD_ANNOTATION: Final = "argosy.dev/build"
TEST_TIMEOUT: Final = "2m"


@dataclass(frozen=True)
class Side:
    """One of the two versions."""

    sources: Sources
    images: GivenImages
    installer: Installer
    local_images: Sequence[str] = ()
    """Those of Docker or Podman that have yet to be loaded."""


def plan_patches(
    old: Sources, new: Sources, old_images: GivenImages, new_images: GivenImages
) -> Iterator[JsonObject]:
    """Yield the patches with which the check steers the upgrade of the workloads that both versions have.

    A workload whose image has a new build under its old name gets an annotation, so that its pods are replaced. One
    that rolls gets `minReadySeconds`, so that its first new pod serves beside the old ones for that long.
    """
    namespace = new.choose_namespace()
    before = {name_object(each): each for name, each in old.list_workloads() if name == namespace}
    for obj in (each for name, each in new.list_workloads() if name == namespace and name_object(each) in before):
        spec: JsonObject = {}
        rebuilt = (
            each for each in list_references(obj) if old_images.find_id(each) not in (None, new_images.find_id(each))
        )
        if builds := sorted(filter(None, map(new_images.find_id, rebuilt))):
            spec["template"] = {"metadata": {"annotations": {BUILD_ANNOTATION: ",".join(builds)}}}
        has_changed = spec or meta.spec(obj)["template"] != meta.spec(before[name_object(obj)])["template"]
        if has_changed and _mixes_versions(obj) and (meta.spec(obj).get("minReadySeconds") or 0) < HOLD_S:
            spec["minReadySeconds"] = HOLD_S
        if spec and not argo.is_hook(obj):
            yield {
                "apiVersion": obj["apiVersion"],
                "kind": obj["kind"],
                "metadata": {"name": meta.name(obj)},
                "spec": spec,
            }


def list_holds(sources: Sources, patches: Sequence[JsonObject]) -> dict[str, int]:
    """Return the own `minReadySeconds` of each workload whose value the patches raise."""
    held = {name_object(each) for each in patches if "minReadySeconds" in each["spec"]}
    own = (each for _, each in sources.list_workloads() if name_object(each) in held)
    return {name_object(each): meta.spec(each).get("minReadySeconds") or 0 for each in own}


def _mixes_versions(workload: JsonObject) -> bool:
    if workload["kind"] == "Deployment":
        return bool(dig(workload, "spec", "strategy", "type") != "Recreate")
    has_several = workload["kind"] == "DaemonSet" or count_replicas(workload) > 1
    return has_several and dig(workload, "spec", "updateStrategy", "type") != "OnDelete"


def add_patches(installation: Installation, patches: Sequence[JsonObject], directory: Path) -> Installation:
    """Return an installation with further patches, whose file needs `directory`."""
    if not patches:
        return installation
    (file := directory / "upgrade-patch.yaml").write_text("\n---\n".join(map(json.dumps, patches)), encoding="utf-8")
    return replace(installation, patches=[*installation.patches, str(file)])


class Upgrader:
    """The `Deployer` of one cluster."""

    def __init__(
        self, cluster: TemporaryCluster, client: Client, old: Side, new: Side, holds: Mapping[str, int]
    ) -> None:
        self._cluster, self._client, self._old, self._new = cluster, client, old, new
        self.holds = holds

    async def prepare(self, *, is_back: bool) -> None:
        """Load a version's images, which may take over the names of the other's, and provide its stand-ins."""
        side = self._old if is_back else self._new
        if archives := [*side.images.archives, *side.local_images]:
            await self._cluster.run("load the images", *ARGOSY, "image", "load", *archives)
        if not is_back:
            await self._new.installer.prepare_upgrade()

    async def deploy(self, *, is_back: bool) -> str | None:
        """Upgrade or roll back, and return why that has failed, if it has."""
        now, wanted = (self._new, self._old) if is_back else (self._old, self._new)
        try:
            for part in wanted.sources.parts:
                await self._deploy_part(wanted, part, is_back=is_back)
            await self._prune(now.sources, wanted.sources)
        except (UserError, ApiError) as error:
            if machine.find_trouble(error):
                raise
            return describe_error(error).replace(f"{self._cluster.directory}/", "")
        return None

    async def _deploy_part(self, side: Side, part: Part, *, is_back: bool) -> None:
        release = part.chart.release if part.chart else None
        if is_back and release in _list_releases(self._new.sources) and not part.is_argo:
            await self._run_helm("roll back", "rollback", release, "1")
        else:  # Argo CD rolls back by syncing the old revision, with its hooks.
            await side.installer.deploy(part, "upgrade", "--install")

    async def _prune(self, now: Sources, wanted: Sources) -> None:
        """Remove the releases and the plain objects that the wanted version does not have."""
        for release in _list_releases(now) - _list_releases(wanted):
            await self._run_helm("uninstall", "uninstall", release)
        kept = {(name_object(each), wanted.inventory.locate(each)) for each in wanted.objects}
        plain = (each for part in now.parts if not part.chart for each in part.manifests)
        gone = [each for each in plain if (name_object(each.obj), now.inventory.locate(each.obj)) not in kept]
        await Applier(self._client, now.namespace).delete(gone, wait=False)

    async def test(self, releases: Sequence[str] | None = None) -> dict[str, str | None]:
        """Run `helm test` for these releases or all that both versions have, and return why each has failed."""

        async def run(release: str) -> tuple[str, str | None]:
            try:
                await self._run_helm("test", "test", release, f"--timeout={TEST_TIMEOUT}")
            except FaultError as error:
                return release, str(error).rpartition("\n")[2].strip()
            return release, None

        if releases is None:
            releases = sorted(_list_releases(self._old.sources) & _list_releases(self._new.sources))
        return dict(await asyncio.gather(*map(run, releases)))

    async def _run_helm(self, purpose: str, verb: str, release: str, *more: str) -> None:
        sources = self._old.sources
        helm = sources.helm.prepare_program(is_argo=False)
        await self._cluster.run(
            f"{purpose} {release}", helm, verb, release, *more, f"--namespace={sources.namespace}"
        )


def _list_releases(sources: Sources) -> set[str]:
    return {each.chart.release for each in sources.parts if each.chart}

"""Installs the parts of an application one after another on a cluster that runs."""

import asyncio
import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from argosy._base.errors import UserError
from argosy._base.tasks import background
from argosy._faults.check.temporary import argo, hooks, scalers
from argosy._faults.check.temporary.cluster import Shape, TemporaryCluster
from argosy._faults.check.temporary.providing import Provider
from argosy._faults.check.temporary.settling import Settling
from argosy._faults.check.temporary.sources import Part, Sources
from argosy._faults.check.temporary.stand_ins.addons import KEDA_GROUP, needs_addon
from argosy._faults.check.temporary.stand_ins.inventory import BUILTIN_GROUPS, Inventory, group_of
from argosy._faults.check.temporary.stand_ins.lacks import Lack
from argosy._faults.check.temporary.vetting import Vetting
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.helm_hooks import list_hook_events
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy._sdk.manifests.reading import KINDS_APPLIED_FIRST, Manifest

MAX_RENDERINGS: Final = 4


class WrongShape(Exception):
    """A chart has turned out to need other nodes or add-ons, now that it could look into the cluster."""


class Installer:
    """Installs on one cluster. Its methods raise UserError, ApiError, NoPods or Interrupted."""

    def __init__(
        self,
        cluster: TemporaryCluster,
        client: Client,
        sources: Sources,
        vetting: Vetting,
        shared: Path,
        patience_s: float,
    ) -> None:
        self._cluster, self._client, self._sources = cluster, client, sources
        self._vetting = vetting
        self.provider = Provider(client, shared)
        self.settling = Settling(cluster, client, self.provider, patience_s)
        self.has_begun = False
        """Whether anything of the application may be in the cluster."""
        self.gaps: list[str] = []
        """What the check cannot cover of the autoscalers that are installed."""

    async def install(self, shape: Shape, *, may_restart: bool) -> None:
        """Install all parts. If `may_restart`, raises WrongShape unless the cluster suits them."""
        sources = self._sources
        self._client.namespace = sources.namespace
        await self.provider.grant(shape.nodes)
        for index, part in enumerate(sources.parts):
            if index and _needs_pods(part, sources.parts[:index]):
                await self.settling.await_pods()
            await self.provider.create_crds(part)
            await self._prepare(part, shape if may_restart else None)
            self._vetting.vet(sources.parts[index + 1 :])
            self.has_begun = True
            installing = asyncio.ensure_future(self._install_part(part))
            try:
                await self.settling.accompany(installing)
            except UserError as error:
                # What only other pods need may be missing because a hook has failed, and then that is the news.
                absent = await self.list_absent()
                self._vetting.reject([each for each in absent if any(map(list_hook_events, each.users))], str(error))
                raise
            finally:
                await background.cancel_and_wait(installing)
        if additions := sources.list_additions():
            self._client.namespace = sources.choose_namespace()
            await self._apply(additions)
        await self.settling.finish()

    async def list_absent(self) -> list[Lack]:
        """Return the objects that the chart lacks and that nothing has created."""
        return [each for each in self._vetting.list_lacks() if not await self.provider.has(each.reference)]

    async def _prepare(self, part: Part, shape: Shape | None) -> None:
        """Render a part against the cluster, and provide its stand-ins. Raises WrongShape unless it suits `shape`."""
        sources, environment = self._sources, self._cluster.environment
        others = [obj for each in sources.parts if each is not part for obj in each.objects]
        seen: list[str] | None = None
        # A chart may render more objects once it finds that their group is served.
        for _ in range(MAX_RENDERINGS):
            if (apis := await self.provider.list_apis() if part.chart else []) == seen:
                break
            seen = apis
            if part.chart:
                render = sources.helm.render_with_cluster
                templates = await asyncio.to_thread(render, part.chart, sources.namespace, environment, apis)
                part.manifests, part.problem = [*part.crds, *templates], None
            if shape and Shape.choose(sources.inventory) != shape:
                raise WrongShape
            if sources.is_complete:
                sources.list_additions()  # A patch without effect should fail before anything takes time.
            self.provider.withheld = {each.reference for each in self._vetting.list_lacks()}
            await self.provider.provide(part, Inventory(part.objects, sources.namespace, others))

    async def prepare_upgrade(self) -> None:
        """Render all parts against a cluster that has an earlier version, and provide their stand-ins."""
        for index, part in enumerate(self._sources.parts):
            await self._prepare(part, None)
            self._vetting.vet(self._sources.parts[index + 1 :])
        await self.provider.provide_deferred(self.provider.deferred)

    async def deploy(self, part: Part, verb: str, *flags: str) -> None:
        """Apply a part, or have Helm `install` or `upgrade` it."""
        if has_keda := needs_addon(self._sources.inventory, KEDA_GROUP):
            await scalers.allow_secrets(self._client)
        if part.chart:
            command = self._sources.build_command(verb, part)
            await self._cluster.run(f"{verb} {part.chart.source.location}", *command, *flags)
        else:
            await self._apply(part.manifests)
        if has_keda and any(each["kind"] in ("ScaledObject", "ScaledJob") for each in part.objects):
            self.gaps = await scalers.steer(self._client)

    async def _install_part(self, part: Part) -> None:
        has_hooks = part.chart and not part.is_argo and any(map(hooks.is_held_back, part.objects))
        async with hooks.hold_hooks(self._client) if has_hooks else contextlib.nullcontext():
            await self.deploy(part, "install")

    async def _apply(self, manifests: Sequence[Manifest]) -> None:
        try:
            if argo.is_used(each.obj for each in manifests):
                await argo.sync(self._client, manifests, self._client.namespace)
            else:
                ordered = sorted(manifests, key=lambda each: each.kind not in KINDS_APPLIED_FIRST)
                await Applier(self._client).apply(ordered, force=True)
        except ApiError as error:
            raise UserError(f"cannot install the manifests: {error.message}") from None


def _needs_pods(part: Part, earlier: Sequence[Part]) -> bool:
    """Return whether a part may fail unless the earlier ones run: for its hooks, its operator or their webhooks."""
    is_dependent = any(list_hook_events(each) or group_of(each) not in BUILTIN_GROUPS for each in part.objects)
    has_webhooks = any(obj["kind"].endswith("WebhookConfiguration") for each in earlier for obj in each.objects)
    return is_dependent or has_webhooks or part.problem is not None

"""Gives `argosy check -f` its application on a temporary cluster, and accounts for both when the check ends."""

import asyncio
import contextlib
import itertools
import json
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from argosy._base.errors import UserError
from argosy._base.well_known import cluster_name_flag
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.refusals import blame_refusals
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import Installation
from argosy._faults.check.temporary import (
    clearing,
    diagnosis,
    fingerprints,
    images,
    kept,
    providing,
    setup,
    upgrading,
)
from argosy._faults.check.temporary.cluster import ARGOSY, Shape, TemporaryCluster
from argosy._faults.check.temporary.inputs import InputCopies
from argosy._faults.check.temporary.installer import Installer, WrongShape
from argosy._faults.check.temporary.outbound import OutboundAccess
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.check.temporary.stand_ins.inventory import BUILTIN_GROUPS, Inventory, group_of, name_object
from argosy._faults.check.temporary.vetting import NoPods as NoPods
from argosy._faults.check.temporary.vetting import Vetting
from argosy._faults.engine import machine
from argosy._faults.engine.interrupt import Interrupt
from argosy._faults.report.progress import Progress
from argosy._kube import versions
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._kube.versions.releases import RELEASE
from argosy._sdk.client import Client
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.fault_objects import FaultObjects
from argosy.deploy.lifecycle import known_secrets, recording
from argosy.deploy.lifecycle.crash_safety import leftovers
from argosy.deploy.spec.layout import Layout

MAX_STARTS: Final = 3


@dataclass(frozen=True)
class Order:
    """What to install, and what the installation must know of the rest of the check."""

    installation: Installation
    namespace: str
    targets: Sequence[str]
    has_steps: bool
    recovery_timeout_s: float
    policy: Policy = field(default_factory=Policy)
    successor: Installation | None = None
    """The version to which the installed one is to be upgraded."""
    origin: str = ""
    """What a later check finds the cluster by, if it is kept."""


@dataclass(frozen=True)
class _Successor:
    sources: Sources
    images: images.GivenImages
    vetting: Vetting
    holds: Mapping[str, int]


class Installed:
    """An application on a temporary cluster, from before its installation. Its methods raise Interrupted."""

    def __init__(
        self, cluster: TemporaryCluster, order: Order, logbook: Logbook, old: kept.Kept | None = None
    ) -> None:
        """`old` is the record of the cluster, if an earlier check has kept it."""
        self._kept = old
        self._installation = order.installation
        self._cluster, self._order, self._logbook = cluster, order, logbook
        self.cluster = cluster.name
        self.namespace = order.namespace
        self.namespaces: Sequence[str] = ()
        """All namespaces that `-f` has installed into, including the one that is checked."""
        self.targets: Sequence[str] = ()
        self.upgrades: Sequence[Sequence[str]] = ()
        self.helm = ""
        """The program that a step should run as `helm`, if that is not Helm itself."""
        self.objects: Sequence[JsonObject] = ()
        """The rendered objects of the namespace that is checked."""
        self.deployer: upgrading.Upgrader | None = None
        self.values: dict[str, str] = {}
        """What the commands of `--setup` have handed over."""
        self.order_for_copy = order
        """That for a further cluster, which reads this one's copies of what was piped."""
        self.copies = InputCopies(cluster.directory)
        self._running = contextlib.AsyncExitStack()
        """What lasts as long as one start of the cluster."""
        self._recording = contextlib.ExitStack()
        self._client: Client | None = None
        self._installer: Installer | None = None
        self._shared = Path(Layout(cluster.name).shared_volumes_dir)

    async def install(self) -> None:
        """Start the cluster, install the application and set it up. Raises UserError, ApiError or NoPods."""
        installation, cluster = self._installation, self._cluster
        # The nodes of a cluster that is kept go on using what they mount.
        mounted = Path(Layout(cluster.name).log_dir, ".mounts") if installation.is_kept else cluster.directory
        mounted.mkdir(mode=0o700, exist_ok=True)
        access = OutboundAccess(installation.allowed_hosts) if installation.has_uplink else None
        copied = await asyncio.to_thread(self.copies.copy_installation, installation)
        self.order_for_copy = replace(self._order, installation=replace(copied, is_kept=False))
        sources = await asyncio.to_thread(Sources, copied, self.namespace, cluster.directory)
        known_secrets.learn_objects(sources.objects)
        self._reject_early(sources)
        if share := self._logbook.share:
            share.inputs |= await asyncio.to_thread(fingerprints.digest_sources, sources, copied)
        vetting = Vetting(sources, installation, self._order.policy, self._logbook)
        await asyncio.to_thread(vetting.vet, sources.parts)
        given = await asyncio.to_thread(images.GivenImages, copied.images, mounted)
        if share:
            share.inputs |= await asyncio.to_thread(fingerprints.digest_images, map(given.find_id, given.names))
        if sources.is_complete:
            for text in given.check_uses(sources.image_users, has_steps=self._order.has_steps):
                cluster.progress.say(text)
        for each in await asyncio.to_thread(leftovers.remove_leftovers):
            cluster.progress.say(f"Removed the cluster {each}, which a killed run had left")
        successor = await asyncio.to_thread(self._read_successor, sources, given)
        later = successor.sources.objects if successor else []
        mounts = [
            *given.prepare_mounts(successor.images if successor else None),
            *([access.prepare_mount(mounted)] if access else []),
        ]
        names = sorted({*given.names, *(successor.images.names if successor else ())})
        for number in itertools.count(1):
            shape = Shape.choose(Inventory([*sources.objects, *later], sources.namespace))
            is_reused = await self._start(shape, mounts, names)
            installer = await self._connect(sources, vetting, access, given, is_reused=is_reused)
            cluster.progress.say(f"Installing {', '.join(installation.locations)}")
            try:
                await installer.install(shape, may_restart=number < MAX_STARTS and not successor)
                break
            except WrongShape:
                cluster.progress.say("With a cluster to look into, the chart asks for other nodes or add-ons")
                await self._running.aclose()
                await self._remove()
            finally:
                if self._kept and clearing.writes_to_nodes([*sources.image_users, *later]):
                    self._kept = replace(self._kept, has_used_nodes=True)
                self._logbook.stand_ins = [*shape.nodes.describe(), *map(str, installer.provider.provided)]
        await asyncio.to_thread(known_secrets.load_names, cluster.name)
        self._take_stock(sources, installer)
        if successor is None:
            given.delete_archives()
            self._running.callback(lambda: self._logbook.doubts.extend(given.list_doubts()))
        await self._set_up(installer, vetting)
        if successor:
            await self._prepare_upgrade(upgrading.Side(sources, given, installer), successor)

    async def _start(self, shape: Shape, mounts: Sequence[JsonObject], image_names: Sequence[str]) -> bool:
        """Give the installation an empty cluster, and return whether that is the kept one."""
        cluster, installation = self._cluster, self._installation
        fixed = {
            "another release of Argosy": f"{RELEASE} for {versions.current().version}",
            "other nodes": json.dumps([shape.build_file(()), dict(shape.nodes.granted)], sort_keys=True),
            "other add-ons": " ".join(shape.addon_flags),
            "other outbound access": json.dumps([installation.has_uplink, sorted(installation.allowed_hosts)]),
            "other names of --image": " ".join(image_names),
        }
        if self._kept:
            try:
                await kept.renew(cluster, self._kept, fixed)
            except clearing.Unfit as reason:
                cluster.progress.say(f"Starting afresh instead of reusing {cluster.name}, because {reason}")
                self._logbook.notes.append(f"the kept cluster was replaced, because {reason}")
                await self._remove()
            else:
                self._logbook.notes.append(f"the kept cluster {cluster.name} was emptied and reused")
                return True
        await cluster.start(shape, installation, mounts)
        if installation.is_kept:
            self._kept = await kept.record(cluster.name, self._order.origin, fixed)
        return False

    async def _remove(self) -> None:
        """Remove the cluster for a new one of the same name. Raises FaultError."""
        self._kept = None
        await self._cluster.remove()
        if self._cluster.exists:  # `argosy up` would start it again, with all that it has.
            raise FaultError(f"the cluster {self.cluster} could not be removed")

    def _read_successor(self, old: Sources, old_images: images.GivenImages) -> _Successor | None:
        """Read the next version, with the patches that steer its upgrade. Raises UserError or NoPods."""
        if (installation := self._order.successor) is None:
            return None
        (directory := self._cluster.directory / "new").mkdir()
        (patched := directory / "patched").mkdir()
        plain, given = (
            Sources(installation, self.namespace, directory),
            images.GivenImages(installation.images, directory),
        )
        known_secrets.learn_objects(plain.objects)
        if plain.is_complete:
            given.check_uses(plain.image_users, has_steps=False)
        patches = list(upgrading.plan_patches(old, plain, old_images, given))
        sources = (
            Sources(upgrading.add_patches(installation, patches, directory), self.namespace, patched)
            if patches
            else plain
        )
        vetting = Vetting(sources, installation, self._order.policy, self._logbook)
        vetting.vet(sources.parts)
        return _Successor(sources, given, vetting, upgrading.list_holds(plain, patches))

    async def _prepare_upgrade(self, old: upgrading.Side, new: _Successor) -> None:
        cluster, client = self._cluster, self._client
        assert client is not None
        await old.installer.settling.await_pods()
        self._logbook.doubts += old.images.list_doubts()
        # A workload that the change removes is not missing afterwards.
        staying = [each for each in self.targets if each in new.sources.list_targets(self.namespace)]
        self.targets = self._order.targets or staying or self.targets
        installer = Installer(cluster, client, new.sources, new.vetting, self._shared, self._order.recovery_timeout_s)
        local = await new.images.find_local_images(new.sources.objects)
        self._logbook.notes += images.describe_unused_builds(new.sources.objects, local)
        side = upgrading.Side(new.sources, new.images, installer, local)
        self.deployer = upgrading.Upgrader(cluster, client, old, side, new.holds)

    async def _set_up(self, installer: Installer, vetting: Vetting) -> None:
        """Run the commands of `--setup`, and make sure that nothing is lacking then. Raises UserError or NoPods."""
        setups = self._installation.setups
        if setups or await installer.list_absent():
            await installer.settling.await_pods()
        if setups:
            try:
                self.values = await setup.run_setups(self._running, self._cluster, self.namespace, setups)
            except UserError as error:
                vetting.reject(await installer.list_absent(), str(error))
                raise
        vetting.reject(await installer.list_absent())

    def _reject_early(self, sources: Sources) -> None:
        """Raise UserError for what can be known to fail without a cluster."""
        if sources.is_complete:
            sources.list_additions()
            has_custom = any(group_of(each) not in BUILTIN_GROUPS for each in sources.objects)
            if not (self._order.targets or sources.list_workloads() or has_custom):
                raise FaultError(self._describe_emptiness())
            sources.choose_namespace()

    def _describe_emptiness(self) -> str:
        return f"{self._installation.locations[0]} has no Deployment, StatefulSet or DaemonSet; name the target too"

    async def _connect(
        self,
        sources: Sources,
        vetting: Vetting,
        access: OutboundAccess | None,
        given: images.GivenImages,
        *,
        is_reused: bool,
    ) -> Installer:
        """Prepare a cluster that is empty, and return what installs on it."""
        cluster, stack = self._cluster, self._running
        self._client = client = await stack.enter_async_context(FaultObjects.of_cluster(cluster.name).connect())
        stack.callback(self.stop_recording)
        await asyncio.to_thread(self._recording.enter_context, recording.hold(Layout(cluster.name)))
        if access:
            await stack.enter_async_context(access.restrict(cluster.name, self._logbook, cluster.progress))
        local = await given.find_local_images(sources.objects)
        self._logbook.notes += images.describe_unused_builds(sources.objects, local)
        is_loaded = is_reused and await kept.drop_images(cluster, given, local)
        if archives := [*(() if is_loaded else given.archives), *local]:
            cluster.progress.say(f"Loading {', '.join([*(() if is_loaded else self._installation.images), *local])}")
            try:
                await cluster.run("load the images", *ARGOSY, "image", "load", *archives)
            except FaultError as error:  # A busy machine's containerd may not respond in time.
                raise machine.blame_machine(str(error)) if machine.is_overloaded() else error from None
        if given.archives or local:
            await stack.enter_async_context(given.watch(client))
        self._installer = Installer(cluster, client, sources, vetting, self._shared, self._order.recovery_timeout_s)
        return self._installer

    def _take_stock(self, sources: Sources, installer: Installer) -> None:
        """Choose the targets, and report what the cluster could not give them. Raises FaultError or NoPods."""
        logbook, provided = self._logbook, installer.provider.provided
        self.namespace = (
            self.namespace if self._order.targets and sources.uses(self.namespace) else sources.choose_namespace()
        )
        self.namespaces = sorted({self.namespace, *map(sources.inventory.locate, sources.objects)})
        self.targets = self._order.targets or sources.list_targets(self.namespace)
        self.objects = [
            each for each in sources.objects if (meta.namespace(each) or sources.namespace) == self.namespace
        ]
        charts = [each for each in sources.parts if each.chart]
        self.upgrades = [sources.build_command("upgrade", each) for each in charts]
        if charts and (self._installation.patches or any(each.is_argo for each in charts)):
            self.helm = sources.helm.prepare_program(is_argo=any(each.is_argo for each in charts))
        logbook.not_covered += [*providing.list_gaps(sources.inventory, provided), *installer.gaps]
        if others := [
            f"{name}/{name_object(obj)}" for name, obj in sources.list_workloads() if name != self.namespace
        ]:
            logbook.not_covered.append(f"{', '.join(others)}: the check targets only the namespace {self.namespace}")
        doubts = providing.list_doubts(sources.inventory, provided)
        logbook.stand_in_doubts += doubts
        if not self.targets:
            raise NoPods if doubts else FaultError(self._describe_emptiness())

    def stop_recording(self) -> None:
        """Spare the scenarios the cost of the recording, which only explains why an application never worked."""
        self._recording.close()

    async def explain(self, problem: str) -> str:
        """Return a problem with what the cluster shows about it, and save the evidence. This ends the check."""
        logbook, cluster, lines = self._logbook, self._cluster, [problem]
        if self._client and self._installer and self._installer.has_begun and logbook.report:
            provided, is_kept = self._installer.provider.provided, self._installation.is_kept
            with contextlib.suppress(ApiError, TimeoutError):  # The first problem matters more.
                lines += await diagnosis.diagnose(self._client, cluster.name, provided, is_kept=is_kept)
            directory = f"{logbook.report.removesuffix('.html')}-{cluster.name}"
            if failure := await diagnosis.save_evidence(cluster, directory):
                cluster.progress.say(f"The logs and the recording could not be saved: {failure}")
            else:
                logbook.evidence = directory
        await self._running.aclose()  # This completes the list of refused connections.
        return blame_refusals(self.copies.restore_names("\n".join(lines)), logbook.refused)

    async def close(self) -> None:
        """Remove the cluster, or say how to use it if it is kept."""
        cluster = self._cluster
        try:
            if cluster.exists:
                await asyncio.to_thread(known_secrets.synchronize, cluster.name)  # Its removal deletes its Secrets.
            await self._running.aclose()
        finally:
            if self._kept and cluster.exists:
                self._logbook.kept = cluster.name
                replace(self._kept, origin=self._order.origin).save()
            else:
                await cluster.remove()


def describe_kept(cluster: str) -> list[str]:
    """Return the lines that say how to use and to remove a cluster that was kept."""
    file = f"{cluster}.kubeconfig"
    return [
        f"The cluster {cluster} is still running. It can no longer pull images or look up outside names.",
        f"To use it: argosy export kubeconfig{cluster_name_flag(cluster)} > {file}; export KUBECONFIG={file}",
        "To check an edit on it: run the check again with --reuse",
        f"To remove it: argosy down{cluster_name_flag(cluster)}",
    ]


@contextlib.asynccontextmanager
async def install_on_temporary_cluster(
    order: Order, logbook: Logbook, stop: Interrupt, progress: Progress
) -> AsyncIterator[Installed]:
    """Start a cluster with the application, and remove it after the block. Raises UserError, NoPods or Interrupted.

    By then, `logbook.refused` has the connections to the outside that were refused, and `logbook.doubts` the given
    images that did not run.
    """
    installation, old = order.installation, None
    if installation.is_kept and installation.is_reused:
        old = kept.claim(order.origin, installation.reused_name)
        if old is None:
            progress.say("Starting afresh, because no check here has kept a cluster that is free")
    reserving = leftovers.reserve_cluster("check", old.name if old else "")
    with reserving as (name, directory), known_secrets.follow(name):
        installed = Installed(TemporaryCluster(name, directory, stop, progress), order, logbook, old)
        try:
            try:
                await installed.install()
            except (UserError, ApiError) as error:
                if machine.find_trouble(error):
                    raise
                raise FaultError(await explain_error(installed, logbook, error)) from None
            yield installed
        except (UserError, ApiError, OSError) as error:
            # This must come before the removal, which frees the disk.
            raise machine.find_trouble(error) or error from None
        finally:
            await installed.close()
            if logbook.kept:
                for line in describe_kept(name):
                    progress.say(line)


async def explain_error(installed: Installed, logbook: Logbook, error: Exception) -> str:
    """Return the message for an error that ends the check without a report."""
    text = await installed.explain(error.message if isinstance(error, ApiError) else str(error))
    if machine.is_overloaded():
        text += f"\nThis machine is also very busy: {machine.describe_load()}."
    return f"{text}\nLogs and a recording: {logbook.evidence}" if logbook.evidence else text

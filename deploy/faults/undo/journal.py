"""Makes the changes of one run, each only after the way back is in the cluster."""

import asyncio
import contextlib
import itertools
import os
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Final

from msgspec.structs import replace

from argosy._base.errors import UserError, describe_error
from argosy._base.host import real_host
from argosy._base.well_known import cluster_name_flag
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.discovery import ApiResource
from argosy._sdk.resource import PatchType
from argosy.deploy.faults.components import LocalCluster
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.undo import fields, managers, manifests, steps
from argosy.deploy.faults.undo.others import Others
from argosy.deploy.faults.undo.records import Address, Records, RunRecord, Step, change_records
from argosy.deploy.linux import locks

RESTORE_ATTEMPTS: Final = 5
LABELED_GROUPS: Final = ("apps", "autoscaling", "batch", "policy")
"""The API groups whose objects get a step's label when it changes them."""


class Locked(FaultError):
    """Another run is testing the same workloads or nodes."""


def address_of(resource: ApiResource, name: str, namespace: str = "") -> Address:
    """Return where an object of a resource is."""
    namespace = namespace if resource.namespaced else ""
    return Address(resource.group, resource.version, resource.plural, resource.kind, namespace, name)


class Journal:
    """The changes and locks of one run. It is used only in its client's event loop."""

    def __init__(self, client: Client, record: RunRecord, cluster: str) -> None:
        self._client, self._record = client, record
        self._heal_command = f"argosy chaos heal{cluster_name_flag(cluster)}"
        self._numbers = itertools.count(1)
        self._saving = asyncio.Lock()
        self.others = Others(client)
        self.unrestored: list[str] = []
        """What could not be undone, with the command that does it."""

    @property
    def run_id(self) -> str:
        """The ID with which the run's faults are marked."""
        return self._record.id

    async def lock(
        self, workloads: Iterable[str] = (), nodes: Iterable[str] = (), disturbed_nodes: Iterable[str] = ()
    ) -> None:
        """Lock more workloads and nodes, as `RunRecord` describes them. Raises Locked, FaultError or ApiError."""
        record = self._record
        wanted = replace(
            record,
            workloads=sorted({*record.workloads, *workloads}),
            nodes=sorted({*record.nodes, *nodes}),
            disturbed_nodes=sorted({*record.disturbed_nodes, *disturbed_nodes}),
        )

        def take(records: Records) -> None:
            for other in records.values():
                if other.id != record.id and (contested := wanted.list_contested(other)):
                    advice = "wait until it has ended"
                    if other.machine not in ("", record.machine):
                        advice += f", or if it was killed, run `{self._heal_command} {other.id}`"
                    raise Locked(f"{other.text} is using {', '.join(contested)}; {advice}")
            records[record.id] = wanted

        async with self._saving:
            await change_records(self._client, take, needs_all=True)  # An unreadable record may hold any lock.
            self._record = wanted

    async def patch(
        self,
        text: str,
        address: Address,
        patch: JsonObject,
        *,
        patch_type: PatchType = PatchType.MERGE,
        subresource: str = "",
    ) -> Step:
        """Patch an object, and return the step for `undo`. Raises ApiError or FaultError."""
        step, handle = self._begin(text, address), steps.find_handle(self._client, address)
        step.subresource = subresource

        async def send(obj: JsonObject, *, dry_run: bool = False) -> JsonObject:
            return await handle.patch(
                address.name,
                steps.require_version(patch, obj),
                namespace=address.namespace,
                type=patch_type,
                subresource=subresource,
                field_manager=step.manager,
                dry_run=dry_run,
            )

        async def write() -> JsonObject:
            await self.others.look_at(address)
            obj = await steps.read_object(self._client, address)
            before = await steps.read_object(self._client, address, subresource) if subresource else obj
            # Only the API server knows the defaults that it will add, and what a strategic merge does to a list.
            changes = fields.list_changes(before, await send(obj, dry_run=True))
            if await self._describe(step, obj, changes):
                await self._save(step)
            if step.is_labeled and step.label not in meta.labels(obj):
                # It is a write of its own, because a subresource has no labels.
                label = steps.require_version({"metadata": {"labels": {step.label: ""}}}, obj)
                obj = await handle.patch(address.name, label, namespace=address.namespace, field_manager=step.manager)
                await self._check_label(step, obj)
            return await send(obj)

        written = await self._write(step, lambda: steps.repeat_on_conflict(write))
        await self.others.accept(address, None if subresource else written)
        return step

    async def create(self, text: str, address: Address, obj: JsonObject) -> Step:
        """Create an object, and return the step for `undo`. Raises ApiError or FaultError."""
        step, handle = self._begin(text, address), steps.find_handle(self._client, address)
        step.is_labeled = True

        async def write() -> JsonObject:
            await self._save(step)
            labeled = {**obj, "metadata": {**meta.metadata(obj), "labels": {**meta.labels(obj), step.label: ""}}}
            return await handle.create(labeled, namespace=address.namespace, field_manager=step.manager)

        created = await self._write(step, write)
        await self._check_label(step, created)
        await self.others.accept(address, created)
        return step

    async def undo(self, step: Step) -> None:
        """Undo a step, even while the API server is briefly away. If that fails, `unrestored` says so."""

        async def undo_once() -> None:
            await self.others.look_at(step.address)
            await steps.undo_step(self._client, step)
            await self.others.accept(step.address)
            await self._remove(step)

        await self.insist(undo_once, step.text)

    async def keep(self, step: Step) -> None:
        """Let a step's change stay, unless the run is killed. Its fields go back to their managers at once."""
        step.is_kept = True
        # The record must not grow with each restart, so the latest one also stands for those before it.
        for earlier in [each for each in self._record.steps if each.is_kept and each is not step]:
            if earlier.address == step.address:
                step.changes = fields.combine(earlier.changes, step.changes)
                self._record.steps.remove(earlier)
        await self.insist(lambda: steps.release_fields(self._client, step), step.text)
        await self.insist(self._save, step.text)

    async def forget(self, step: Step) -> None:
        """Let a step's change stay in any case. Its fields go back to their managers."""
        await self.insist(lambda: steps.release_fields(self._client, step), step.text)
        await self.insist(lambda: self._remove(step), step.text)

    async def close(self) -> None:
        """Undo the remaining steps and release the locks. The record stays if anything could not be undone."""
        for step in reversed([each for each in self._record.steps if not each.is_kept]):
            await self.undo(step)
        self._record.steps[:] = [each for each in self._record.steps if not each.is_kept]
        if self.unrestored:
            with contextlib.suppress(ApiError, UserError):
                await self._save()
        else:
            await self.insist(
                lambda: change_records(self._client, lambda records: records.pop(self.run_id, None)), "its lock"
            )

    async def insist(self, undo: Callable[[], Awaitable[object]], text: str) -> None:
        """Call a function that undoes something until it succeeds, or else add `text` to `unrestored`."""
        for attempt in range(RESTORE_ATTEMPTS):
            await asyncio.sleep(attempt)
            try:
                await undo()
            except (ApiError, UserError, OSError) as error:
                problem = describe_error(error)
            else:
                return
        self.unrestored.append(f"{text} could not be undone ({problem}); run `{self._heal_command}`")

    def _begin(self, text: str, address: Address) -> Step:
        return Step(text, address, f"argosy-{self.run_id}-{next(self._numbers)}")

    async def _describe(self, step: Step, obj: JsonObject, changes: list[fields.FieldChange]) -> bool:
        """Put into a step what it takes to undo these changes of an object, and return whether that is new."""
        entries = managers.list_entries(obj)
        earlier = [
            each for each in entries if each.get("subresource") != "status" and each["manager"] != step.manager
        ]
        # Most conflicts come from the status. Without another save, the next attempt is quicker than those.
        if (meta.uid(obj), changes, earlier) == (step.uid, step.changes, step.earlier_managers):
            return False
        step.uid, step.changes, step.earlier_managers = meta.uid(obj), changes, earlier
        if not all("annotations" in each.path for each in changes):  # Nobody deploys the request for a restart.
            found = await manifests.read_manifests(self._client, step.address, obj)
            step.earlier_manifests = manifests.summarize(found, changes)
            # An operator may copy its resource's labels to pods, and may reset those of the objects that it owns.
            step.is_labeled = step.address.group in LABELED_GROUPS and not meta.controller_of(obj)
        return True

    async def _check_label(self, step: Step, written: JsonObject) -> None:
        """Do without the label if admission has removed it, which must not look like the user's replacement."""
        if step.label not in meta.labels(written):
            step.is_labeled = False
            await self._save(step)

    async def _write(self, step: Step, write: Callable[[], Awaitable[JsonObject]]) -> JsonObject:
        try:
            return await write()
        except ApiError, UserError:
            if step in self._record.steps:  # The write may have taken effect although its response was lost.
                await self.undo(step)
            raise

    async def _remove(self, step: Step) -> None:
        self._record.steps[:] = [each for each in self._record.steps if each is not step]
        await self._save()

    async def _save(self, step: Step | None = None) -> None:
        if step and step not in self._record.steps:
            self._record.steps.append(step)
        async with self._saving:
            await change_records(self._client, lambda records: records.update({self.run_id: self._record}))


@contextlib.asynccontextmanager
async def open_journal(cluster: LocalCluster, client: Client, run_id: str, command: str) -> AsyncIterator[Journal]:
    """Yield the journal of a new run, and close it after the block. Raises OSError."""
    machine = "" if cluster.config.is_on_lan else socket.gethostname()
    record = RunRecord(run_id, command, rfc3339(real_host().clock.now()), os.getpid(), machine)
    journal = Journal(client, record, cluster.layout.name)
    # The lock outlasts the record, so a record without it belongs to a run that has died.
    with locks.hold_file_lock(cluster.layout.run_lock_file(run_id)):
        try:
            yield journal
        finally:
            await journal.close()

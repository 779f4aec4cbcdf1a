"""The records of the runs in a cluster: what each has locked, and how to undo what it has changed.

All are in one ConfigMap, so that a single conditional write both checks the other runs' locks and takes new ones.
"""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from argosy._base.errors import describe_error
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.undo.fields import FieldChange, Path

if TYPE_CHECKING:
    from argosy._sdk.client import Client

FORMAT: Final = 1
NAME: Final = "argosy-runs"
NAMESPACE: Final = "kube-system"
MAX_ATTEMPTS: Final = 20
"""How often a write is attempted while others keep changing its object."""
BACKOFF_S: Final = 0.05


class Address(msgspec.Struct, frozen=True):
    """Where an object is in the API."""

    group: str
    version: str
    plural: str
    kind: str
    namespace: str
    name: str

    @property
    def text(self) -> str:
        """The object as kubectl names it, such as `deployment/api`."""
        return f"{self.kind.lower()}/{self.name}"


class EarlierManifest(msgspec.Struct, frozen=True):
    """The manifest from which a tool had deployed an object before a step, and which changed fields it had."""

    version: str
    paths: list[Path] = []


class Step(msgspec.Struct):
    """One write to an object, with what it takes to undo it."""

    text: str
    """What it is, such as `the cordon of node-2`."""
    address: Address
    manager: str
    """The field manager that only this step uses. What it still owns, nobody has changed since."""
    uid: str = ""
    """It is empty if the step creates the object."""
    subresource: str = ""
    changes: list[FieldChange] = []
    earlier_managers: list[JsonObject] = []
    is_kept: bool = False
    """Whether the change stays if the run comes to its end."""
    earlier_manifests: dict[str, EarlierManifest] | None = None
    """The object's manifests by tool, or None if they were not read."""
    is_labeled: bool = False
    """Whether the step first puts `label` on the object.

    Replacing an object changes no manager of the fields that keep their values, but it drops this label. All that
    the object then has came from the user's file.
    """

    @property
    def label(self) -> str:
        """The key of the label that only this step uses."""
        return f"undo.argosy.io/{self.manager}"


class RunRecord(msgspec.Struct):
    """One run of `argosy check` or `argosy chaos test`."""

    id: str
    command: str
    """Such as `argosy check helm/shop`."""
    started: str
    pid: int = 0
    machine: str = ""
    """The name of the machine that it runs on. It is empty in a cluster that has only one."""
    workloads: list[str] = []
    """What it has locked, as `NAMESPACE:KIND/NAME`."""
    nodes: list[str] = []
    """The nodes that its pods run on, which no other run may disturb."""
    disturbed_nodes: list[str] = []
    steps: list[Step] = []
    """Those that are not undone, the oldest first."""
    format: int = FORMAT

    @property
    def text(self) -> str:
        """The run as a user can recognize it."""
        where = f" on {self.machine}" if self.machine else ""
        return f"`{self.command}` (run {self.id}, PID {self.pid}{where}, started at {self.started})"

    def list_contested(self, other: RunRecord) -> list[str]:
        """Return the workloads and nodes through which this run and another would disturb each other."""
        nodes = set(self.disturbed_nodes).intersection([*other.nodes, *other.disturbed_nodes])
        nodes |= set(other.disturbed_nodes).intersection(self.nodes)
        workloads = sorted(set(self.workloads).intersection(other.workloads))
        return [each.partition(":")[2] for each in workloads] or sorted(nodes)


type Records = dict[str, RunRecord]


class Stored(NamedTuple):
    """The contents of the ConfigMap."""

    records: Records
    unreadable: dict[str, str]
    """What is wrong with each other key, and what to do about it."""

    def check_is_readable(self) -> None:
        """Raise FaultError if a key is unreadable."""
        if self.unreadable:
            raise FaultError("; ".join(self.unreadable.values()))


async def read_stored(client: Client) -> Stored:
    """Return the records, and what cannot be read beside them. Raises ApiError."""
    return decode_records(await _read_config_map(client) or {})


async def read_records(client: Client) -> Records:
    """Return the readable records by their IDs. Raises ApiError."""
    return (await read_stored(client)).records


async def change_records(client: Client, change: Callable[[Records], object], *, needs_all: bool = False) -> None:
    """Let a function modify the records, and store the result unless it raises. Raises ApiError or FaultError.

    Unreadable keys stay as they are, or are an error with `needs_all`.
    """
    for attempt in range(MAX_ATTEMPTS):
        stored = await _read_config_map(client) or {}
        found = decode_records(stored)
        if needs_all:
            found.check_is_readable()
        change(found.records)
        data = {key: stored["data"][key] for key in found.unreadable}
        data |= {key: msgspec.json.encode(each).decode() for key, each in found.records.items()}
        try:
            if stored and data:
                await client.configmaps.update({**stored, "data": data})
            elif stored:
                version = meta.resource_version(stored)
                await client.configmaps.delete(NAME, namespace=NAMESPACE, resource_version=version)
            elif data:
                await client.configmaps.create({"metadata": {"name": NAME, "namespace": NAMESPACE}, "data": data})
        except ApiError as error:
            if error.code not in (404, 409):
                raise
            await asyncio.sleep(BACKOFF_S * attempt)
        else:
            return
    raise FaultError(f"other runs keep changing the ConfigMap {NAME} in {NAMESPACE}; try again")


def decode_records(config_map: JsonObject) -> Stored:
    """Return the records in the ConfigMap. One that is damaged or of a later release does not hide the others."""
    stored = Stored({}, {})
    for key, text in (config_map.get("data") or {}).items():
        where = f"the key {key} of the ConfigMap {NAME} in {NAMESPACE}"
        try:
            if msgspec.json.decode(text, type=_Header).format > FORMAT:
                stored.unreadable[key] = (
                    f"a later release of Argosy wrote {where}; heal the cluster with that release"
                )
            elif (record := msgspec.json.decode(text, type=RunRecord)).id == key:
                stored.records[key] = record
            else:
                stored.unreadable[key] = _describe_damage(where, key, "it has the record of another run")
        except (msgspec.DecodeError, RecursionError) as error:
            stored.unreadable[key] = _describe_damage(where, key, describe_error(error))
    return stored


class _Header(msgspec.Struct):
    format: int = FORMAT


def _describe_damage(where: str, key: str, reason: str) -> str:
    # The API server allows only letters, digits and `-._` in a key.
    remove = f"""kubectl patch configmap {NAME} -n {NAMESPACE} -p '{{"data":{{"{key}":null}}}}'"""
    return (
        f"{where} is damaged ({reason}), and may hide what a killed run has left; undo by hand what it lists, and "
        f"remove it with `{remove}`"
    )


async def _read_config_map(client: Client) -> JsonObject | None:
    found = await client.configmaps.list(namespace=NAMESPACE, fields=f"metadata.name={NAME}")
    return next(iter(found.items), None)

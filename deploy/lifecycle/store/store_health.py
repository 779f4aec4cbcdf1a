"""Diagnoses why a running etcd rejects writes (an alarm or a lost quorum), and suggests a fix.

It queries etcd directly, so `argosy status` works even when no API server responds.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.base.well_known import DEFAULT_CLUSTER_NAME, cluster_name_flag
from argosy.deploy.lifecycle.store import control_planes
from argosy.deploy.linux import netns
from argosy.deploy.network.network import build_topology
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import etcd_addresses
from argosy.deploy.spec.topology import Topology
from argosy.pb import etcd_pb2 as pb
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import RpcError, Tls

REQUEST_TIMEOUT_S: Final = 2.0
_ALARM: Final = re.compile(r"memberID:(\d+) alarm:(\w+)")
"""Matches an alarm among the errors in a member's status."""
_MIB: Final = 1 << 20


@dataclass(frozen=True)
class EtcdProblem:
    """A reason why etcd rejects writes, such as an alarm or a lost quorum, with the names of the affected members."""

    members: tuple[str, ...]
    """The affected members."""
    text: str


def find_problems(layout: Layout, config: ClusterConfig) -> list[EtcdProblem]:
    """Return etcd's problems. There are none if it is remote, in the API server's process, or not started yet."""
    if config.api_only or not config.has_control_plane:
        return []
    topology = build_topology(layout, config)
    members = member_addresses(layout, config, topology)
    namespace = topology.control_planes[0].namespace

    def ask() -> list[pb.StatusResponse | None]:
        return asyncio.run(_fetch_statuses(list(members.values()), client_tls(layout, config)))

    try:
        answers = netns.run_in_namespace(namespace, ask) if namespace else ask()
    except FileNotFoundError:
        return []
    return list(
        diagnose_statuses(
            dict(zip(members, answers, strict=True)), is_builtin=not config.etcd_servers, cluster=layout.name
        )
    )


def member_addresses(layout: Layout, config: ClusterConfig, topology: Topology) -> dict[str, str]:
    """Return the client address of each etcd member that serves clients, by member name.

    For an external etcd, each member's address also serves as its name.
    """
    if config.endpoint is not None:
        return {
            item.member: item.client_address
            for item in control_planes.load_cached_planes(layout, config)
            if not item.is_joining
        }
    addresses = etcd_addresses(config, topology)
    names = addresses if config.etcd_servers else [item.name for item in topology.etcd_members if item.is_serving]
    return dict(zip(names, addresses, strict=True))


def diagnose_statuses(
    found: Mapping[str, pb.StatusResponse | None], *, is_builtin: bool, cluster: str = DEFAULT_CLUSTER_NAME
) -> Iterator[EtcdProblem]:
    """Yield the problems in the members' statuses, where None means no response.

    `is_builtin` is False for external etcd.
    """
    answers = {name: status for name, status in found.items() if status is not None}
    alone = tuple(name for name, answer in answers.items() if not answer.leader)
    if len(alone) == len(answers) or 2 * len(answers) <= len(found):
        text = f"{len(answers)} of its {len(found)} members respond, and they have no quorum"
        yield EtcdProblem(alone, f"etcd rejects writes: {text}")
    elif alone:
        yield EtcdProblem(alone, f"{', '.join(alone)} cannot reach the other etcd members, which keep working")
    names = {answer.header.member_id: name for name, answer in answers.items()}
    raised: dict[str, set[str]] = {}
    for status in answers.values():
        for member, alarm in _ALARM.findall("".join(status.errors)):
            raised.setdefault(alarm, set()).add(names.get(int(member), f"member {int(member):x}"))
    for alarm, having in sorted(raised.items()):
        members = tuple(sorted(having))
        full = max((answers[name] for name in members if name in answers), key=_over_quota, default=None)
        text = (
            _builtin_alarm_advice(alarm, members, full, cluster)
            if is_builtin
            else _external_alarm_advice(alarm, members)
        )
        yield EtcdProblem(members, f"etcd rejects writes: {text}")


def _builtin_alarm_advice(alarm: str, members: Sequence[str], full: pb.StatusResponse | None, cluster: str) -> str:
    shown = ", ".join(members)
    if alarm != "NOSPACE":
        return (
            f"{shown} has the alarm {alarm}. Run `argosy store replace{cluster_name_flag(cluster)}` to restore "
            "it from the others"
        )
    if full is None or _over_quota(full) <= 0:
        return f"no space on the disk of {shown}. Writes resume once there is space"
    return (
        f"it holds {full.dbSizeInUse / _MIB:.1f} MiB, and its quota is {full.dbSizeQuota / _MIB:.1f} MiB. Delete "
        "large ConfigMaps, Secrets or other objects; writes resume within ten minutes"
    )


def _external_alarm_advice(alarm: str, members: Sequence[str]) -> str:
    helps = (
        ("run `etcdctl compact`, `defrag`, then `alarm disarm`")
        if alarm == "NOSPACE"
        else ("see its log for details")
    )
    return f"{', '.join(members)} has the alarm {alarm}: {helps}"


def _over_quota(status: pb.StatusResponse) -> int:
    return status.dbSizeInUse - status.dbSizeQuota


async def _fetch_statuses(addresses: Sequence[str], tls: Tls | None) -> list[pb.StatusResponse | None]:
    async def one(address: str) -> pb.StatusResponse | None:
        channel = Http2Network().dial(address, tls)
        try:
            data = await channel.unary("/etcdserverpb.Maintenance/Status", b"", timeout_s=REQUEST_TIMEOUT_S)
        except RpcError:
            return None
        finally:
            await channel.close()
        return pb.StatusResponse.FromString(data)

    return await asyncio.gather(*map(one, addresses))


def client_tls(layout: Layout, config: ClusterConfig) -> Tls | None:
    """Return the TLS settings with which the API server connects to etcd."""
    pki = layout.pki_dir
    if not config.etcd_servers:
        own = f"{pki}/apiserver-etcd-client"
        return Tls.load(f"{pki}/etcd-ca.crt", f"{own}.crt", f"{own}.key")
    if not config.etcd_servers[0].startswith("https://"):
        return None
    own = f"{pki}/external-etcd"
    identity = (f"{own}.crt", f"{own}.key") if config.etcd_identity else ()
    return Tls.load(f"{own}-ca.crt", *identity)

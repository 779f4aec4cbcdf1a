"""Who a member is when its folder is new: a founder of a cluster by its flags, an added one as others tell it."""

from __future__ import annotations

import asyncio
import hashlib
from typing import Final

from argosy import logs
from argosy.errors import message_of
from argosy.etcd.config import Config
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.peers import Peers, TcpPeers, TlsFiles
from argosy.etcd.state.members import Row
from argosy.etcd.storage.identity import IdentityFile, MemberIdentity, read_member
from argosy.host import Host

log = logs.get("etcd.joining")

PATIENCE_S: Final = 60.0
"""How long others are asked: one may be there before it knows of the new member."""
RETRY_S: Final = 0.5


def founder(config: Config) -> MemberIdentity:
    """Raises ValueError on contradictory flags."""
    scheme = "https" if config.certificate else "http"
    rows = [
        Row(config.member_id(name), name, name, (f"{scheme}://{address}",) if address else (), certificate=name)
        for name, address in config.addresses().items()
    ]
    return MemberIdentity(
        config.cluster_id(), config.owner_id(), config.member_id(config.name), config.name, founders=tuple(rows)
    )


def tcp_peers(config: Config) -> TcpPeers:
    """Raises OSError, ssl.SSLError."""
    tls = TlsFiles(config.ca, config.certificate, config.key) if config.ca else None
    return TcpPeers(config.name, config.cluster_id(), config.listen_peer, config.addresses(), tls)


async def settle(peers: Peers, config: Config, host: Host) -> MemberIdentity:
    """Who a member is: its folder says it once the members were changed, and others say it to a new one.

    Raises ValueError when they do not, WalCorrupt, OSError."""
    disk, folder = host.disk, config.data_dir
    disk.makedirs(folder)
    own = read_member(disk, folder)
    if own is None and config.joins and not disk.exists(f"{folder}/wal"):
        own = await join(peers, config)
        IdentityFile(disk, folder, [], False, host.rng, own).close()
        disk.sync_dir(folder)
    if own is None:
        return founder(config)
    peers.identify(own.key, own.cluster_id)
    return own


async def join(peers: Peers, config: Config) -> MemberIdentity:
    """Ask the others of `--initial-cluster` who this member is. Raises ValueError with what they said."""
    addresses = config.addresses()
    question = messages.Find(config.name, addresses.pop(config.name))
    loop = asyncio.get_running_loop()
    deadline = loop.time() + PATIENCE_S
    told = ""
    while True:
        reasons = []
        for name, address in addresses.items():
            try:
                found = await peers.find(name, address, question)
            except (OSError, TimeoutError, ValueError) as error:
                reasons.append(f"{name}: {message_of(error)}")
                continue
            if not found.error:
                log.info("joining a cluster", member=found.key, members=len(found.contacts))
                owner = hashlib.sha256(f"owner {found.cluster_id:x} {found.key}".encode()).digest()[:8]
                return MemberIdentity(
                    *(found.cluster_id, int.from_bytes(owner, "big"), found.member_id, found.key),
                    contacts=found.contacts,
                    contacts_version=found.version,
                )
            reasons.append(f"{name}: {found.error}")
        reason = "; ".join(reasons)
        if loop.time() > deadline:
            raise ValueError(f"no member of the cluster takes this one in: {reason}")
        if reason != told:
            log.info("waiting to be taken in", reason=reason)
            told = reason
        await asyncio.sleep(RETRY_S)

"""Determines the identity of a new member: a founding member derives it from its flags, an added one asks peers."""

from __future__ import annotations

import asyncio
import hashlib
from typing import Final

from argosy import logs
from argosy.base.errors import message_of
from argosy.etcd.config import Config
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.peers import Peers, TcpPeers, TlsFiles
from argosy.etcd.state.members import Row
from argosy.etcd.storage.identity import IdentityFile, MemberIdentity, read_member
from argosy.host import Host

log = logs.get("etcd.joining")

PATIENCE_S: Final = 60.0
"""How long to keep asking peers. A peer may be reachable before it knows of the new member."""
RETRY_S: Final = 0.5


def founder(config: Config) -> MemberIdentity:
    """Derive a founding member's identity from its flags. Raises ValueError if they are contradictory."""
    scheme = "https" if config.certificate else "http"
    rows = [
        Row(config.member_id(name), name, name, (f"{scheme}://{address}",) if address else (), certificate=name)
        for name, address in config.addresses().items()
    ]
    return MemberIdentity(
        config.cluster_id(), config.owner_id(), config.member_id(config.name), config.name, founders=tuple(rows)
    )


def tcp_peers(config: Config) -> TcpPeers:
    """Create the TCP peer transport. Raises OSError or ssl.SSLError if the TLS files cannot be loaded."""
    tls = TlsFiles(config.ca, config.certificate, config.key) if config.ca else None
    return TcpPeers(config.name, config.cluster_id(), config.listen_peer, config.addresses(), tls)


async def settle(peers: Peers, config: Config, host: Host) -> MemberIdentity:
    """Return this member's identity.

    After a membership change it is read from the data directory. A newly added member gets it from its peers.
    Otherwise it follows from the flags. Raises ValueError if no peer accepts the member, and WalCorrupt or OSError if
    the data directory cannot be used.
    """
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
    """Ask the peers in `--initial-cluster` for this member's identity.

    Raises ValueError with their reasons if none accepts the member within `PATIENCE_S`.
    """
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
            raise ValueError(f"no member of the cluster accepts this one: {reason}")
        if reason != told:
            log.info("waiting for the cluster to accept this member", reason=reason)
            told = reason
        await asyncio.sleep(RETRY_S)

"""A cluster's certificates: made once, completed when members are added, renewed before they end.

Who is who is in docs/internals/processes.md. Files: `pki/NAME.crt|.key` in the cluster's state folder, and in
`nodes/N/pki` what is shown to a node. A machine that is a node of a control plane elsewhere has none of this: it got
its certificates from there (`argosy.deploy.join.bootstrap`).

A renewed certificate is for the same key. So one file is replaced at once, and whoever reads the two has a pair.
"""

from __future__ import annotations

import contextlib
import glob
import ipaddress
import json
import os
import socket
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from argosy.deploy.spec.addon_objects import METRICS_HOST
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import EXTERNALGRPC_PORT, Layout
from argosy.deploy.spec.topology import Topology, first_hollow_ips
from argosy.host import Host
from argosy.wire import pki

RENEW_AT: Final = 2 / 3
"""Of its life: a certificate of a year is renewed four months before it ends."""
WARN_S: Final = 30 * 86400.0
WARN_AT: Final = 11 / 12
"""Of the life of those that have less than a year."""
Keep = Callable[..., None]
"""`_keep` with a cluster's clock and life of certificates."""

_MASTERS: Final = ("system:masters",)
_CLIENTS: dict[str, tuple[str, tuple[str, ...]]] = {
    "admin": ("kubernetes-admin", _MASTERS),
    "scheduler": ("system:kube-scheduler", ()),
    "controllers": ("system:kube-controller-manager", ()),
    "dns": ("system:kube-dns", ()),
    "ingress": ("system:argosy-ingress", ()),
    "hollow": ("system:argosy-hollow-nodes", ("system:nodes",)),
    "autoscaler": ("system:argosy-autoscaler", ()),
    "metrics": ("system:metrics-server", ()),
    "apiserver-kubelet-client": ("kube-apiserver-kubelet-client", ()),
}


def ensure(layout: Layout, config: ClusterConfig, topology: Topology, host: Host) -> None:
    """Make what is missing or about to end, where the control plane is. Raises OSError."""
    if not config.has_control_plane:
        return
    authority = _authority(layout, "ca", f"argosy-{config.name}", host)
    keep = partial(_keep, host, config.certificate_life_s)
    for name, (common_name, groups) in _CLIENTS.items():
        keep(f"{layout.pki}/{name}", partial(authority.issue, common_name, organizations=groups))
    if config.endpoint is not None:
        # Of the group whose requests never wait behind others': the virtual IP depends on them.
        keep(f"{layout.pki}/failover", partial(authority.issue, "system:argosy-failover", organizations=_MASTERS))
    hosts = api_hosts(config, topology)
    keep(f"{layout.pki}/apiserver", partial(_api_server, authority, hosts), hosts)
    for name, hosts in _server_names(config, topology).items():
        keep(f"{layout.pki}/{name}", partial(authority.issue, hosts[0], hosts=hosts, server=True, client=False))
    # An authority of its own: whoever holds one of its certificates may speak for anybody to aggregated API servers.
    front = _authority(layout, "front-proxy-ca", f"argosy-{config.name}-front-proxy", host)
    keep(f"{layout.pki}/front-proxy-client", partial(front.issue, "front-proxy-client"))
    if config.serves_externalgrpc:
        _ensure_externalgrpc(layout, config, topology, host, keep)
    if not os.path.exists(f"{layout.pki}/sa.key"):
        private, public = pki.key_pair()
        pki.write_file(f"{layout.pki}/sa.pub", public, 0o644)
        pki.write_file(f"{layout.pki}/sa.key", private, 0o600)
    if not config.etcd_servers:
        _ensure_stores(layout, topology, ensure_store_client(layout, config, host), keep)
    for node in config.nodes:
        # The folder of one that leaves may already be gone, and is not to come again.
        if not node.leaving:
            _ensure_node(layout, node, topology.nodes[node.name].ips, authority, keep)


def ensure_store_client(layout: Layout, config: ClusterConfig, host: Host) -> pki.Authority:
    """By which API servers and commands ask the store. Gives the store's authority. Raises OSError."""
    authority = _authority(layout, "etcd-ca", f"argosy-{config.name}-etcd", host)
    make = partial(authority.issue, "kube-apiserver-etcd-client")
    _keep(host, config.certificate_life_s, f"{layout.pki}/apiserver-etcd-client", make)
    return authority


def ending(layout: Layout, config: ClusterConfig, host: Host) -> dict[str, float]:
    """Files that end within a month, and when, in Unix seconds: those of authorities, which nobody renews, and what
    should have been renewed long ago. Files that cannot be read are passed over."""
    folders = [layout.pki]
    if not config.has_control_plane:
        (node,) = config.nodes
        folders = [f"{layout.node(node.name)}/pki", layout.node_pki(node.name)]
    found = {}
    for path in sorted(path for folder in folders for path in glob.glob(f"{folder}/*.crt")):
        with contextlib.suppress(OSError, ValueError), open(path, "rb") as file:
            begin_s, end_s = pki.validity(file.read())
            if host.clock.now() > max(end_s - WARN_S, begin_s + WARN_AT * (end_s - begin_s)):
                found[path] = end_s
    return found


def _server_names(config: ClusterConfig, topology: Topology) -> dict[str, list[str]]:
    """Names and addresses of the control plane's further servers."""
    first = ipaddress.ip_address(first_hollow_ips(config)[0])
    hollow = [str(first + number) for number in range(config.hollow_nodes)]
    return {
        **({"hollow-server": hollow} if hollow else {}),
        "metrics-server": [METRICS_HOST],
        "vpa-webhook": [item.ip for item in topology.control],
        "components": [item.ip for item in topology.control],
    }


def _ensure_node(layout: Layout, node: NodeConfig, ips: Sequence[str], authority: pki.Authority, keep: Keep) -> None:
    """What one node is shown: the agent's and proxy's identities, and the certificate of its HTTPS server."""
    folder = f"{layout.node(node.name)}/pki"
    pki.write_file(f"{folder}/ca.crt", authority.certificate, 0o644)
    user = f"system:node:{node.name}"
    keep(f"{folder}/agent", partial(authority.issue, user, organizations=["system:nodes"]))
    keep(f"{folder}/proxy", partial(authority.issue, "system:kube-proxy"))
    keep(f"{folder}/server", partial(authority.issue, user, hosts=[node.name, *ips], server=True, client=False))


def api_hosts(config: ClusterConfig, topology: Topology) -> list[str]:
    """Every name and address that the API server is called by."""
    service = ["kubernetes", "kubernetes.default", "kubernetes.default.svc"]
    service_ip = str(ipaddress.ip_network(config.service_ranges[0])[1])
    machine = [] if config.is_on_lan else [socket.gethostname()]
    found = [
        *("localhost", *service, f"kubernetes.default.svc.{config.cluster_domain}", *machine),
        *("127.0.0.1", service_ip, *(item.ip for item in topology.control)),
        *(config.listen_address, *config.api_names),
        *((config.endpoint.host,) if config.endpoint is not None else ()),
    ]
    return list(dict.fromkeys(found))


def _api_server(authority: pki.Authority, hosts: list[str], *, key: bytes, life_s: float) -> pki.KeyPair:
    """The authority goes along in the handshake: a machine that joins knows only the hash of its key."""
    identity = authority.issue("kube-apiserver", hosts=hosts, server=True, client=False, key=key, life_s=life_s)
    return pki.KeyPair(identity.certificate + authority.certificate, identity.key)


def _ensure_stores(layout: Layout, topology: Topology, authority: pki.Authority, keep: Keep) -> None:
    for item in topology.stores:
        hosts = sorted({item.name, item.ip, "localhost", "127.0.0.1"})
        keep(f"{layout.pki}/{item.name}", partial(authority.issue, item.name, hosts=hosts, server=True), hosts)


def _ensure_externalgrpc(layout: Layout, config: ClusterConfig, topology: Topology, host: Host, keep: Keep) -> None:
    """With an authority of its own, as every node has a certificate of the cluster's, and is not to remove others.

    `externalgrpc.yaml` is the `--cloud-config` of a cluster autoscaler on this machine."""
    authority = _authority(layout, "externalgrpc-ca", f"argosy-{config.name}-externalgrpc", host)
    files, hosts = f"{layout.pki}/externalgrpc", [item.ip for item in topology.control]
    keep(f"{files}-server", partial(authority.issue, hosts[0], hosts=hosts, server=True, client=False), hosts)
    keep(f"{files}-client", partial(authority.issue, "cluster-autoscaler"))
    values = {
        "address": f"{hosts[0]}:{EXTERNALGRPC_PORT}",
        "cacert": f"{files}-ca.crt",
        "cert": f"{files}-client.crt",
        "key": f"{files}-client.key",
        "grpc_timeout": "30s",
    }
    text = "".join(f"{key}: {json.dumps(value)}\n" for key, value in values.items())
    pki.write_file(f"{files}.yaml", text.encode(), 0o644)


def _authority(layout: Layout, name: str, common_name: str, host: Host) -> pki.Authority:
    path = f"{layout.pki}/{name}"
    if os.path.exists(path + ".crt"):
        return pki.Authority(pki.KeyPair.read(path), host)
    authority = pki.Authority.create(common_name, host)
    authority.identity.write(path)
    return authority


def _keep(host: Host, life_s: float, path: str, make: Callable[..., pki.KeyPair], hosts: Sequence[str] = ()) -> None:
    """`make` gives a certificate for a `key` (empty: a new one) that ends after `life_s`; it is to name `hosts`."""
    key = b""
    try:
        found = pki.KeyPair.read(path)
        begin_s, end_s = pki.validity(found.certificate)
        if host.clock.now() < begin_s + RENEW_AT * (end_s - begin_s) and not pki.lacks(found.certificate, hosts):
            return
        key = found.key
    except (FileNotFoundError, ValueError):
        pass
    make(key=key, life_s=life_s).write(path)

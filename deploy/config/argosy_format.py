"""Argosy's own configuration format (`argosy.dev/v1`): everything that `argosy up` has as flags, and what needs more
room than a flag has. The fields are data, of which docs/reference/configuration.md's table is made."""

from __future__ import annotations

from typing import Any, Final

from argosy.config_file.documents import Document
from argosy.config_file.schema import Anything, Boolean, Field, Findings, Many, Number, Record, Table, Text, check
from argosy.deploy.config import checks, kubelet
from argosy.deploy.config.file_settings import FileSettings, NodeSettings
from argosy.deploy.config.registries import REGISTRIES
from argosy.deploy.spec import port_mapping
from argosy.deploy.spec.cluster import CNIS, PROXY_MODES, Mount, check_node_name
from argosy.deploy.spec.layout import MAX_HOLLOW_NODES, MAX_MEMBERS, MAX_SEGMENTS, check_cluster_name, check_name

VERSION: Final = "argosy.dev/v1"
LEAST_CPUS: Final = 0.1

_SIZE: Final = Text(check=checks.size, example="size, such as 4Gi")
_PORT: Final = Number(1, 65535)
_SUBNET: Final = Text(check=checks.subnets, example="range, or two with a comma")
_MAPPING: Final = Text(check=port_mapping.parse, example="[ADDRESS:]PORT:NODE_PORT[/udp][@NODE]")
_LABELS: Final = Table(Text(check=checks.label_value), checks.label_key)
_TAINTS: Final = Many(Text(check=checks.taint, example="KEY=VALUE:EFFECT"))
_SECONDS: Final = Number(0, 86400 * 365, whole=False)
_CPUS: Final = Number(LEAST_CPUS, 4096, whole=False)
_KUBELET: Final = Table(Anything())

MOUNT: Final = Record(
    (
        Field(
            "from",
            Text(example="path"),
            "file or folder of this machine; made as a folder where it is missing",
            needed=True,
        ),
        Field("to", Text(example="path"), "where the node has it", needed=True),
        Field("readOnly", Boolean(), "whether the node may not write there", "false"),
    )
)
NODE: Final = Record(
    (
        Field("name", Text(check=check_node_name, example="name"), "of the Node", "node-1, …"),
        Field("count", Number(1, MAX_MEMBERS), "so many alike, without a name of their own", "1"),
        Field("cpus", _CPUS, "", "the machine's", "--node-cpus"),
        Field("memory", _SIZE, "", "its share of the machine's", "--node-memory"),
        Field("disk", _SIZE, "a file system of its own", "the machine's", "--node-disk"),
        Field("labels", _LABELS, "of the Node"),
        Field("taints", _TAINTS, "of the Node"),
        Field("mounts", Many(MOUNT), "files and folders of this machine"),
        Field("kubelet", _KUBELET, "its own [settings](#settings-of-nodes), which win over those of all"),
    )
)
GROUP: Final = Record(
    (
        Field("name", Text(check=check_name, example="name"), "", needed=True),
        Field("min", Number(0, MAX_MEMBERS), "nodes at least", needed=True),
        Field("max", Number(1, MAX_MEMBERS), "nodes at most", needed=True),
        Field("cpus", _CPUS, "of each", "the machine's"),
        Field("memory", _SIZE, "of each", "its share of the machine's"),
        Field("labels", Table(Text(check=checks.label_value), checks.label_key), "of their Nodes"),
        Field("taints", _TAINTS, "of their Nodes"),
    )
)
ETCD: Final = Record(
    (
        Field("servers", Many(Text(example="URL")), "", needed=True, flag="--etcd-servers"),
        Field("ca", Text(example="file"), "the authority of https servers", flag="--etcd-ca"),
        Field("certificate", Text(example="file"), "shown to them", flag="--etcd-certificate"),
        Field("key", Text(example="file"), "its key", flag="--etcd-key"),
    )
)
FAULT: Final = Record(
    (
        Field("kind", Text(example="name"), "as `argosy chaos` has it", needed=True),
        Field("targets", Many(Text(example="component")), "as `argosy status` names them"),
        Field("at_s", _SECONDS, "seconds after the cluster is up", "0"),
        Field("for_s", _SECONDS, "seconds until it heals", "until `argosy chaos heal`"),
        Field("settings", Table(Anything()), "of its kind, as `argosy chaos random -o json` has them"),
    )
)
CLUSTER: Final = Record(
    (
        Field("apiVersion", Text((VERSION,)), "", needed=True),
        Field("kind", Text(("Cluster",)), "", needed=True),
        Field("name", Text(check=check_cluster_name, example="name"), "of the cluster", "argosy", "--name"),
        Field("nodes", Many(NODE), "", "3 alike", "--nodes"),
        Field("nodeGroups", Many(GROUP), "nodes that come and go by need", "none", "--node-group"),
        Field("hollowNodes", Number(0, MAX_HOLLOW_NODES), "nodes that only pretend", "0", "--hollow-nodes"),
        Field("stores", Number(1, 5, choices=(1, 3, 5)), "store members", "3", "--stores"),
        Field("storeDisk", _SIZE, "a file system of its own for each store member", "the machine's", "--store-disk"),
        Field("etcd", ETCD, "an etcd cluster as the store"),
        Field("apiServers", Number(1, 5), "", "1", "--apiservers"),
        Field("apiOnly", Boolean(), "no nodes and no containers, and no need of root", "false", "--api-only"),
        Field("inMemory", Boolean(), "of such a cluster: nothing is kept on disk", "false", "--in-memory"),
        Field("port", _PORT, "of the API on this machine", "the first free from 6443", "--port"),
        Field("address", Text(check=checks.address, example="address"), "where the API listens", "127.0.0.1"),
        Field("apiNames", Many(Text(example="name or address")), "further ones in the API server's certificate"),
        Field("uplink", Boolean(), "a way out for nodes and pods", "if there is one", "--uplink"),
        Field("proxyMode", Text(PROXY_MODES), "how Services are routed", "iptables", "--proxy-mode"),
        Field("cni", Text(CNIS), "pods' network; `none`: you install one", "auto", "--cni"),
        Field("segments", Number(1, MAX_SEGMENTS), "of the network, with a router between them", "1", "--segments"),
        Field("ipFamily", Text(("ipv4", "ipv6", "dual")), "of nodes, pods and Services", "ipv4", "--ip-family"),
        Field("podSubnet", _SUBNET, "addresses of pods", "10.244.0.0/16"),
        Field("serviceSubnet", _SUBNET, "addresses of Services", "10.96.0.0/16"),
        Field("dnsSearch", Many(Text(example="domain")), "domains in which nodes look names up"),
        Field("gateway", Boolean(), "the Gateway API", "false", "--gateway"),
        Field("snapshots", Boolean(), "VolumeSnapshots", "false", "--snapshots"),
        Field("ingress", Boolean(), "an ingress controller", "false", "--ingress"),
        Field("ingressPort", _PORT, "its HTTP port on this machine", "none", "--ingress-port"),
        Field("ports", Many(_MAPPING), "ports of this machine that lead to nodes", flag="--publish"),
        Field("registries", REGISTRIES, "as k3s' registries.yaml has them", flag="--registries"),
        Field("localRegistry", Boolean(), "a registry on this machine", "false", "--local-registry"),
        Field("localRegistryPort", _PORT, "its port", "5001", "--local-registry-port"),
        Field("manifests", Many(Text(example="file or folder")), "applied at start", flag="--manifests"),
        Field("auditPolicy", Text(example="file"), "an audit.k8s.io/v1 Policy", flag="--audit-policy"),
        Field("schedulerConfig", Text(example="file"), "a KubeSchedulerConfiguration", flag="--scheduler-config"),
        Field("kubelet", _KUBELET, "[settings](#settings-of-nodes) of all nodes", flag="--kubelet-config"),
        Field("flags", Table(Many(Text(example="--flag=value"))), "further ones by process", flag="--flag"),
        Field("containerd", Many(Text(example="TOML")), "patches of the nodes' containerd configuration"),
        Field("faults", Many(FAULT), "to begin once the cluster is up"),
    )
)  # fmt: skip


def read(document: Document, name: str = "", *, skip: bool = False) -> FileSettings:
    """Raises Mistake naming everything that cannot be."""
    found = Findings(document)
    data = check(found, CLUSTER, document.data) or {}
    found.close(skip)
    nodes, settings = _nodes(found, data), kubelet.of_fields(found, ("kubelet",), data.get("kubelet", {}))
    for at, group in enumerate(data.get("nodeGroups", ())):
        if group["min"] > group["max"]:
            found.mistake(("nodeGroups", at), "min is above max")
    registries = dict(data.get("registries") or {})
    from argosy.deploy.config import containerd_patches

    texts = enumerate(data.get("containerd", ()))
    toml = [containerd_patches.read(found, ("containerd", at), text, registries) for at, text in texts]
    found.close(skip)
    beside, etcd = document.beside, data.get("etcd", {})
    flags = {
        "stores": data.get("stores"),
        "store_disk": data.get("storeDisk"),
        "apiservers": data.get("apiServers"),
        "hollow_nodes": data.get("hollowNodes"),
        "api_only": data.get("apiOnly"),
        "in_memory": data.get("inMemory"),
        "port": data.get("port"),
        "uplink": data.get("uplink"),
        "proxy_mode": data.get("proxyMode"),
        "ip_family": data.get("ipFamily"),
        "cni": data.get("cni"),
        "segments": data.get("segments"),
        "gateway": data.get("gateway"),
        "snapshots": data.get("snapshots"),
        "ingress": data.get("ingress"),
        "ingress_port": data.get("ingressPort"),
        "local_registry": data.get("localRegistry"),
        "local_registry_port": data.get("localRegistryPort"),
        "publish": data.get("ports"),
        "manifests": [beside(path) for path in data.get("manifests", ())],
        "audit_policy": beside(data["auditPolicy"]) if "auditPolicy" in data else None,
        "scheduler_config": beside(data["schedulerConfig"]) if "schedulerConfig" in data else None,
        "flag": [f"{process}:{flag}" for process, given in data.get("flags", {}).items() for flag in given],
        "node_group": [_group(group) for group in data.get("nodeGroups", ())],
        "etcd_servers": ",".join(etcd.get("servers", ())),
        **{f"etcd_{key}": beside(etcd[key]) for key in ("ca", "certificate", "key") if key in etcd},
    }
    cluster = {
        "cluster_cidr": data.get("podSubnet"),
        "service_cidr": data.get("serviceSubnet"),
        "listen_address": data.get("address"),
        "api_names": tuple(data.get("apiNames", ())),
        "dns_search": tuple(data.get("dnsSearch", ())),
        "containerd": tuple(filter(None, toml)),
        "kubelet": settings,
    }
    return FileSettings(
        document.file,
        data.get("name", ""),
        {key: value for key, value in flags.items() if value not in (None, "", [])},
        nodes,
        {key: value for key, value in cluster.items() if value},
        registries or None,
        tuple(data.get("faults", ())),
        tuple(found.notes),
    )


def _nodes(found: Findings, data: dict[str, Any]) -> tuple[NodeSettings, ...] | None:
    if "nodes" not in data:
        return None
    result: list[NodeSettings] = []
    for at, item in enumerate(data["nodes"]):
        if "name" in item and item.get("count", 1) > 1:
            found.mistake(("nodes", at), "a name is for one node only: leave out name or count")
        if any(item.get("name") == other.name for other in result if other.name):
            found.mistake(("nodes", at, "name"), f"there is another node {item['name']!r}")
        node = NodeSettings(
            item.get("name", ""),
            item.get("cpus", 0.0),
            item.get("memory", ""),
            item.get("disk", ""),
            tuple(f"{key}={value}" for key, value in item.get("labels", {}).items()),
            tuple(item.get("taints", ())),
            tuple(
                Mount(found.document.beside(each["from"]), each["to"], each.get("readOnly", False))
                for each in item.get("mounts", ())
            ),
            kubelet.of_fields(found, ("nodes", at, "kubelet"), item.get("kubelet", {})),
        )
        result += [node] * item.get("count", 1)
    return tuple(result)


def _group(group: dict[str, Any]) -> str:
    """As `argosy up --node-group` takes it."""
    labels = ";".join(f"{key}={value}" for key, value in group.get("labels", {}).items())
    parts = [f"{group['name']}={group['min']}:{group['max']}"]
    parts += [f"{key}={group[key]}" for key in ("cpus", "memory") if key in group]
    parts += [f"labels={labels}"] if labels else []
    parts += [f"taints={';'.join(group['taints'])}"] if group.get("taints") else []
    return ",".join(parts)

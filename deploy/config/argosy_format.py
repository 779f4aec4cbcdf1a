"""Argosy's own configuration format (`argosy.dev/v1`): the flags of `argosy up`, plus settings too big for a flag.

The schema is data, from which the table in docs/reference/configuration.md is generated.
"""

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

_SIZE: Final = Text(check=checks.size, example="quantity")
_PORT: Final = Number(1, 65535)
_SUBNET: Final = Text(check=checks.subnets, example="CIDR[,CIDR]")
_MAPPING: Final = Text(check=port_mapping.parse)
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
            "Host path; created as a directory if missing.",
            needed=True,
        ),
        Field("to", Text(example="path"), "Path in the node.", needed=True),
        Field("readOnly", Boolean(), "Mount read-only.", "false"),
    )
)
NODE: Final = Record(
    (
        Field("name", Text(check=check_node_name, example="name"), "Node name.", "node-N"),
        Field("count", Number(1, MAX_MEMBERS), "Number of identical, unnamed nodes.", "1"),
        Field("cpus", _CPUS, "CPUs.", "the host's", "--node-cpus"),
        Field("memory", _SIZE, "Memory.", "a share of the host's", "--node-memory"),
        Field("disk", _SIZE, "Size of a separate file system.", "", "--node-disk"),
        Field("labels", _LABELS, "Node labels."),
        Field("taints", _TAINTS, "Node taints."),
        Field("mounts", Many(MOUNT), "Host paths to mount."),
        Field("kubelet", _KUBELET, "This node's [kubelet settings](#kubelet-settings)."),
    )
)
GROUP: Final = Record(
    (
        Field("name", Text(check=check_name, example="name"), "Group name.", needed=True),
        Field("min", Number(0, MAX_MEMBERS), "Minimum size.", needed=True),
        Field("max", Number(1, MAX_MEMBERS), "Maximum size.", needed=True),
        Field("cpus", _CPUS, "CPUs per node.", "the host's"),
        Field("memory", _SIZE, "Memory per node.", "a share of the host's"),
        Field("labels", Table(Text(check=checks.label_value), checks.label_key), "Node labels."),
        Field("taints", _TAINTS, "Node taints."),
    )
)
ETCD: Final = Record(
    (
        Field("servers", Many(Text(example="URL")), "Client endpoints.", needed=True, flag="--etcd-servers"),
        Field("ca", Text(example="file"), "CA certificate.", flag="--etcd-ca"),
        Field("certificate", Text(example="file"), "Client certificate.", flag="--etcd-certificate"),
        Field("key", Text(example="file"), "Client key.", flag="--etcd-key"),
    )
)
FAULT: Final = Record(
    (
        Field("kind", Text(example="name"), "An `argosy chaos` fault.", needed=True),
        Field("targets", Many(Text(example="component")), "Names from `argosy status`."),
        Field("at_s", _SECONDS, "Seconds after startup.", "0"),
        Field("for_s", _SECONDS, "Duration in seconds.", "until healed"),
        Field("settings", Table(Anything()), "The fault's parameters."),
    )
)
CLUSTER: Final = Record(
    (
        Field("apiVersion", Text((VERSION,)), "", needed=True),
        Field("kind", Text(("Cluster",)), "", needed=True),
        Field("name", Text(check=check_cluster_name, example="name"), "Cluster name.", "argosy", "--name"),
        Field("nodes", Many(NODE), "", "3 nodes", "--nodes"),
        Field("nodeGroups", Many(GROUP), "Autoscaled node groups.", "", "--node-group"),
        Field("hollowNodes", Number(0, MAX_HOLLOW_NODES), "Simulated nodes.", "0", "--hollow-nodes"),
        Field("stores", Number(1, 5, choices=(1, 3, 5)), "etcd members.", "3", "--stores"),
        Field("storeDisk", _SIZE, "Size of each member's separate file system.", "", "--store-disk"),
        Field("etcd", ETCD, "Use an external etcd."),
        Field("apiServers", Number(1, 5), "API servers.", "1", "--apiservers"),
        Field("apiOnly", Boolean(), "Run without nodes or root.", "false", "--api-only"),
        Field("inMemory", Boolean(), "With `apiOnly`, keep data in memory.", "false", "--in-memory"),
        Field("port", _PORT, "API port.", "first free from 6443", "--port"),
        Field("address", Text(check=checks.address, example="address"), "API listen address.", "127.0.0.1"),
        Field("apiNames", Many(Text(example="host")), "Extra SANs for the API server's certificate."),
        Field("uplink", Boolean(), "Outbound network access.", "if available", "--uplink"),
        Field("proxyMode", Text(PROXY_MODES), "kube-proxy mode.", "iptables", "--proxy-mode"),
        Field("cni", Text(CNIS), "Pod network.", "auto", "--cni"),
        Field("segments", Number(1, MAX_SEGMENTS), "Routed node subnets.", "1", "--segments"),
        Field("ipFamily", Text(("ipv4", "ipv6", "dual")), "IP family.", "ipv4", "--ip-family"),
        Field("podSubnet", _SUBNET, "Pod CIDR.", "10.244.0.0/16"),
        Field("serviceSubnet", _SUBNET, "Service CIDR.", "10.96.0.0/16"),
        Field("dnsSearch", Many(Text(example="domain")), "Nodes' DNS search domains."),
        Field("gateway", Boolean(), "Enable the Gateway API.", "false", "--gateway"),
        Field("snapshots", Boolean(), "Enable VolumeSnapshots.", "false", "--snapshots"),
        Field("ingress", Boolean(), "Run the ingress controller.", "false", "--ingress"),
        Field("ingressPort", _PORT, "Host port for ingress HTTP.", "", "--ingress-port"),
        Field("ports", Many(_MAPPING), "Forwards `[ADDRESS:]PORT:NODE_PORT[/udp][@NODE]`.", flag="--publish"),
        Field("registries", REGISTRIES, "Same format as k3s' `registries.yaml`.", flag="--registries"),
        Field("localRegistry", Boolean(), "Run a local registry.", "false", "--local-registry"),
        Field("localRegistryPort", _PORT, "Local registry port.", "5001", "--local-registry-port"),
        Field("manifests", Many(Text(example="path")), "Manifests to apply at startup.", flag="--manifests"),
        Field("auditPolicy", Text(example="file"), "An audit Policy.", flag="--audit-policy"),
        Field("schedulerConfig", Text(example="file"), "A KubeSchedulerConfiguration.", flag="--scheduler-config"),
        Field("kubelet", _KUBELET, "[Kubelet settings](#kubelet-settings) for all nodes.", flag="--kubelet-config"),
        Field("flags", Table(Many(Text(example="--flag=value"))), "Extra flags, by process name.", flag="--flag"),
        Field("containerd", Many(Text(example="TOML")), "containerd configuration patches."),
        Field("faults", Many(FAULT), "Faults to inject."),
    )
)  # fmt: skip


def read(document: Document, name: str = "", *, skip: bool = False) -> FileSettings:
    """Convert a document to cluster settings. Raises Mistake listing every problem."""
    found = Findings(document)
    data = check(found, CLUSTER, document.data) or {}
    found.close(skip)
    nodes, settings = _nodes(found, data), kubelet.of_fields(found, ("kubelet",), data.get("kubelet", {}))
    for at, group in enumerate(data.get("nodeGroups", ())):
        if group["min"] > group["max"]:
            found.mistake(("nodeGroups", at), "min must not exceed max")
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
            found.mistake(("nodes", at), "a named node cannot have a count above 1: remove name or count")
        if any(item.get("name") == other.name for other in result if other.name):
            found.mistake(("nodes", at, "name"), f"duplicate node name {item['name']!r}")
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
    """Format a node group as a value for `argosy up --node-group`."""
    labels = ";".join(f"{key}={value}" for key, value in group.get("labels", {}).items())
    parts = [f"{group['name']}={group['min']}:{group['max']}"]
    parts += [f"{key}={group[key]}" for key in ("cpus", "memory") if key in group]
    parts += [f"labels={labels}"] if labels else []
    parts += [f"taints={';'.join(group['taints'])}"] if group.get("taints") else []
    return ",".join(parts)

"""Reads kind's configuration format (`kind.x-k8s.io/v1alpha4`).

Fields, defaults and rules follow kind's pkg/apis/config/v1alpha4 and pkg/internal/apis/config/validate.go.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

from argosy.base.ip_families import url_host
from argosy.base.places import RELEASE
from argosy.config_file.documents import Document, Path
from argosy.config_file.schema import Boolean, Field, Findings, Many, Number, Record, Table, Text, check
from argosy.deploy.config import checks, containerd_patches, features, kind_scalars
from argosy.deploy.config.file_settings import FileSettings, NodeSettings
from argosy.deploy.config.kubeadm import Patches
from argosy.deploy.config.kubelet import NodePatch
from argosy.deploy.spec.cluster import PROXY_MODES, Mount, check_node_name
from argosy.deploy.spec.layout import DEFAULT_NAME, check_cluster_name

VERSION: Final = "kind.x-k8s.io/v1alpha4"
CONTROL_PLANE: Final = "control-plane"
ROLE_LABEL: Final = "node-role.kubernetes.io/control-plane"
NO_BALANCERS: Final = "node.kubernetes.io/exclude-from-external-load-balancers"
MAX_API_SERVERS: Final = 5
STORAGE_CLASS: Final = "standard"

_PORT: Final = Number(-1, 65535)
"""A port number. kind accepts 0 and -1 to mean a random port."""
_JSON_PATCH: Final = "JSON patches are not supported; use kubeadmConfigPatches or containerdConfigPatches"


def _only(reason: str, *fine: Any) -> Any:
    """Return a check that rejects every value except `fine`, giving `reason`."""
    return lambda value: "" if value in fine else reason


MOUNT: Final = Record(
    (
        Field("hostPath", Text(), "Host path; created as a directory if missing.", needed=True),
        Field("containerPath", Text(), "Path in the node.", needed=True),
        Field("readOnly", Boolean(), "Mount read-only.", "false"),
        Field("selinuxRelabel", Boolean(), "Ignored."),
        Field(
            "propagation",
            Text(("None", "HostToContainer", "Bidirectional")),
            "Mount propagation.",
            "None",
            refuse=_only(
                "only None is supported: later mounts below it propagate neither to the node nor to the host", "None"
            ),
        ),
    )
)
PORT_MAPPING: Final = Record(
    (
        Field("containerPort", _PORT, "Port on the node.", needed=True),
        Field("hostPort", _PORT, "Port on the host.", needed=True),
        Field("listenAddress", Text(), "Host address.", "127.0.0.1"),
        Field(
            "protocol",
            Text(("TCP", "UDP", "SCTP")),
            "Case-insensitive.",
            "TCP",
            refuse=lambda value: "SCTP ports cannot be forwarded to nodes" if value == "SCTP" else "",
        ),
    )
)
NODE: Final = Record(
    (
        Field("role", Text((CONTROL_PLANE, "worker")), "", CONTROL_PLANE),
        Field("image", Text(), "Ignored."),
        Field("labels", Table(Text(check=checks.label_value), checks.label_key), "Node labels."),
        Field("extraMounts", Many(MOUNT), "Host paths to mount."),
        Field("extraPortMappings", Many(PORT_MAPPING), "Host ports to forward."),
        Field("kubeadmConfigPatches", Many(Text()), "Patches for this node."),
        Field(
            "kubeadmConfigPatchesJSON6902", Many(Table(Text())), "", refuse=lambda value: _JSON_PATCH if value else ""
        ),
    )
)
NETWORKING: Final = Record(
    (
        Field("ipFamily", Text(("ipv4", "ipv6", "dual")), "", "ipv4"),
        Field("apiServerPort", _PORT, "API port.", "first free from 6443"),
        Field("apiServerAddress", Text(check=checks.address), "API listen address.", "127.0.0.1"),
        Field("podSubnet", Text(check=checks.subnets), "", "10.244.0.0/16"),
        Field("serviceSubnet", Text(check=checks.subnets), "", "10.96.0.0/16"),
        Field("disableDefaultCNI", Boolean(), "Same as `--cni none`.", "false"),
        Field(
            "kubeProxyMode",
            Text(("iptables", "nftables", "ipvs", "none")),
            "",
            "iptables",
            refuse=_only("Services are routed by iptables or nftables", *PROXY_MODES),
        ),
        Field("dnsSearch", Many(Text()), "Nodes' DNS search domains."),
    )
)
CLUSTER: Final = Record(
    (
        Field("kind", Text(("Cluster",)), "", needed=True),
        Field("apiVersion", Text((VERSION,)), "", needed=True),
        Field("name", Text(check=check_cluster_name), "", DEFAULT_NAME, flag="--name"),
        Field("nodes", Many(NODE), "", "one control-plane node"),
        Field("networking", NETWORKING, ""),
        Field("featureGates", Table(Boolean()), "Must match Argosy's fixed features."),
        Field("runtimeConfig", Table(Text()), "Must match the served APIs."),
        Field("kubeadmConfigPatches", Many(Text()), "Patches for all nodes."),
        Field(
            "kubeadmConfigPatchesJSON6902", Many(Table(Text())), "", refuse=lambda value: _JSON_PATCH if value else ""
        ),
        Field("containerdConfigPatches", Many(Text()), "containerd configuration patches (version 2)."),
        Field("containerdConfigPatchesJSON6902", Many(Text()), "", refuse=lambda value: _JSON_PATCH if value else ""),
    )
)


def read(document: Document, name: str = "", *, skip: bool = False) -> FileSettings:
    """Convert a kind document to cluster settings. `name`, if set, overrides the cluster name.

    Raises Mistake listing every problem in the file, or ValueError if `name` is invalid.
    """
    check_cluster_name(name or DEFAULT_NAME)
    found = Findings(document)
    given = kind_scalars.typed(CLUSTER, document.as_written(), document.data)
    data = check(found, CLUSTER, given) or {}
    if found.mistakes:
        found.close(skip)
    name = name or data.get("name", "") or DEFAULT_NAME
    reader = _Reader(found, data, name)
    result = reader.wanted()
    found.close(skip)
    return FileSettings(**{**vars(result), "notes": tuple(found.notes)})


def without_file(name: str = "") -> FileSettings:
    """Return the settings of kind's default cluster. Raises Mistake if they are invalid for this name."""
    return read(Document("--like-kind", {"kind": "Cluster", "apiVersion": VERSION}), name)


def image_note(image: str) -> str:
    """Return a warning about a node image, or an empty string if its tag matches Argosy's Kubernetes version."""
    version = re.search(r"kindest/node:v(\d+)\.(\d+)", image)
    if version is not None and (int(version[1]), int(version[2])) == RELEASE:
        return ""
    return f"{image}: this is Kubernetes {'.'.join(map(str, RELEASE))}, whatever image is named"


class _Reader:
    """Converts a validated kind document to FileSettings."""

    def __init__(self, found: Findings, data: dict[str, Any], name: str) -> None:
        self._found = found
        self._data = data
        self._name = name
        self._nodes: Sequence[dict[str, Any]] = data.get("nodes") or [{}]
        self._roles = [node.get("role", CONTROL_PLANE) for node in self._nodes]

    def wanted(self) -> FileSettings:
        found, data = self._found, self._data
        if CONTROL_PLANE not in self._roles:
            found.mistake(("nodes",), "at least one node must have the role control-plane")
            return FileSettings()
        first = self._roles.index(CONTROL_PLANE)
        patches = Patches(found, self._mounts(self._nodes[first]))
        everywhere = [
            (("kubeadmConfigPatches", at), text) for at, text in enumerate(data.get("kubeadmConfigPatches", []))
        ]
        own = [
            [
                (("nodes", number, "kubeadmConfigPatches", at), text)
                for at, text in enumerate(node.get("kubeadmConfigPatches", []))
            ]
            for number, node in enumerate(self._nodes)
        ]
        for path, text in [*everywhere, *(item for each in own for item in each)]:
            patches.apply(path, text, None, is_first=False)
        nodes = [
            self._node(number, patches, [*everywhere, *own[number]], is_first=number == first)
            for number in range(len(self._nodes))
        ]
        self._features(patches)
        registries: dict[str, Any] = {}
        texts = enumerate(data.get("containerdConfigPatches", []))
        toml = [
            containerd_patches.read(found, ("containerdConfigPatches", at), text, registries) for at, text in texts
        ]
        control = self._roles.count(CONTROL_PLANE)
        flags: dict[str, Any] = {
            "apiservers": min(control, MAX_API_SERVERS),
            "stores": max(number for number in (1, 3, 5) if number <= control),
            "flag": [f"{process}:{flag}" for process, given in patches.cluster.flags.items() for flag in given]
            or None,
            "publish": self._ports([node.name for node in nodes]) or None,
            "audit_policy": patches.cluster.audit_policy,
            "scheduler_config": patches.cluster.scheduler_config,
        }
        networking = {**data.get("networking", {}), **patches.cluster.networking}
        if networking.get("apiServerPort", 0) > 0:
            flags["port"] = networking["apiServerPort"]
        flags["ip_family"] = networking.get("ipFamily")
        if "kubeProxyMode" in networking:
            flags["proxy_mode"] = networking["kubeProxyMode"]
        if networking.get("disableDefaultCNI"):
            flags["cni"] = "none"
        cluster = {
            "cluster_cidr": networking.get("podSubnet"),
            "service_cidr": networking.get("serviceSubnet"),
            "listen_address": networking.get("apiServerAddress"),
            "dns_search": tuple(networking.get("dnsSearch", ())) or None,
            "api_names": tuple(patches.cluster.api_names) or None,
            "containerd": tuple(filter(None, toml)) or None,
        }
        return FileSettings(
            found.document.file,
            data.get("name", ""),
            {key: value for key, value in flags.items() if value},
            tuple(nodes),
            {key: value for key, value in cluster.items() if value},
            registries or None,
            storage_class=STORAGE_CLASS,
        )

    def _node(self, number: int, patches: Patches, texts: list[tuple[Path, str]], *, is_first: bool) -> NodeSettings:
        node, role = self._nodes[number], self._roles[number]
        patch = NodePatch()
        for path, text in texts:
            patches.apply(path, text, patch, is_first=is_first)
        if "image" in node:
            self._image(("nodes", number, "image"), node["image"])
        labels, taints = {**node.get("labels", {}), **patch.labels}, patch.taints
        if role == CONTROL_PLANE:
            labels = {ROLE_LABEL: "", **({NO_BALANCERS: ""} if "worker" in self._roles else {}), **labels}
            if taints is None and "worker" in self._roles:
                taints = [f"{ROLE_LABEL}=:NoSchedule"]
        before = self._roles[:number].count(role)
        name = f"{self._name}-{role}{before + 1 if before else ''}"
        try:
            check_node_name(name)
        except ValueError as error:
            self._found.mistake(("name",), str(error))
        return NodeSettings(
            name,
            labels=tuple(f"{key}={value}" for key, value in labels.items()),
            taints=tuple(taints or ()),
            mounts=self._mounts(node),
            flags=tuple(patch.flags),
        )

    def _image(self, path: Path, image: str) -> None:
        said = image_note(image)
        if said and not any("whatever image" in note for note in self._found.notes):
            self._found.note(path, said)

    def _mounts(self, node: dict[str, Any]) -> tuple[Mount, ...]:
        beside = self._found.document.beside
        return tuple(
            Mount(beside(item["hostPath"]), item["containerPath"], bool(item.get("readOnly")))
            for item in node.get("extraMounts", ())
        )

    def _ports(self, names: Sequence[str]) -> list[str]:
        result = []
        for number, node in enumerate(self._nodes):
            for at, item in enumerate(node.get("extraPortMappings", ())):
                path = ("nodes", number, "extraPortMappings", at)
                address = item.get("listenAddress") or "127.0.0.1"
                if address == "::" and self._data.get("networking", {}).get("ipFamily", "ipv4") == "ipv4":
                    address = "0.0.0.0"  # noqa: S104  # asked for
                try:
                    checks.address(address)
                except ValueError as error:
                    self._found.lack((*path, "listenAddress"), str(error))
                    continue
                port, host_port = item["containerPort"], item["hostPort"]
                if port < 1 or host_port < 1:
                    self._found.lack(path, "random ports are not supported: set hostPort and containerPort")
                    continue
                result.append(f"{url_host(address)}:{host_port}:{port}/{item.get('protocol', 'TCP')}@{names[number]}")
        return result

    def _features(self, patches: Patches) -> None:
        for name, is_on in self._data.get("featureGates", {}).items():
            if why := features.gate(name, is_on):
                self._found.lack(("featureGates", name), why)
        for name, value in self._data.get("runtimeConfig", {}).items():
            if why := features.api(name, value):
                self._found.lack(("runtimeConfig", name), why)

"""Translates KubeletConfiguration fields and upstream kubelet flags into flags for Argosy's kubelet.

They come from kind's patches, the `kubelet` field of Argosy's own file, and `--kubelet-config FILE`. An unsupported
setting is rejected by name. One that only tunes upstream's kubelet produces a warning.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from argosy.config_file.documents import Document, Path
from argosy.config_file.schema import Anything, Field, Findings, Many, Number, Record, Table, check, suggestion
from argosy.deploy.config import checks, features

KIND: Final = "KubeletConfiguration"
VERSION: Final = "kubelet.config.k8s.io/v1beta1"
NO_EFFECT: Final = "has no effect on Argosy"
DEBUG_FROM: Final = 4
"""The lowest upstream verbosity that maps to debug logging."""
FIELDS: Final = {
    "maxPods": "max-pods",
    "evictionHard": "eviction-hard",
    "evictionSoft": "eviction-soft",
    "evictionSoftGracePeriod": "eviction-soft-grace-period",
    "evictionMaxPodGracePeriod": "eviction-max-pod-grace-period",
    "imageGCLowThresholdPercent": "image-gc-low-threshold",
    "imageGCHighThresholdPercent": "image-gc-high-threshold",
    "shutdownGracePeriod": "shutdown-grace-period",
    "shutdownGracePeriodCriticalPods": "shutdown-grace-period-critical-pods",
    "allowedUnsafeSysctls": "allowed-unsafe-sysctls",
    "imagePullCredentialsVerificationPolicy": "image-pull-credentials-verification-policy",
    "containerLogMaxFiles": "container-log-max-files",
    "preloadedImagesVerificationAllowlist": "preloaded-images-verification-allowlist",
    "userNamespaces": "user-namespaces-ids-per-pod",
    "resolvConf": "resolv-conf",
    "staticPodPath": "pod-manifest-path",
    "staticPodURL": "manifest-url",
    "staticPodURLHeader": "manifest-url-header",
    "fileCheckFrequency": "file-check-frequency",
    "httpCheckFrequency": "http-check-frequency",
    "kubeReserved": "kube-reserved",
    "systemReserved": "system-reserved",
    "reservedSystemCPUs": "reserved-cpus",
    "reservedMemory": "reserved-memory",
    "cpuManagerPolicy": "cpu-manager-policy",
    "cpuManagerPolicyOptions": "cpu-manager-policy-options",
    "memoryManagerPolicy": "memory-manager-policy",
    "topologyManagerPolicy": "topology-manager-policy",
    "topologyManagerScope": "topology-manager-scope",
    "topologyManagerPolicyOptions": "topology-manager-policy-options",
    "featureGates": "feature-gates",
}
"""The supported fields and their flags, which have the same names upstream and in Argosy."""
FLAGS_ONLY: Final = ("image-credential-provider-config", "image-credential-provider-bin-dir")
"""The supported flags that have no KubeletConfiguration field."""
_RESERVED_MEMORY: Final = Many(
    Record((Field("numaNode", Number(0, 1023), ""), Field("limits", Table(Anything()), "", needed=True)))
)
_TUNING_FIELDS: Final = """
    syncFrequency cgroupDriver cgroupRoot failSwapOn authentication authorization tlsCipherSuites tlsMinVersion
    serializeImagePulls maxParallelImagePulls registryPullQPS registryBurst eventRecordQPS eventBurst kubeAPIQPS
    kubeAPIBurst nodeStatusUpdateFrequency nodeStatusReportFrequency
    rotateCertificates serverTLSBootstrap verbosity logging streamingConnectionIdleTimeout runtimeRequestTimeout
    cpuManagerReconcilePeriod volumeStatsAggPeriod imageMinimumGCAge readOnlyPort
"""
_TUNING_FLAGS: Final = """
    authorization-mode anonymous-auth authentication-token-webhook cgroup-driver cgroup-root
    container-runtime-endpoint event-qps fail-swap-on kube-api-burst kube-api-qps kubelet-cgroups read-only-port
    registry-burst registry-qps runtime-cgroups serialize-image-pulls vmodule cpu-manager-reconcile-period
"""


@dataclass
class NodePatch:
    """The settings collected for one node."""

    labels: dict[str, str] = field(default_factory=dict)
    taints: list[str] | None = None
    """The node's taints, or None to keep the defaults."""
    flags: list[str] = field(default_factory=list)


def of_file(document: Document) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the flags and warnings for a KubeletConfiguration file. Raises Mistake if it is invalid."""
    found = Findings(document)
    flags = of_fields(found, (), document.data)
    # Unsupported settings in this file cannot be skipped.
    found.mistakes += found.lacking
    found.lacking = []
    found.close()
    return flags, tuple(found.notes)


def of_fields(found: Findings, path: Path, body: object) -> tuple[str, ...]:
    """Return the flags for a KubeletConfiguration, whose `kind` is optional. Problems go to `found`."""
    if not isinstance(body, dict):
        found.mistake(path, f"expected the fields of a {KIND}, such as maxPods")
        return ()
    for key, wanted in (("kind", KIND), ("apiVersion", VERSION)):
        if body.get(key, wanted) != wanted:
            found.mistake((*path, key), f"{body[key]!r}: expected {wanted}")
            return ()
    node = NodePatch()
    take_fields(found, path, {key: value for key, value in body.items() if key not in ("kind", "apiVersion")}, node)
    return tuple(node.flags)


def take_fields(found: Findings, path: Path, body: Mapping[str, Any], node: NodePatch) -> None:
    for key, value in body.items():
        here = (*path, key)
        if key in _TUNING_FIELDS.split():
            found.note(here, NO_EFFECT)
        elif key not in FIELDS:
            shown = "" if isinstance(value, dict | list) else f" ({value!r})"
            found.lack(here, f"Argosy has no such setting{shown}{suggestion(str(key), list(FIELDS))}")
        elif key == "userNamespaces" and isinstance(value, dict) and set(value) <= {"idsPerPod"}:
            for count in value.values():
                take_flag(found, here, FIELDS[key], written(count), node)
        elif key == "staticPodURLHeader" and isinstance(value, dict):
            for name, texts in value.items():
                values = enumerate(texts) if isinstance(texts, list) else [(0, texts)]
                text = ", ".join(found.document.spelling((*here, name, at), value) for at, value in values)
                take_flag(found, here, FIELDS[key], f"{name}:{text}", node)
        elif key == "reservedMemory" and value is not None:
            items = check(found, _RESERVED_MEMORY, value, here) or ()
            parts = (f"{item.get('numaNode', 0)}:{_as_flag_value(key, item.get('limits', {}))}" for item in items)
            take_flag(found, here, FIELDS[key], ";".join(parts), node)
        elif value is not None:
            take_flag(found, here, FIELDS[key], _as_flag_value(key, value), node)


def _as_flag_value(key: str, value: object) -> str:
    if isinstance(value, dict):
        sign = "<" if key in ("evictionHard", "evictionSoft") else "="
        return ",".join(f"{name}{sign}{written(item)}" for name, item in value.items())
    return ",".join(map(str, value)) if isinstance(value, list) else written(value)


def take_flag(found: Findings, path: Path, name: str, value: str, node: NodePatch) -> None:
    """Apply one upstream kubelet flag, named without its leading dashes, to `node`."""
    items = [item for item in value.split(",") if item]
    try:
        if name == "node-labels":
            for item in items:
                key, _, text = checks.label(item if "=" in item else f"{item}=").partition("=")
                node.labels[key] = text
        elif name == "register-with-taints":
            for item in items:
                node.taints = [*(node.taints or ()), checks.taint(item)]
        elif name == "v":
            if value.isdigit() and int(value) >= DEBUG_FROM:
                node.flags.append("--log-level=debug")
        elif name == "feature-gates":
            if why := features.listed(name, value):
                found.lack(path, why)
        elif name in (*FIELDS.values(), *FLAGS_ONLY):
            node.flags.append(f"--{name}={value}")
        elif name in _TUNING_FLAGS.split():
            found.note(path, NO_EFFECT)
        else:
            found.lack(path, f"Argosy's kubelet has no flag --{name}")
    except ValueError as error:
        found.mistake(path, str(error))


def written(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)

"""Checks requested feature gates, API groups and admission plugins against what Argosy implements.

Argosy's features cannot be toggled, so a gate is accepted only if it matches what Argosy does anyway. The names are
upstream's (pkg/features/kube_features.go, pkg/kubeapiserver/options/plugins.go).
"""

from __future__ import annotations

from typing import Final

_GATES: Final = """
CPUManager CPUManagerPolicyBetaOptions CPUManagerPolicyOptions DevicePluginCDIDevices DevicePlugins
DisableCPUQuotaWithExclusiveCPUs KubeletPodResourcesDynamicResources KubeletPodResourcesGet
KubeletPodResourcesListUseActivePods MemoryManager ResourceHealthStatus TopologyManager
TopologyManagerPolicyBetaOptions TopologyManagerPolicyOptions
DRAAdminAccess DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaints DRAExtendedResource
DRAPartitionableDevices DRAPrioritizedList DRAResourceClaimDeviceStatus DRAResourceClaimGranularStatusAuthorization
DRASchedulerFilterTimeout DynamicResourceAllocation ResourceHealthStatusMessage
AnonymousAuthConfigurableEndpoints AuthorizeNodeWithSelectors AuthorizeWithSelectors CRDValidationRatcheting
ContainerRestartRules ContainerStopSignals CustomResourceFieldSelectors ElasticIndexedJob EphemeralContainers
HPAContainerMetrics ImageVolume InPlacePodVerticalScaling InPlacePodVerticalScalingAllocatedStatus
JobBackoffLimitPerIndex JobManagedBy JobPodFailurePolicy JobPodReplacementPolicy JobSuccessPolicy
MatchLabelKeysInPodAffinity MatchLabelKeysInPodTopologySpread MaxUnavailableStatefulSet MultiCIDRServiceAllocator
MutatingAdmissionPolicy NFTablesProxyMode NodeInclusionPolicyInPodTopologySpread PodDisruptionConditions PodHostIPs
PodIndexLabel PodLevelResources PodLifecycleSleepAction PodObservedGenerationTracking
PodReadyToStartContainersCondition PodSchedulingReadiness PodTopologyLabelsAdmission RecursiveReadOnlyMounts
ServerSideApply ServiceTrafficDistribution SidecarContainers StatefulSetAutoDeletePVC StatefulSetStartOrdinal
SupplementalGroupsPolicy ValidatingAdmissionPolicy WatchList
KubeletEnsureSecretPulledImages KubeletServiceAccountTokenForCredentialProviders PreventStaticPodAPIReferences
ProcMountType ServiceAccountNodeAudienceRestriction UserNamespacesSupport
"""
SUPPORTED_GATES: Final = frozenset(_GATES.split())
"""The feature gates that Argosy implements."""
CATCH_ALL_GATES: Final = ("AllAlpha", "AllBeta")
_PLUGINS: Final = """
CertificateApproval CertificateSigning CertificateSubjectRestriction DefaultIngressClass DefaultStorageClass
DefaultTolerationSeconds LimitRanger MutatingAdmissionPolicy MutatingAdmissionWebhook NamespaceLifecycle
NodeRestriction PersistentVolumeClaimResize PodSecurity Priority ResourceQuota RuntimeClass ServiceAccount
StorageObjectInUseProtection TaintNodesByCondition ValidatingAdmissionPolicy ValidatingAdmissionWebhook
"""
DEFAULT_ADMISSION_PLUGINS: Final = frozenset(_PLUGINS.split())
"""The admission plugins that are always enabled."""

OPTIONAL_ADMISSION_PLUGINS: Final = frozenset({"OwnerReferencesPermissionEnforcement"})
"""The admission plugins that run only when enabled explicitly."""
AUTHORIZATION_MODES: Final = frozenset({"AlwaysAllow", "AlwaysDeny", "Node", "RBAC"})
"""The supported values of `--authorization-mode`."""


def feature_gate_problem(name: str, is_on: bool) -> str:
    """Return why a feature gate cannot be set this way, or an empty string if it can."""
    if name in CATCH_ALL_GATES:
        return ""
    if name in SUPPORTED_GATES:
        return "" if is_on else f"{name} is always enabled in Argosy and cannot be disabled"
    return f"Argosy does not implement the feature {name}" if is_on else ""


def flag_list_problem(flag: str, value: str) -> str:
    """Return why a `feature-gates` or `runtime-config` list is unsupported, or an empty string."""
    reasons = []
    for item in filter(None, value.split(",")):
        key, _, wanted = item.strip().partition("=")
        is_on = wanted.strip().lower() == "true"
        reasons.append(
            feature_gate_problem(key, is_on) if flag == "feature-gates" else runtime_config_problem(key, wanted)
        )
    return "; ".join(filter(None, reasons))


def admission_plugin_problem(name: str) -> str:
    """Return why an admission plugin cannot be enabled, or an empty string if it can."""
    return (
        ""
        if name in DEFAULT_ADMISSION_PLUGINS | OPTIONAL_ADMISSION_PLUGINS
        else f"Argosy does not implement the admission plugin {name}"
    )


def runtime_config_problem(name: str, value: str) -> str:
    """Return why the `--runtime-config` entry `name=value` is unsupported, or an empty string if it is accepted.

    An entry is unsupported if it enables an API that Argosy does not serve, or disables one that Argosy serves.
    """
    is_on = value.strip().lower() not in ("false", "0")
    if name.startswith("api/"):
        return ""
    group, _, version = name.partition("/")
    served = name in served_apis() if version else any(item.split("/")[0] == group for item in served_apis())
    if is_on and not served:
        return f"{name} is not served by Argosy"
    return "" if is_on or not served else f"{name} is served by Argosy and cannot be disabled"


def served_apis() -> frozenset[str]:
    """Return the served group versions, such as `apps/v1` and `v1`."""
    from argosy.kinds import KINDS

    return frozenset(
        f"{kind.group}/{version}".strip("/")
        for kind in KINDS.all
        for version in (kind.version, *(each.version for each in kind.other_versions))
    )

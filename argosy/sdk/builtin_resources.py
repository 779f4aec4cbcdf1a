"""The client's attributes for built-in resources, such as `client.deployments` and `client.services`.

`Client.kind` accepts other names for them, and `Client.find` finds custom resources. Pods have their own class in
`argosy.sdk.pods`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from argosy.sdk.resource import Resource


class BuiltinResourceAttribute:
    """A descriptor that returns the handle for the resource whose plural name is the attribute's name."""

    def __init__(self, group: str = "", version: str = "v1") -> None:
        self.group, self.version, self.plural = group, version, ""

    def __set_name__(self, _owner: type, name: str) -> None:
        self.plural = name

    def __get__(self, client: BuiltinResources, _owner: type | None = None) -> Resource:
        return client.resource(self.group, self.version, self.plural)


class BuiltinResources:
    """The attributes that `Client` has for built-in resources."""

    def resource(self, group: str, version: str, plural: str) -> Resource:
        raise NotImplementedError

    bindings = BuiltinResourceAttribute()
    componentstatuses = BuiltinResourceAttribute()
    configmaps = BuiltinResourceAttribute()
    endpoints = BuiltinResourceAttribute()
    events = BuiltinResourceAttribute()
    limitranges = BuiltinResourceAttribute()
    namespaces = BuiltinResourceAttribute()
    nodes = BuiltinResourceAttribute()
    persistentvolumeclaims = BuiltinResourceAttribute()
    persistentvolumes = BuiltinResourceAttribute()
    podtemplates = BuiltinResourceAttribute()
    replicationcontrollers = BuiltinResourceAttribute()
    resourcequotas = BuiltinResourceAttribute()
    secrets = BuiltinResourceAttribute()
    serviceaccounts = BuiltinResourceAttribute()
    services = BuiltinResourceAttribute()
    controllerrevisions = BuiltinResourceAttribute("apps")
    daemonsets = BuiltinResourceAttribute("apps")
    deployments = BuiltinResourceAttribute("apps")
    replicasets = BuiltinResourceAttribute("apps")
    statefulsets = BuiltinResourceAttribute("apps")
    selfsubjectreviews = BuiltinResourceAttribute("authentication.k8s.io")
    tokenreviews = BuiltinResourceAttribute("authentication.k8s.io")
    localsubjectaccessreviews = BuiltinResourceAttribute("authorization.k8s.io")
    selfsubjectaccessreviews = BuiltinResourceAttribute("authorization.k8s.io")
    selfsubjectrulesreviews = BuiltinResourceAttribute("authorization.k8s.io")
    subjectaccessreviews = BuiltinResourceAttribute("authorization.k8s.io")
    horizontalpodautoscalers = BuiltinResourceAttribute("autoscaling", "v2")
    cronjobs = BuiltinResourceAttribute("batch")
    jobs = BuiltinResourceAttribute("batch")
    certificatesigningrequests = BuiltinResourceAttribute("certificates.k8s.io")
    customresourcedefinitions = BuiltinResourceAttribute("apiextensions.k8s.io")
    leases = BuiltinResourceAttribute("coordination.k8s.io")
    endpointslices = BuiltinResourceAttribute("discovery.k8s.io")
    flowschemas = BuiltinResourceAttribute("flowcontrol.apiserver.k8s.io")
    prioritylevelconfigurations = BuiltinResourceAttribute("flowcontrol.apiserver.k8s.io")
    ingressclasses = BuiltinResourceAttribute("networking.k8s.io")
    ingresses = BuiltinResourceAttribute("networking.k8s.io")
    ipaddresses = BuiltinResourceAttribute("networking.k8s.io")
    networkpolicies = BuiltinResourceAttribute("networking.k8s.io")
    servicecidrs = BuiltinResourceAttribute("networking.k8s.io")
    runtimeclasses = BuiltinResourceAttribute("node.k8s.io")
    poddisruptionbudgets = BuiltinResourceAttribute("policy")
    clusterrolebindings = BuiltinResourceAttribute("rbac.authorization.k8s.io")
    clusterroles = BuiltinResourceAttribute("rbac.authorization.k8s.io")
    rolebindings = BuiltinResourceAttribute("rbac.authorization.k8s.io")
    roles = BuiltinResourceAttribute("rbac.authorization.k8s.io")
    priorityclasses = BuiltinResourceAttribute("scheduling.k8s.io")
    deviceclasses = BuiltinResourceAttribute("resource.k8s.io")
    resourceclaims = BuiltinResourceAttribute("resource.k8s.io")
    resourceclaimtemplates = BuiltinResourceAttribute("resource.k8s.io")
    resourceslices = BuiltinResourceAttribute("resource.k8s.io")
    csidrivers = BuiltinResourceAttribute("storage.k8s.io")
    csinodes = BuiltinResourceAttribute("storage.k8s.io")
    csistoragecapacities = BuiltinResourceAttribute("storage.k8s.io")
    storageclasses = BuiltinResourceAttribute("storage.k8s.io")
    volumeattachments = BuiltinResourceAttribute("storage.k8s.io")
    volumeattributesclasses = BuiltinResourceAttribute("storage.k8s.io")
    apiservices = BuiltinResourceAttribute("apiregistration.k8s.io")
    mutatingadmissionpolicies = BuiltinResourceAttribute("admissionregistration.k8s.io")
    mutatingadmissionpolicybindings = BuiltinResourceAttribute("admissionregistration.k8s.io")
    mutatingwebhookconfigurations = BuiltinResourceAttribute("admissionregistration.k8s.io")
    validatingadmissionpolicies = BuiltinResourceAttribute("admissionregistration.k8s.io")
    validatingadmissionpolicybindings = BuiltinResourceAttribute("admissionregistration.k8s.io")
    validatingwebhookconfigurations = BuiltinResourceAttribute("admissionregistration.k8s.io")

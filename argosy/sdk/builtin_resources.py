"""The client's attributes for built-in resources, such as `client.deployments` and `client.services`.

`Client.kind` accepts other names for them, and `Client.find` finds custom resources. Pods have their own class in
`argosy.sdk.pods`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from argosy.sdk.resource import Resource


class Builtin:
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

    bindings = Builtin()
    componentstatuses = Builtin()
    configmaps = Builtin()
    endpoints = Builtin()
    events = Builtin()
    limitranges = Builtin()
    namespaces = Builtin()
    nodes = Builtin()
    persistentvolumeclaims = Builtin()
    persistentvolumes = Builtin()
    podtemplates = Builtin()
    replicationcontrollers = Builtin()
    resourcequotas = Builtin()
    secrets = Builtin()
    serviceaccounts = Builtin()
    services = Builtin()
    controllerrevisions = Builtin("apps")
    daemonsets = Builtin("apps")
    deployments = Builtin("apps")
    replicasets = Builtin("apps")
    statefulsets = Builtin("apps")
    selfsubjectreviews = Builtin("authentication.k8s.io")
    tokenreviews = Builtin("authentication.k8s.io")
    localsubjectaccessreviews = Builtin("authorization.k8s.io")
    selfsubjectaccessreviews = Builtin("authorization.k8s.io")
    selfsubjectrulesreviews = Builtin("authorization.k8s.io")
    subjectaccessreviews = Builtin("authorization.k8s.io")
    horizontalpodautoscalers = Builtin("autoscaling", "v2")
    cronjobs = Builtin("batch")
    jobs = Builtin("batch")
    certificatesigningrequests = Builtin("certificates.k8s.io")
    customresourcedefinitions = Builtin("apiextensions.k8s.io")
    leases = Builtin("coordination.k8s.io")
    endpointslices = Builtin("discovery.k8s.io")
    flowschemas = Builtin("flowcontrol.apiserver.k8s.io")
    prioritylevelconfigurations = Builtin("flowcontrol.apiserver.k8s.io")
    ingressclasses = Builtin("networking.k8s.io")
    ingresses = Builtin("networking.k8s.io")
    ipaddresses = Builtin("networking.k8s.io")
    networkpolicies = Builtin("networking.k8s.io")
    servicecidrs = Builtin("networking.k8s.io")
    runtimeclasses = Builtin("node.k8s.io")
    poddisruptionbudgets = Builtin("policy")
    clusterrolebindings = Builtin("rbac.authorization.k8s.io")
    clusterroles = Builtin("rbac.authorization.k8s.io")
    rolebindings = Builtin("rbac.authorization.k8s.io")
    roles = Builtin("rbac.authorization.k8s.io")
    priorityclasses = Builtin("scheduling.k8s.io")
    deviceclasses = Builtin("resource.k8s.io")
    resourceclaims = Builtin("resource.k8s.io")
    resourceclaimtemplates = Builtin("resource.k8s.io")
    resourceslices = Builtin("resource.k8s.io")
    csidrivers = Builtin("storage.k8s.io")
    csinodes = Builtin("storage.k8s.io")
    csistoragecapacities = Builtin("storage.k8s.io")
    storageclasses = Builtin("storage.k8s.io")
    volumeattachments = Builtin("storage.k8s.io")
    volumeattributesclasses = Builtin("storage.k8s.io")
    apiservices = Builtin("apiregistration.k8s.io")
    mutatingadmissionpolicies = Builtin("admissionregistration.k8s.io")
    mutatingadmissionpolicybindings = Builtin("admissionregistration.k8s.io")
    mutatingwebhookconfigurations = Builtin("admissionregistration.k8s.io")
    validatingadmissionpolicies = Builtin("admissionregistration.k8s.io")
    validatingadmissionpolicybindings = Builtin("admissionregistration.k8s.io")
    validatingwebhookconfigurations = Builtin("admissionregistration.k8s.io")

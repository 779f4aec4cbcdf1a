"""The Node authorizer, which lets a kubelet read the objects that its pods reference and write its own objects.

It follows plugin/pkg/auth/authorizer/node and the bootstrap policy's NodeRules. References are found through the pod
cache's index by node, so the cost of a decision depends only on the pods of one node.
"""

from collections.abc import Iterator
from typing import Final

from argosy._kube import versions
from argosy._kube.kinds.pod.api_references import get_referenced_names
from argosy._kube.objects import load_balancer, meta, snapshots
from argosy._kube.objects.storage import PV_NODE_FIELD, PV_SHARED_FIELD, SELECTED_NODE_FIELD, is_managed_by_node
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.devices import claims
from argosy.control_plane.apiserver.access.auth import policy_rules
from argosy.control_plane.apiserver.access.auth.attributes import (
    NO_OPINION,
    AuthzAttributes,
    AuthzDecision,
    exact_label_value,
    exact_selector_value,
)
from argosy.control_plane.apiserver.access.auth.node_storage import CsiVolumeReferences
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.resources import ResourceRegistry

NODES_GROUP: Final = "system:nodes"
NODE_USER_PREFIX: Final = "system:node:"
READ_VERBS: Final = ("get", "list", "watch")

NODE_RULES: Final[tuple[JsonObject, ...]] = (
    {
        "verbs": ["create"],
        "apiGroups": ["authentication.k8s.io"],
        "resources": ["tokenreviews", "selfsubjectreviews"],
    },
    {
        "verbs": ["create"],
        "apiGroups": ["authorization.k8s.io"],
        "resources": ["subjectaccessreviews", "localsubjectaccessreviews", "selfsubjectaccessreviews"],
    },
    {"verbs": ["get", "list", "watch"], "apiGroups": [""], "resources": ["services"]},
    {"verbs": ["create"], "apiGroups": [""], "resources": ["nodes"]},
    {"verbs": ["update", "patch"], "apiGroups": [""], "resources": ["nodes/status", "nodes"]},
    {"verbs": ["create", "update", "patch"], "apiGroups": ["", "events.k8s.io"], "resources": ["events"]},
    {"verbs": ["get", "list", "watch"], "apiGroups": [""], "resources": ["pods"]},
    {"verbs": ["create", "delete"], "apiGroups": [""], "resources": ["pods"]},
    {"verbs": ["update", "patch"], "apiGroups": [""], "resources": ["pods/status"]},
    {"verbs": ["create"], "apiGroups": [""], "resources": ["pods/eviction"]},
    {
        "verbs": ["create", "get", "list", "watch"],
        "apiGroups": ["certificates.k8s.io"],
        "resources": ["certificatesigningrequests"],
    },
    {"verbs": ["get", "list", "watch"], "apiGroups": ["storage.k8s.io"], "resources": ["csidrivers"]},
    {"verbs": ["get"], "apiGroups": ["storage.k8s.io"], "resources": ["storageclasses"]},
    {"verbs": ["get", "list", "watch"], "apiGroups": ["node.k8s.io"], "resources": ["runtimeclasses"]},
    {"verbs": ["list", "watch"], "apiGroups": ["chaos.argosy.dev"], "resources": ["podfaults"]},
    {"verbs": ["patch"], "apiGroups": ["chaos.argosy.dev"], "resources": ["podfaults/status"]},
)


def is_node_user(user: User) -> bool:
    """Return whether the user is a kubelet: a member of `system:nodes` whose name starts with `system:node:`."""
    return NODES_GROUP in user.groups and user.name.startswith(NODE_USER_PREFIX)


def node_name(user: User) -> str:
    """Return the name of the node that the user represents, or "" if it is not a node or has no node name."""
    return user.name[len(NODE_USER_PREFIX) :] if is_node_user(user) else ""


class NodeAuthorizer:
    """The Node authorization mode, which lets a kubelet read the objects that its pods use and write its own
    objects.
    """

    def __init__(self, resources: ResourceRegistry) -> None:
        self._pods = resources.require("", "pods").cache
        self._volumes = resources.require("", "persistentvolumes").cache
        self._attachments = resources.require("storage.k8s.io", "volumeattachments").cache
        self._storage = CsiVolumeReferences(resources)
        self._resources = resources

    def authorize(self, action: AuthzAttributes) -> AuthzDecision:
        """Allow a kubelet's request if its node needs that access. Give no opinion on requests from other users."""
        node = node_name(action.user)
        if not node or action.path:
            return NO_OPINION
        if action.group == "" and action.resource in ("secrets", "configmaps"):
            return self._authorize_referenced_read(node, action)
        if (action.group, action.resource) == ("", "persistentvolumeclaims") and not action.subresource:
            if (
                action.verb in ("list", "watch")
                and exact_selector_value(action.field_selector, SELECTED_NODE_FIELD) == node
            ):
                return AuthzDecision(True)
            return self._authorize_referenced_read(node, action)
        if (action.group, action.resource) == ("", "persistentvolumes") and not action.subresource:
            return self._volume(node, action)
        if (action.group, action.full_resource) == ("", "persistentvolumeclaims/status"):
            return self._authorize_pvc_status(node, action)
        if (action.group, action.resource) == ("storage.k8s.io", "volumeattachments"):
            return self._attachment(node, action)
        if (action.group, action.resource) == ("storage.k8s.io", "csinodes"):
            return _csi_node(node, action)
        if (action.group, action.resource) == (snapshots.GROUP, snapshots.CONTENTS_PLURAL):
            return self._snapshot_content(node, action)
        if (action.group, action.full_resource) == ("", "serviceaccounts/token"):
            return self._token(node, action)
        if (action.group, action.resource) == ("", "serviceaccounts"):
            return self._authorize_referenced_read(node, action)
        if (action.group, action.full_resource) == ("", "pods") and action.verb in READ_VERBS:
            return self._authorize_pod_read(node, action)
        if (action.group, action.full_resource) == ("", "nodes") and action.verb in READ_VERBS:
            return self._authorize_node_read(node, action)
        if action.group == "resource.k8s.io" and action.resource in ("resourceclaims", "resourceslices"):
            return (
                self._authorize_resource_claim(node, action)
                if action.resource == "resourceclaims"
                else self._slice(node, action)
            )
        if (action.group, action.resource) == ("coordination.k8s.io", "leases"):
            return self._lease(node, action)
        if (action.group, action.full_resource) == ("certificates.k8s.io", "clustertrustbundles"):
            return AuthzDecision(action.verb in READ_VERBS and versions.is_enabled("ClusterTrustBundle"))
        if (action.group, action.resource) == ("certificates.k8s.io", "podcertificaterequests"):
            return self._pod_certificate_request(node, action)
        return AuthzDecision(policy_rules.any_rule_allows(NODE_RULES, action))

    def _non_mirror_pods(self, node: str, namespace: str) -> Iterator[JsonObject]:
        """Yield the pods in `namespace` that are bound to `node`, except for mirror pods.

        A node may read the objects that these pods reference. Mirror pods are left out because the node creates them
        itself, and could thus grant itself access.
        """
        for entry in self._pods.select(namespace, "spec.nodeName", node):
            if not meta.is_mirror(entry.obj):
                yield entry.obj

    def _authorize_referenced_read(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        if action.verb not in READ_VERBS or not action.name or not action.namespace:
            return AuthzDecision(False, "can only read namespaced object of this type by name")
        for pod in self._non_mirror_pods(node, action.namespace):
            if action.name in get_referenced_names(pod, action.resource):
                return AuthzDecision(True)
        if action.resource == "secrets":
            key = f"{action.namespace}/{action.name}"
            if any(key in self._storage.secret_keys(pod) for pod in self._non_mirror_pods(node, "")):
                return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _authorize_pod_read(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Allow a node to read only its own pods, because other pods' specs may contain plaintext secrets."""
        if action.verb != "get" and exact_selector_value(action.field_selector, "spec.nodeName") == node:
            return AuthzDecision(True)
        if not action.name:
            return AuthzDecision(False, "can only list/watch pods with spec.nodeName field selector")
        for entry in self._pods.select(action.namespace, "spec.nodeName", node):
            if meta.name(entry.obj) == action.name:
                return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _authorize_node_read(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Allow a node to read its own Node object, even before that exists."""
        if action.name == node:
            return AuthzDecision(True)
        what = f"'{action.name}'" if action.name else "all nodes"
        return AuthzDecision(False, f"node '{node}' cannot read {what}, only its own Node object")

    def _volume(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Authorize a node's request for PersistentVolumes.

        A node may read the volumes of its pods, and manage those on its local disk and those that all nodes share.
        Admission restricts which volumes it can create and change.
        """
        if action.verb in ("list", "watch") and (
            exact_selector_value(action.field_selector, PV_NODE_FIELD) == node
            or exact_selector_value(action.field_selector, PV_SHARED_FIELD) == "true"
        ):
            return AuthzDecision(True)
        if action.verb == "create" and not action.name:
            return AuthzDecision(True)
        found = self._volumes.get(action.name) if action.name else None
        if found is not None and is_managed_by_node(found.obj, node) and action.verb in ("get", "update", "delete"):
            return AuthzDecision(True)
        if action.verb != "get" or not action.name:
            return AuthzDecision(False, "can only get individual resources of this type")
        reference = meta.spec(found.obj).get("claimRef") if found is not None else None
        if isinstance(reference, dict):
            claim, space = str(reference.get("name", "")), str(reference.get("namespace", ""))
            for pod in self._non_mirror_pods(node, space):
                if claim in get_referenced_names(pod, "persistentvolumeclaims"):
                    return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _authorize_pvc_status(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Allow a node to report file system expansion in its pods' PVCs. Admission restricts the fields."""
        if action.verb not in ("update", "patch"):
            return AuthzDecision(False, "can only get/update/patch this type")
        for pod in self._non_mirror_pods(node, action.namespace):
            if action.name in get_referenced_names(pod, action.resource):
                return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _attachment(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        if action.verb != "get" or action.subresource:
            return AuthzDecision(False, "can only get individual resources of this type")
        found = self._attachments.get(action.name)
        if found is not None and meta.spec(found.obj).get("nodeName") == node:
            return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _snapshot_content(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Authorize a node's request for VolumeSnapshotContents.

        A node may list and watch those that are labelled as managed by it. It may also patch the status of those
        whose snapshot is on its local disk.
        """
        selected = exact_label_value(action.label_selector, snapshots.MANAGED_BY_LABEL)
        if action.verb in ("list", "watch") and selected == node:
            return AuthzDecision(True)
        served = self._resources.storage_resource(snapshots.GROUP, snapshots.CONTENTS_PLURAL)
        found = served.cache.get(action.name) if served is not None and action.name else None
        is_own = found is not None and snapshots.local_path_node(found.obj) == node
        if is_own and (action.verb, action.subresource) == ("patch", "status"):
            return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _authorize_resource_claim(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        if action.verb != "get" or action.subresource or not action.name or not action.namespace:
            return AuthzDecision(False, "can only get individual resources of this type")
        if any(action.name in claims.claim_names(pod) for pod in self._non_mirror_pods(node, action.namespace)):
            return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _slice(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Authorize a node's request for ResourceSlices, allowing access only to those whose `spec.nodeName` is that
        node.

        Any create is allowed here, and admission then checks the new ResourceSlice.
        """
        if action.verb in ("list", "watch", "deletecollection"):
            if exact_selector_value(action.field_selector, "spec.nodeName") == node:
                return AuthzDecision(True)
            return AuthzDecision(
                False, "can only list/watch/deletecollection resourceslices with nodeName field selector"
            )
        found = self._resources.require(action.group, action.resource).cache.get(action.name) if action.name else None
        is_own = found is not None and meta.spec(found.obj).get("nodeName") == node
        if action.verb == "create" or (is_own and action.verb in ("get", "update", "patch", "delete")):
            return AuthzDecision(not action.subresource)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _pod_certificate_request(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        """Allow a node to read its own PodCertificateRequests, and to create any, which admission then checks."""
        if not versions.is_enabled("PodCertificateRequest"):
            return NO_OPINION
        if action.subresource:
            return AuthzDecision(False, "nodes may not access the status subresource of PodCertificateRequests")
        if action.verb in ("list", "watch"):
            if exact_selector_value(action.field_selector, "spec.nodeName") == node:
                return AuthzDecision(True)
            return AuthzDecision(False, "can only list/watch podcertificaterequests with nodeName field selector")
        if action.verb != "get":
            return AuthzDecision(action.verb == "create")
        served = self._resources.require(action.group, action.resource)
        found = served.cache.get(served.cache_key(action.namespace, action.name))
        if found is not None and meta.spec(found.obj).get("nodeName") == node:
            return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _token(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        if action.verb != "create":
            return AuthzDecision(False, "can only create tokens for individual service accounts")
        for pod in self._non_mirror_pods(node, action.namespace):
            if meta.spec(pod).get("serviceAccountName") == action.name:
                return AuthzDecision(True)
        return AuthzDecision(False, f"no relationship found between node '{node}' and this object")

    def _lease(self, node: str, action: AuthzAttributes) -> AuthzDecision:
        if action.namespace != "kube-node-lease":
            return AuthzDecision(False, "can only access leases in the namespace kube-node-lease")
        if action.verb not in ("get", "create", "update", "patch", "delete"):
            return AuthzDecision(False, "can only get, create, update, patch, or delete a node lease")
        if action.name and action.name not in (node, load_balancer.lease_name(node)):
            return AuthzDecision(False, "can only access node lease with the same name as the requesting node")
        return AuthzDecision(True)


def _csi_node(node: str, action: AuthzAttributes) -> AuthzDecision:
    """Allow a node to manage its own CSINode. On create the name is in the body, so admission checks it."""
    if action.verb not in ("get", "create", "update", "patch", "delete") or action.subresource:
        return AuthzDecision(False, "can only get, create, update, patch, or delete a CSINode")
    if action.verb != "create" and action.name != node:
        return AuthzDecision(False, "can only access CSINode with the same name as the requesting node")
    return AuthzDecision(True)

"""Create the admission plugins in the order in which they run (upstream: pkg/kubeapiserver/options/plugins.go)."""

from __future__ import annotations

from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.access.auth.rbac import Rbac
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.pipeline.admission.chain import Plugin
from argosy.control_plane.apiserver.pipeline.admission.enabled_plugins import switched
from argosy.control_plane.apiserver.pipeline.admission.expressions import Expressions
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics
from argosy.control_plane.apiserver.pipeline.admission.plugins.certificate_requests import CertificateRequests
from argosy.control_plane.apiserver.pipeline.admission.plugins.custom_resource_definitions import (
    CustomResourceDefinitions,
)
from argosy.control_plane.apiserver.pipeline.admission.plugins.default_ingress_class import DefaultIngressClass
from argosy.control_plane.apiserver.pipeline.admission.plugins.default_tolerations import DefaultTolerations
from argosy.control_plane.apiserver.pipeline.admission.plugins.devices import Devices
from argosy.control_plane.apiserver.pipeline.admission.plugins.ip_addresses import ServiceAddresses
from argosy.control_plane.apiserver.pipeline.admission.plugins.limit_ranger import LimitRanger
from argosy.control_plane.apiserver.pipeline.admission.plugins.namespace_lifecycle import NamespaceLifecycle
from argosy.control_plane.apiserver.pipeline.admission.plugins.node_restriction import NodeRestriction, NodeTaint
from argosy.control_plane.apiserver.pipeline.admission.plugins.owner_references import OwnerReferences
from argosy.control_plane.apiserver.pipeline.admission.plugins.pod_resize import PodResizeValidator
from argosy.control_plane.apiserver.pipeline.admission.plugins.pod_topology_labels import PodTopologyLabels
from argosy.control_plane.apiserver.pipeline.admission.plugins.priority import PriorityAdmission
from argosy.control_plane.apiserver.pipeline.admission.plugins.rbac_escalation import EscalationCheck
from argosy.control_plane.apiserver.pipeline.admission.plugins.resource_quota import ResourceQuotaAdmission
from argosy.control_plane.apiserver.pipeline.admission.plugins.runtime_class import RuntimeClassAdmission
from argosy.control_plane.apiserver.pipeline.admission.plugins.service_account import ServiceAccountAdmission
from argosy.control_plane.apiserver.pipeline.admission.plugins.volume_claims import (
    ClaimResize,
    DefaultStorageClass,
    StorageProtection,
)
from argosy.control_plane.apiserver.pipeline.admission.pod_security.plugin import PodSecurity
from argosy.control_plane.apiserver.pipeline.admission.policies.mutating import MutatingPolicies
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_validation import PolicyValidation
from argosy.control_plane.apiserver.pipeline.admission.policies.validating import ValidatingPolicies
from argosy.control_plane.apiserver.pipeline.admission.webhooks.plugins import (
    MutatingWebhooks,
    ValidatingWebhooks,
)
from argosy.control_plane.apiserver.pipeline.admission.webhooks.webhook_conditions import WebhookConfigurations
from argosy.control_plane.apiserver.pipeline.webhook_client import WebhookClient
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.host import Host


def plugins(
    config: Config,
    host: Host,
    *,
    store: Store,
    resources: Resources,
    rbac: Rbac,
    authorization: Authorization,
    schemas: Schemas,
    webhooks: WebhookClient,
    metrics: AdmissionMetrics,
) -> list[Plugin]:
    expressions = Expressions(authorization.decide)
    asking = (resources, store, webhooks, expressions, schemas, host.rng, metrics)
    judging = (resources, store, expressions, schemas)
    found = [
        NamespaceLifecycle(resources, store),
        LimitRanger(resources),
        ServiceAccountAdmission(resources, store, host.rng),
        NodeRestriction(resources),
        NodeTaint(),
        PodSecurity(resources),
        PriorityAdmission(resources),
        RuntimeClassAdmission(resources),
        PodTopologyLabels(resources),
        DefaultTolerations(
            config.default_not_ready_toleration_seconds, config.default_unreachable_toleration_seconds
        ),
        DefaultStorageClass(resources),
        StorageProtection(),
        ClaimResize(resources),
        DefaultIngressClass(resources),
        PodResizeValidator(resources),
        CertificateRequests(authorization),
        EscalationCheck(rbac, authorization),
        CustomResourceDefinitions(schemas),
        WebhookConfigurations(expressions),
        PolicyValidation(resources, authorization, expressions, config.is_audited),
        MutatingPolicies(*judging),
        ServiceAddresses(resources, store),
        Devices(resources, store, authorization, host.clock),
        MutatingWebhooks(*asking),
        ValidatingPolicies(*judging, metrics),
        ValidatingWebhooks(*asking),
        # Quota comes last, so that a request that another plugin rejects is never charged.
        ResourceQuotaAdmission(resources, store, host.clock),
    ]
    on_request = [OwnerReferences(resources, authorization)]
    return switched(found, on_request, config.enable_admission_plugins, config.disable_admission_plugins)

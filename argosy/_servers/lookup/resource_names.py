"""The built-in resources that controllers watch and write, by name.

`argosy._kube.kinds` has the same information but is slow to import. A test checks that the two agree.
"""

from __future__ import annotations

from typing import Final

from argosy._sdk.controllers.controller import ResourceName

CERTIFICATE_SIGNING_REQUESTS: Final = ResourceName("certificates.k8s.io", "v1", "certificatesigningrequests")
CLUSTER_ROLES: Final = ResourceName("rbac.authorization.k8s.io", "v1", "clusterroles")
CLUSTER_TRUST_BUNDLES: Final = ResourceName("certificates.k8s.io", "v1", "clustertrustbundles")
CONFIG_MAPS: Final = ResourceName("", "v1", "configmaps")
CONTROLLER_REVISIONS: Final = ResourceName("apps", "v1", "controllerrevisions")
CRON_JOBS: Final = ResourceName("batch", "v1", "cronjobs")
CSI_DRIVERS: Final = ResourceName("storage.k8s.io", "v1", "csidrivers")
CSI_NODES: Final = ResourceName("storage.k8s.io", "v1", "csinodes")
CSI_STORAGE_CAPACITIES: Final = ResourceName("storage.k8s.io", "v1", "csistoragecapacities")
DAEMON_SETS: Final = ResourceName("apps", "v1", "daemonsets")
DEPLOYMENTS: Final = ResourceName("apps", "v1", "deployments")
DEVICE_CLASSES: Final = ResourceName("resource.k8s.io", "v1", "deviceclasses")
DEVICE_TAINT_RULES: Final = ResourceName("resource.k8s.io", "v1", "devicetaintrules")
POD_DISRUPTION_BUDGETS: Final = ResourceName("policy", "v1", "poddisruptionbudgets")
ENDPOINTS: Final = ResourceName("", "v1", "endpoints")
ENDPOINT_SLICES: Final = ResourceName("discovery.k8s.io", "v1", "endpointslices")
HORIZONTAL_POD_AUTOSCALERS: Final = ResourceName("autoscaling", "v2", "horizontalpodautoscalers")
IP_ADDRESSES: Final = ResourceName("networking.k8s.io", "v1", "ipaddresses")
JOBS: Final = ResourceName("batch", "v1", "jobs")
LEASES: Final = ResourceName("coordination.k8s.io", "v1", "leases")
LIMIT_RANGES: Final = ResourceName("", "v1", "limitranges")
NAMESPACES: Final = ResourceName("", "v1", "namespaces")
NODES: Final = ResourceName("", "v1", "nodes")
PERSISTENT_VOLUME_CLAIMS: Final = ResourceName("", "v1", "persistentvolumeclaims")
PODS: Final = ResourceName("", "v1", "pods")
POD_CERTIFICATE_REQUESTS: Final = ResourceName("certificates.k8s.io", "v1", "podcertificaterequests")
REPLICATION_CONTROLLERS: Final = ResourceName("", "v1", "replicationcontrollers")
REPLICA_SETS: Final = ResourceName("apps", "v1", "replicasets")
RESOURCE_CLAIMS: Final = ResourceName("resource.k8s.io", "v1", "resourceclaims")
RESOURCE_CLAIM_TEMPLATES: Final = ResourceName("resource.k8s.io", "v1", "resourceclaimtemplates")
RESOURCE_QUOTAS: Final = ResourceName("", "v1", "resourcequotas")
RESOURCE_SLICES: Final = ResourceName("resource.k8s.io", "v1", "resourceslices")
SECRETS: Final = ResourceName("", "v1", "secrets")
SERVICES: Final = ResourceName("", "v1", "services")
SERVICE_ACCOUNTS: Final = ResourceName("", "v1", "serviceaccounts")
SERVICE_CIDRS: Final = ResourceName("networking.k8s.io", "v1", "servicecidrs")
STATEFUL_SETS: Final = ResourceName("apps", "v1", "statefulsets")
STORAGE_CLASSES: Final = ResourceName("storage.k8s.io", "v1", "storageclasses")
STORAGE_VERSION_MIGRATIONS: Final = ResourceName("storagemigration.k8s.io", "v1", "storageversionmigrations")
PERSISTENT_VOLUMES: Final = ResourceName("", "v1", "persistentvolumes")
VOLUME_ATTACHMENTS: Final = ResourceName("storage.k8s.io", "v1", "volumeattachments")
VOLUME_ATTRIBUTES_CLASSES: Final = ResourceName("storage.k8s.io", "v1", "volumeattributesclasses")

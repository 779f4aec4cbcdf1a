"""The Python SDK: an asyncio client, informers and a framework for controllers and operators.

    from argosy import Client

    async with Client.connect() as client:
        pod = await client.pods.get("web-0", namespace="default")

Objects are plain dictionaries, as in a manifest. Each name is imported on first use, so `import argosy` is cheap.

PYTEST_DONT_REWRITE: a program may import this module before pytest can rewrite assertions, and it has none.
"""

from argosy._base import lazy_names as _lazy_names

TYPE_CHECKING = False  # The typing module is slow to import.
if TYPE_CHECKING:
    from argosy._base.host import Clock, Host, real_host
    from argosy._kube.objects import meta
    from argosy._kube.objects.errors import ApiError
    from argosy._kube.objects.types import JsonObject
    from argosy._sdk.blocking.loop_thread import SyncStream
    from argosy._sdk.blocking.sync_handles import (
        SyncCronJobs,
        SyncJobs,
        SyncNodes,
        SyncPods,
        SyncProcess,
        SyncResource,
    )
    from argosy._sdk.client import Client
    from argosy._sdk.conflicts import retry_conflicts
    from argosy._sdk.controllers.controller import Context, Controller, ResourceName, run_controllers
    from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
    from argosy._sdk.controllers.events import EventRecorder
    from argosy._sdk.controllers.informer import Handler, Informer, InformerFactory
    from argosy._sdk.controllers.work_queue import WorkQueue
    from argosy._sdk.custom_resources.condition import Condition
    from argosy._sdk.custom_resources.markers import Column, Field, Rule, Scale
    from argosy._sdk.custom_resources.model import Model
    from argosy._sdk.custom_resources.objects import CustomObjects, SyncCustomObjects
    from argosy._sdk.custom_resources.resource import CustomResource, crds
    from argosy._sdk.discovery import ApiResource, Discovery, discover
    from argosy._sdk.handles.cron_jobs import CronJobs
    from argosy._sdk.handles.jobs import Jobs
    from argosy._sdk.handles.nodes import Nodes
    from argosy._sdk.jobs.results import Disruption, JobFailed, JobResult, JobWait
    from argosy._sdk.operators.operator import Operator
    from argosy._sdk.operators.options import OperatorOptions
    from argosy._sdk.operators.reconciler import PermanentError, Permission, Reconciler, SyncReconciler
    from argosy._sdk.operators.runtime import LeadershipLost
    from argosy._sdk.operators.watches import Watch, generation_changed
    from argosy._sdk.operators.webhooks.admission import AdmissionRequest, Denied
    from argosy._sdk.pod_logs.lines import LogLine
    from argosy._sdk.pods import ExecFailed, ExecResult, Pods
    from argosy._sdk.port_forward import PortForward
    from argosy._sdk.process import Process
    from argosy._sdk.quantities import parse_quantity
    from argosy._sdk.raw_response import RawResponse
    from argosy._sdk.resource import PatchType, Resource
    from argosy._sdk.results import Event, EventType, ObjectList
    from argosy._sdk.server_warnings import ApiWarning
    from argosy._sdk.sync_client import SyncClient

__all__ = [
    "AdmissionRequest",
    "ApiError",
    "ApiResource",
    "ApiWarning",
    "Client",
    "Clock",
    "Column",
    "Condition",
    "Context",
    "Controller",
    "CronJobs",
    "CustomObjects",
    "CustomResource",
    "Denied",
    "Discovery",
    "Disruption",
    "Event",
    "EventRecorder",
    "EventType",
    "ExecFailed",
    "ExecResult",
    "Field",
    "Handler",
    "Host",
    "Informer",
    "InformerFactory",
    "JobFailed",
    "JobResult",
    "JobWait",
    "Jobs",
    "JsonObject",
    "LeaderElector",
    "LeadershipLost",
    "LeaseConfig",
    "LogLine",
    "Model",
    "Nodes",
    "ObjectList",
    "Operator",
    "OperatorOptions",
    "PatchType",
    "PermanentError",
    "Permission",
    "Pods",
    "PortForward",
    "Process",
    "RawResponse",
    "Reconciler",
    "Resource",
    "ResourceName",
    "Rule",
    "Scale",
    "SyncClient",
    "SyncCronJobs",
    "SyncCustomObjects",
    "SyncJobs",
    "SyncNodes",
    "SyncPods",
    "SyncProcess",
    "SyncReconciler",
    "SyncResource",
    "SyncStream",
    "Watch",
    "WorkQueue",
    "crds",
    "discover",
    "generation_changed",
    "meta",
    "parse_quantity",
    "real_host",
    "retry_conflicts",
    "run_controllers",
]

_lazy_names.install_lazy_attributes(
    globals(),
    {
        "argosy._base.host": ["Clock", "Host", "real_host"],
        "argosy._kube.objects": ["meta"],
        "argosy._kube.objects.errors": ["ApiError"],
        "argosy._kube.objects.types": ["JsonObject"],
        "argosy._sdk.blocking.loop_thread": ["SyncStream"],
        "argosy._sdk.blocking.sync_handles": [
            "SyncCronJobs",
            "SyncJobs",
            "SyncNodes",
            "SyncPods",
            "SyncProcess",
            "SyncResource",
        ],
        "argosy._sdk.client": ["Client"],
        "argosy._sdk.conflicts": ["retry_conflicts"],
        "argosy._sdk.controllers.controller": ["Context", "Controller", "ResourceName", "run_controllers"],
        "argosy._sdk.controllers.election": ["LeaderElector", "LeaseConfig"],
        "argosy._sdk.controllers.events": ["EventRecorder"],
        "argosy._sdk.controllers.informer": ["Handler", "Informer", "InformerFactory"],
        "argosy._sdk.controllers.work_queue": ["WorkQueue"],
        "argosy._sdk.custom_resources.condition": ["Condition"],
        "argosy._sdk.custom_resources.markers": ["Column", "Field", "Rule", "Scale"],
        "argosy._sdk.custom_resources.model": ["Model"],
        "argosy._sdk.custom_resources.objects": ["CustomObjects", "SyncCustomObjects"],
        "argosy._sdk.custom_resources.resource": ["CustomResource", "crds"],
        "argosy._sdk.discovery": ["ApiResource", "Discovery", "discover"],
        "argosy._sdk.handles.cron_jobs": ["CronJobs"],
        "argosy._sdk.handles.jobs": ["Jobs"],
        "argosy._sdk.handles.nodes": ["Nodes"],
        "argosy._sdk.jobs.results": ["Disruption", "JobFailed", "JobResult", "JobWait"],
        "argosy._sdk.operators.operator": ["Operator"],
        "argosy._sdk.operators.options": ["OperatorOptions"],
        "argosy._sdk.operators.reconciler": ["PermanentError", "Permission", "Reconciler", "SyncReconciler"],
        "argosy._sdk.operators.runtime": ["LeadershipLost"],
        "argosy._sdk.operators.watches": ["Watch", "generation_changed"],
        "argosy._sdk.operators.webhooks.admission": ["AdmissionRequest", "Denied"],
        "argosy._sdk.pod_logs.lines": ["LogLine"],
        "argosy._sdk.pods": ["ExecFailed", "ExecResult", "Pods"],
        "argosy._sdk.port_forward": ["PortForward"],
        "argosy._sdk.process": ["Process"],
        "argosy._sdk.quantities": ["parse_quantity"],
        "argosy._sdk.raw_response": ["RawResponse"],
        "argosy._sdk.resource": ["PatchType", "Resource"],
        "argosy._sdk.results": ["Event", "EventType", "ObjectList"],
        "argosy._sdk.server_warnings": ["ApiWarning"],
        "argosy._sdk.sync_client": ["SyncClient"],
    },
)

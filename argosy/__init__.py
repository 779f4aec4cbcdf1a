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
    from argosy._sdk.blocking.sync_handles import SyncPods, SyncProcess, SyncResource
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
    from argosy._sdk.operators.operator import Operator
    from argosy._sdk.operators.options import OperatorOptions
    from argosy._sdk.operators.reconciler import PermanentError, Permission, Reconciler, SyncReconciler
    from argosy._sdk.operators.runtime import LeadershipLost
    from argosy._sdk.operators.watches import Watch, generation_changed
    from argosy._sdk.operators.webhooks.admission import AdmissionRequest, Denied
    from argosy._sdk.pods import ExecResult, Pods
    from argosy._sdk.port_forward import PortForward
    from argosy._sdk.process import Process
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
    "CustomObjects",
    "CustomResource",
    "Denied",
    "Discovery",
    "Event",
    "EventRecorder",
    "EventType",
    "ExecResult",
    "Field",
    "Handler",
    "Host",
    "Informer",
    "InformerFactory",
    "JsonObject",
    "LeaderElector",
    "LeadershipLost",
    "LeaseConfig",
    "Model",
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
    "SyncCustomObjects",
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
    "real_host",
    "retry_conflicts",
    "run_controllers",
]

_lazy_names.install_lazy_attributes(
    __name__,
    {
        "Client": "argosy._sdk.client",
        "Context": "argosy._sdk.controllers.controller",
        "Controller": "argosy._sdk.controllers.controller",
        "ResourceName": "argosy._sdk.controllers.controller",
        "run_controllers": "argosy._sdk.controllers.controller",
        "Column": "argosy._sdk.custom_resources.markers",
        "Condition": "argosy._sdk.custom_resources.condition",
        "CustomObjects": "argosy._sdk.custom_resources.objects",
        "SyncCustomObjects": "argosy._sdk.custom_resources.objects",
        "CustomResource": "argosy._sdk.custom_resources.resource",
        "Field": "argosy._sdk.custom_resources.markers",
        "Model": "argosy._sdk.custom_resources.model",
        "Rule": "argosy._sdk.custom_resources.markers",
        "Scale": "argosy._sdk.custom_resources.markers",
        "crds": "argosy._sdk.custom_resources.resource",
        "ApiResource": "argosy._sdk.discovery",
        "Discovery": "argosy._sdk.discovery",
        "discover": "argosy._sdk.discovery",
        "LeaderElector": "argosy._sdk.controllers.election",
        "LeaseConfig": "argosy._sdk.controllers.election",
        "EventRecorder": "argosy._sdk.controllers.events",
        "Clock": "argosy._base.host",
        "Host": "argosy._base.host",
        "real_host": "argosy._base.host",
        "Handler": "argosy._sdk.controllers.informer",
        "Informer": "argosy._sdk.controllers.informer",
        "InformerFactory": "argosy._sdk.controllers.informer",
        "meta": "argosy._kube.objects",
        "ApiError": "argosy._kube.objects.errors",
        "JsonObject": "argosy._kube.objects.types",
        "AdmissionRequest": "argosy._sdk.operators.webhooks.admission",
        "Denied": "argosy._sdk.operators.webhooks.admission",
        "LeadershipLost": "argosy._sdk.operators.runtime",
        "Operator": "argosy._sdk.operators.operator",
        "OperatorOptions": "argosy._sdk.operators.options",
        "PermanentError": "argosy._sdk.operators.reconciler",
        "Permission": "argosy._sdk.operators.reconciler",
        "Reconciler": "argosy._sdk.operators.reconciler",
        "SyncReconciler": "argosy._sdk.operators.reconciler",
        "Watch": "argosy._sdk.operators.watches",
        "generation_changed": "argosy._sdk.operators.watches",
        "retry_conflicts": "argosy._sdk.conflicts",
        "ExecResult": "argosy._sdk.pods",
        "Pods": "argosy._sdk.pods",
        "Process": "argosy._sdk.process",
        "Event": "argosy._sdk.results",
        "EventType": "argosy._sdk.results",
        "ObjectList": "argosy._sdk.results",
        "PatchType": "argosy._sdk.resource",
        "Resource": "argosy._sdk.resource",
        "ApiWarning": "argosy._sdk.server_warnings",
        "RawResponse": "argosy._sdk.raw_response",
        "PortForward": "argosy._sdk.port_forward",
        "SyncClient": "argosy._sdk.sync_client",
        "SyncResource": "argosy._sdk.blocking.sync_handles",
        "SyncPods": "argosy._sdk.blocking.sync_handles",
        "SyncProcess": "argosy._sdk.blocking.sync_handles",
        "SyncStream": "argosy._sdk.blocking.loop_thread",
        "WorkQueue": "argosy._sdk.controllers.work_queue",
    },
)

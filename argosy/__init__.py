"""The Python SDK: an asyncio client, informers and a framework for controllers and operators.

    from argosy import Client

    async with Client.connect() as client:
        pod = await client.pods.get("web-0", namespace="default")

Objects are plain dictionaries, as in a manifest. Each name is imported on first use, so `import argosy` is cheap.

PYTEST_DONT_REWRITE: a program may import this module before pytest can rewrite assertions, and it has none.
"""

from argosy.base import lazy_names as _lazy_names

TYPE_CHECKING = False  # The typing module is slow to import.
if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.controller import Context, Controller, ResourceName, run_controllers
    from argosy.custom_resources.condition import Condition
    from argosy.custom_resources.markers import Column, Field, Rule, Scale
    from argosy.custom_resources.model import Model
    from argosy.custom_resources.objects import CustomObjects, SyncCustomObjects
    from argosy.custom_resources.resource import CustomResource, crds
    from argosy.discovery import ApiResource, Discovery, discover
    from argosy.election import LeaderElector, LeaseConfig
    from argosy.events import EventRecorder
    from argosy.host import Clock, Host, real_host
    from argosy.informer import Handler, Informer, InformerFactory
    from argosy.objects import meta
    from argosy.objects.errors import ApiError
    from argosy.objects.types import JsonObject
    from argosy.operators.operator import Operator
    from argosy.operators.options import OperatorOptions
    from argosy.operators.reconciler import PermanentError, Permission, Reconciler, SyncReconciler
    from argosy.operators.runtime import LeadershipLost
    from argosy.operators.watches import Watch, generation_changed
    from argosy.operators.webhooks.admission import AdmissionRequest, Denied
    from argosy.sdk.conflicts import retry_conflicts
    from argosy.sdk.loop_thread import SyncStream
    from argosy.sdk.pods import ExecResult, Pods
    from argosy.sdk.port_forward import PortForward
    from argosy.sdk.process import Process
    from argosy.sdk.raw_response import RawResponse
    from argosy.sdk.resource import PatchType, Resource
    from argosy.sdk.results import Event, EventType, ObjectList
    from argosy.sdk.server_warnings import ApiWarning
    from argosy.sdk.sync_handles import SyncPods, SyncProcess, SyncResource
    from argosy.sync_client import SyncClient
    from argosy.work_queue import WorkQueue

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
        "Client": "argosy.client",
        "Context": "argosy.controller",
        "Controller": "argosy.controller",
        "ResourceName": "argosy.controller",
        "run_controllers": "argosy.controller",
        "Column": "argosy.custom_resources.markers",
        "Condition": "argosy.custom_resources.condition",
        "CustomObjects": "argosy.custom_resources.objects",
        "SyncCustomObjects": "argosy.custom_resources.objects",
        "CustomResource": "argosy.custom_resources.resource",
        "Field": "argosy.custom_resources.markers",
        "Model": "argosy.custom_resources.model",
        "Rule": "argosy.custom_resources.markers",
        "Scale": "argosy.custom_resources.markers",
        "crds": "argosy.custom_resources.resource",
        "ApiResource": "argosy.discovery",
        "Discovery": "argosy.discovery",
        "discover": "argosy.discovery",
        "LeaderElector": "argosy.election",
        "LeaseConfig": "argosy.election",
        "EventRecorder": "argosy.events",
        "Clock": "argosy.host",
        "Host": "argosy.host",
        "real_host": "argosy.host",
        "Handler": "argosy.informer",
        "Informer": "argosy.informer",
        "InformerFactory": "argosy.informer",
        "meta": "argosy.objects",
        "ApiError": "argosy.objects.errors",
        "JsonObject": "argosy.objects.types",
        "AdmissionRequest": "argosy.operators.webhooks.admission",
        "Denied": "argosy.operators.webhooks.admission",
        "LeadershipLost": "argosy.operators.runtime",
        "Operator": "argosy.operators.operator",
        "OperatorOptions": "argosy.operators.options",
        "PermanentError": "argosy.operators.reconciler",
        "Permission": "argosy.operators.reconciler",
        "Reconciler": "argosy.operators.reconciler",
        "SyncReconciler": "argosy.operators.reconciler",
        "Watch": "argosy.operators.watches",
        "generation_changed": "argosy.operators.watches",
        "retry_conflicts": "argosy.sdk.conflicts",
        "ExecResult": "argosy.sdk.pods",
        "Pods": "argosy.sdk.pods",
        "Process": "argosy.sdk.process",
        "Event": "argosy.sdk.results",
        "EventType": "argosy.sdk.results",
        "ObjectList": "argosy.sdk.results",
        "PatchType": "argosy.sdk.resource",
        "Resource": "argosy.sdk.resource",
        "ApiWarning": "argosy.sdk.server_warnings",
        "RawResponse": "argosy.sdk.raw_response",
        "PortForward": "argosy.sdk.port_forward",
        "SyncClient": "argosy.sync_client",
        "SyncResource": "argosy.sdk.sync_handles",
        "SyncPods": "argosy.sdk.sync_handles",
        "SyncProcess": "argosy.sdk.sync_handles",
        "SyncStream": "argosy.sdk.loop_thread",
        "WorkQueue": "argosy.work_queue",
    },
)

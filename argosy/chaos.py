"""Fault injection for clusters on this machine. Most faults need the user who started the cluster.

    from argosy.chaos import Chaos

    with Chaos("argosy").partition("node-1", from_=["apiserver-1"]):
        ...

In tests, use `cluster.chaos`, which also heals any fault that a test leaves behind.
"""

from argosy.base import lazy_names as _lazy_names

TYPE_CHECKING = False  # The typing module is slow to import.
if TYPE_CHECKING:
    from argosy.deploy.chaos.api import Chaos, Injected
    from argosy.deploy.chaos.fault import Fault, FaultError, FaultNeverFired, NoHitsWarning, ProbeSourceWarning
    from argosy.deploy.chaos.injected_api_fault import InjectedApiFault
    from argosy.deploy.chaos.pods.api import PodChaos
    from argosy.deploy.chaos.pods.injected import InjectedPodFault
    from argosy.deploy.chaos.pods.probe import ProbeReport, TrafficProbe
    from argosy.deploy.chaos.schedule import Step
    from argosy.deploy.chaos.verdict.result import ChaosTestFailed, ChaosTestResult
    from argosy.deploy.chaos.verdict.workloads.base import Rejected, Server

__all__ = [
    "Chaos",
    "ChaosTestFailed",
    "ChaosTestResult",
    "Fault",
    "FaultError",
    "FaultNeverFired",
    "Injected",
    "InjectedApiFault",
    "InjectedPodFault",
    "NoHitsWarning",
    "PodChaos",
    "ProbeReport",
    "ProbeSourceWarning",
    "Rejected",
    "Server",
    "Step",
    "TrafficProbe",
]

_lazy_names.install_lazy_attributes(
    __name__,
    {
        "Chaos": "argosy.deploy.chaos.api",
        "Injected": "argosy.deploy.chaos.api",
        "Fault": "argosy.deploy.chaos.fault",
        "FaultError": "argosy.deploy.chaos.fault",
        "NoHitsWarning": "argosy.deploy.chaos.fault",
        "ProbeSourceWarning": "argosy.deploy.chaos.fault",
        "FaultNeverFired": "argosy.deploy.chaos.fault",
        "InjectedApiFault": "argosy.deploy.chaos.injected_api_fault",
        "InjectedPodFault": "argosy.deploy.chaos.pods.injected",
        "PodChaos": "argosy.deploy.chaos.pods.api",
        "ProbeReport": "argosy.deploy.chaos.pods.probe",
        "TrafficProbe": "argosy.deploy.chaos.pods.probe",
        "Step": "argosy.deploy.chaos.schedule",
        "ChaosTestFailed": "argosy.deploy.chaos.verdict.result",
        "ChaosTestResult": "argosy.deploy.chaos.verdict.result",
        "Rejected": "argosy.deploy.chaos.verdict.workloads.base",
        "Server": "argosy.deploy.chaos.verdict.workloads.base",
    },
)

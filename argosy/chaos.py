"""Fault injection for clusters on this machine. Most faults need the user who started the cluster.

    from argosy.chaos import Chaos

    with Chaos("argosy").partition("node-1", from_=["apiserver-1"]):
        ...

In tests, use `cluster.chaos`, which also heals any fault that a test leaves behind.
"""

from argosy._base import lazy_names as _lazy_names

TYPE_CHECKING = False  # The typing module is slow to import.
if TYPE_CHECKING:
    from argosy._diagnosis.traffic.samples import ProbeSample
    from argosy._faults.api import Chaos
    from argosy._faults.chaos_test.result import ChaosTestFailed, ChaosTestResult
    from argosy._faults.chaos_test.workloads.base import Rejected, Server
    from argosy._faults.check.result import CheckFailed, CheckFinding, CheckResult, CheckRisk, Excused, ScenarioResult
    from argosy._faults.injection import Injected
    from argosy.deploy.faults.fault import Fault, FaultError, FaultNeverFired, NoHitsWarning, ProbeSourceWarning
    from argosy.deploy.faults.injected_api_fault import InjectedApiFault
    from argosy.deploy.faults.pods.api import PodChaos
    from argosy.deploy.faults.pods.injected import InjectedPodFault
    from argosy.deploy.faults.pods.probe import TrafficProbe
    from argosy.deploy.faults.pods.probe_report import ProbeReport
    from argosy.deploy.faults.schedule import Step

__all__ = [
    "Chaos",
    "ChaosTestFailed",
    "ChaosTestResult",
    "CheckFailed",
    "CheckFinding",
    "CheckResult",
    "CheckRisk",
    "Excused",
    "Fault",
    "FaultError",
    "FaultNeverFired",
    "Injected",
    "InjectedApiFault",
    "InjectedPodFault",
    "NoHitsWarning",
    "PodChaos",
    "ProbeReport",
    "ProbeSample",
    "ProbeSourceWarning",
    "Rejected",
    "ScenarioResult",
    "Server",
    "Step",
    "TrafficProbe",
]

_lazy_names.install_lazy_attributes(
    globals(),
    {
        "argosy._diagnosis.traffic.samples": ["ProbeSample"],
        "argosy._faults.api": ["Chaos"],
        "argosy._faults.injection": ["Injected"],
        "argosy._faults.chaos_test.result": ["ChaosTestFailed", "ChaosTestResult"],
        "argosy._faults.chaos_test.workloads.base": ["Rejected", "Server"],
        "argosy._faults.check.result": [
            "CheckFailed",
            "CheckFinding",
            "CheckResult",
            "CheckRisk",
            "Excused",
            "ScenarioResult",
        ],
        "argosy.deploy.faults.fault": [
            "Fault",
            "FaultError",
            "FaultNeverFired",
            "NoHitsWarning",
            "ProbeSourceWarning",
        ],
        "argosy.deploy.faults.injected_api_fault": ["InjectedApiFault"],
        "argosy.deploy.faults.pods.api": ["PodChaos"],
        "argosy.deploy.faults.pods.injected": ["InjectedPodFault"],
        "argosy.deploy.faults.pods.probe": ["TrafficProbe"],
        "argosy.deploy.faults.pods.probe_report": ["ProbeReport"],
        "argosy.deploy.faults.schedule": ["Step"],
    },
)

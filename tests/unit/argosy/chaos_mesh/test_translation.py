"""Test which PodFaults an experiment becomes."""

from __future__ import annotations

import pytest

from argosy.chaos_mesh import api, records, validation
from argosy.chaos_mesh.translation import build_pod_faults
from argosy.kinds.chaos.pod_fault import POD_FAULT
from tests.unit.argosy.chaos_mesh.manifests import DELAY, WEB, experiment

BUCKET = {"limit": 1, "buffer": 1}


def fault_specs(obj: dict, *sources: str, targets: tuple[str, ...] = (), cidrs: tuple[str, ...] = ()) -> list[dict]:
    """Return the specs of the faults, after checking that both the experiment and the faults are valid."""
    assert validation.validate(obj, None) == []
    found = [records.new_record(each, api.SOURCE) for each in sources]
    found += [records.new_record(each, api.TARGET) for each in targets]
    faults = build_pod_faults(obj, found, cidrs, None)
    assert len({fault["metadata"]["name"] for fault in faults}) == len(faults)
    assert [error for fault in faults for error in POD_FAULT.validate(fault)] == []
    return [fault["spec"] for fault in faults]


@pytest.mark.parametrize(
    ("kind", "spec", "effect"),
    [
        ("PodChaos", {"action": "pod-kill", "gracePeriod": 5}, {"kill": {"gracePeriodSeconds": 5}}),
        ("PodChaos", {"action": "pod-failure"}, {"failure": {}}),
        (
            "DNSChaos",
            {"action": "random", "patterns": ["a.*"]},
            {"dnsError": {"action": "Random", "patterns": ["a.*"]}},
        ),
        (
            "NetworkChaos",
            {"action": "bandwidth", "bandwidth": {"rate": "1mbps", **BUCKET}},
            {"bandwidth": {"rate": "8000000bit"}},
        ),
        ("NetworkChaos", {"action": "netem", "rate": {"rate": "64 Kbit"}}, {"bandwidth": {"rate": "64000bit"}}),
        ("NetworkChaos", {"action": "loss", "loss": {"loss": "0"}}, {"delay": {"latency": "0s"}}),
        (
            "NetworkChaos",
            {**DELAY, "corrupt": {"corrupt": "0.5", "correlation": "25"}},
            {
                "delay": {"latency": "90ms", "jitter": "0s", "correlation": 0},
                "corrupt": {"percent": 0.5, "correlation": 25},
            },
        ),
    ],
)
def test_effect_of_each_action(kind: str, spec: dict, effect: dict) -> None:
    (fault,) = fault_specs(experiment(kind, **{"direction": "to", **spec}), "default/web")
    assert (fault["target"], fault["effect"]) == ({"names": ["default/web"]}, effect)


def test_targets_and_external_targets_become_the_other_end() -> None:
    obj = experiment("NetworkChaos", action="partition", direction="from", target=WEB)
    (fault,) = fault_specs(obj, "default/web", targets=("data/db",), cidrs=("192.0.2.0/24",))
    assert fault["network"] == {"direction": "Ingress", "peers": [{"names": ["data/db"]}], "cidrs": ["192.0.2.0/24"]}


@pytest.mark.parametrize(("size", "expected"), [("256MB", "256000000"), ("1GiB", "1073741824"), ("50%", "50%")])
def test_stress_has_a_fault_for_each_stressor_and_set_of_containers(size: str, expected: str) -> None:
    obj = experiment("StressChaos", stressors={"cpu": {"workers": 2}, "memory": {"workers": 4, "size": size}})
    faults = fault_specs(obj, "default/a/app", "default/b/app", "default/c/main")
    cpu, memory = {"cpuStress": {"workers": 2, "load": 100}}, {"memoryStress": {"size": expected, "oomScoreAdj": 0}}
    first = {"names": ["default/a", "default/b"], "containers": ["app"]}
    second = {"names": ["default/c"], "containers": ["main"]}
    assert faults == [{"target": target, "effect": effect} for target in (first, second) for effect in (cpu, memory)]

"""Tests the model file, the flags that stand for parts of it, and the defaults."""

import re
from typing import Any

import msgspec
import pytest

from argosy._base.errors import UserError
from argosy._faults.simulation import scenario as types
from argosy._faults.simulation.inputs import model_file
from tests.root import ROOT
from tests.unit.argosy._faults.simulation.inputs.samples import (
    build,
    deployment,
    manifest,
    notes,
    rates_at,
    scaled_object,
)

MODEL = """\
workloads:
  web: {cpuPerRequest: 20ms, idleCpu: 1, startup: 45, podSetup: 2, memory: 200Mi, load: {0: 1, 1h: 13}, loadScale: 2,\
 deregistrationDelay: 1s, baseLatency: 20ms}
nodeGroups:
  - name: spot
    min: 0
    max: 8
    cpus: 3500m
    memory: 8Gi
    maxPods: 30
    zones: [east]
    labels: {pool: spot}
    taints: ["pool=spot:NoSchedule", {key: gpu, effect: NoExecute}]
    bootTime: 2 min
    price: 0.05
    spot: true
events:
  - {at: 50m, spotReclaim: {count: 50%, notice: 30s}}
  - {at: 10m, zoneOutage: {zone: east, duration: 5m}}
  - {at: 20m, rollout: {workload: Deployment/web, errorRate: 10%, undoAfter: 5m}}
settings:
  warmUp: 1m
  autoscaler: [--scan-interval=5s]
"""


def test_a_complete_model_leaves_nothing_to_assume_about_workloads_and_nodes() -> None:
    scenario = build(model=MODEL, hours="1", start="2026-03-14", load_shape="linear", startup="1s")
    web = scenario.workloads[0]
    assert (web.cpu_per_request_s, web.idle_cpu_cores, web.startup_s, web.memory_bytes) == (0.02, 1, 45, 200 << 20)
    assert rates_at(scenario, 0, 300) == {"web": [2, 4]}
    taints = ({"key": "pool", "value": "spot", "effect": "NoSchedule"}, {"key": "gpu", "effect": "NoExecute"})
    assert msgspec.structs.astuple(scenario.node_groups[0]) == (
        ("spot", 0, 0, 8, 3.5, 8 << 30, 30, {}, ("east",), (), {"pool": "spot"}, taints, 120, 0.05, True, False)
    )
    assert scenario.events == (
        types.ZoneOutage(at_s=600, zone="east", duration_s=300),
        types.Rollout(at_s=1200, workload="web", failure="errors", error_fraction=0.1, undo_after_s=300),
        types.SpotReclaim(at_s=3000, fraction=0.5, notice_s=30),
    )
    assert (scenario.warm_up_s, scenario.autoscaler_flags) == (60, ("--scan-interval=5s",))
    assert notes(scenario.assumptions) == ""
    assert msgspec.json.decode(msgspec.json.encode(scenario), type=types.Scenario) == scenario


def test_each_default_is_reported_with_the_field_that_overrides_it() -> None:
    text = notes(build(deployment("web"), manifest("batch/v1", "CronJob", "report"), load="0,1").assumptions)
    advice = re.findall(r"\w+", " ".join(re.findall("Change this with (.*)", text)))
    fields = "cpuPerRequest startup podSetup idleCpu memory runTime max cpus maxPods zones bootTime price start hours"
    assert set(fields.split()) - set(advice) == set()


def test_the_examples_of_the_reference_page_are_valid() -> None:
    page = (ROOT / "docs/reference/simulate.md").read_text(encoding="utf-8")
    model, load = re.findall(r"```(?:yaml|csv)\n(.*?)```", page, re.DOTALL)
    assert (len(build(model=model).events), rates_at(build(load=load), 300)) == (2, {"web": [1200]})
    records = (model_file.MODEL, model_file.WORKLOAD, model_file.NODE_GROUP, *model_file.EVENT_ACTIONS.values())
    assert {field.name for record in records for field in record.fields} <= set(re.findall(r"\w+", page))


def test_defaults_suit_the_manifests() -> None:
    probe = {"livenessProbe": {"periodSeconds": 2}}
    web = deployment("web", container=probe, nodeSelector={"pool": "apps"})
    scenario = build(web, scaled_object("web", "rabbitmq"))
    workload = scenario.workloads[0]
    assert (workload.startup_s, workload.memory_bytes, workload.serves) == (3, 128 << 20, "queue")
    assert scenario.node_groups[0].labels == {"pool": "apps"}


@pytest.mark.parametrize(
    ("flags", "sizes"),
    [
        ({}, {"default": (3, 3, 100)}),
        ({"nodes": "20"}, {"default": (20, 20, 20)}),
        ({"nodes": "2:9"}, {"default": (2, 2, 9)}),
        (
            {"nodes": "1", "node_groups": ["small=0:3,cpus=1,labels=a=b;c=d"]},
            {"default": (1, 1, 1), "small": (0, 0, 3)},
        ),
        ({"nodes": "5", "model": "nodeGroups: [{name: big, min: 1, max: 9}]"}, {"big": (5, 1, 9)}),
    ],
)
def test_node_flags_set_the_sizes(flags: dict[str, Any], sizes: dict[str, tuple[int, ...]]) -> None:
    assert {
        each.name: (each.initial_size, each.min_size, each.max_size) for each in build(**flags).node_groups
    } == sizes


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("cpuPerRequest", "cpuPerReqest", r"line 2, workloads.web.cpuPerReqest: .*did you mean cpuPerRequest\?"),
        ("  web:", "  webb:", r"line 2, workloads.webb: .*did you mean web\?"),
        ("20ms", "20m", "line 2, .* in ms or s"),
        ("20ms", "20", "line 2, .* in ms or s"),
        ("1h: 13", "1h: -1", "line 2, .* requests per second"),
        ("memory: 8Gi", "memory: 8", "line 8, .* write a unit"),
        ("min: 0", "min: 9", "line 4, .* do not fit min 9 and max 8"),
        ("2 min", "soon", "line 13, .*'soon' is not a duration"),
        ("spot: true", "spot: false", "line 17, .* no spot nodes"),
        ("at: 50m", "at: 2h", "line 17, .* the run ends after 1h"),
        ("zone: east", "zone: west", "line 18, .* no zone 'west'; use one of east"),
        ("at: 10m,", "at: 10m, upgrade: {},", "line 18, .* exactly one of"),
        ("scan-interval", "scan-intervall", "line 22, .* unrecognized"),
        ("interval=5s", "interval=0", "line 22, .* must be positive"),
        ("settings:", "kind: Model\nsettings:", "line 20, kind: .* pass manifests with -f"),
    ],
)
def test_an_error_in_the_model_names_its_line(old: str, new: str, message: str) -> None:
    with pytest.raises(UserError, match=f"^model.yaml {message}"):
        build(model=MODEL.replace(old, new), hours="1")


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"hours": "1000"}, "--hours 1000: .* to 744h"),
        ({"hours": "nan"}, "--hours nan"),
        ({"nodes": "many"}, "--nodes many"),
        ({"nodes": "5000"}, "--nodes 5000: .* 0 to 2000"),
        ({"nodes": "0"}, "can have 0 nodes"),
        ({"node_groups": ["a=1:2,cpu=1"]}, "--node-group a=1:2,cpu=1: .*did you mean cpus"),
        ({"cpu_per_request": "5"}, "--cpu-per-request: 5: expected"),
        ({"decimal": "coma"}, "did you mean comma"),
        ({"time_zone": "Paris"}, "--time-zone Paris"),
        ({"start": "03/04/2026"}, "--start 03/04/2026"),
        ({"files": ["-"], "loads": ["-"]}, "only one input"),
        ({"loads": ["missing.csv"]}, "cannot read missing.csv"),
    ],
)
def test_an_error_in_a_flag_names_it(flags: dict[str, Any], message: str) -> None:
    with pytest.raises(UserError, match=message):
        build(**flags)

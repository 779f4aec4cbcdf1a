"""Tests how the files of `--compare` change the base scenario."""

import pytest

from argosy._base.errors import UserError
from tests.unit.argosy._faults.simulation.inputs.samples import (
    build_all,
    deployment,
    hpa,
    rates_at,
    scaled_object,
    write,
)

BASE = (deployment("web"), deployment("db"), hpa("web"))


def test_a_variant_adds_and_replaces_objects_and_overrides_the_model() -> None:
    changes = {"workloads": {"web": {"startup": "1s"}}, "nodeGroups": [{"name": "default", "count": 9}]}
    write("more/keda.yaml", scaled_object("web", "cron"), deployment("db", hostname="new"), changes)
    model = "workloads: {web: {startup: 30s, cpuPerRequest: 9ms}}"
    base, keda = build_all(*BASE, model=model, nodes="2", compare=["more/keda.yaml"])
    assert (base.name, keda.name) == ("base", "keda")
    assert [each["kind"] for each in base.objects] == ["Deployment", "Deployment", "HorizontalPodAutoscaler"]
    assert [each["kind"] for each in keda.objects] == ["Deployment", "Deployment", "ScaledObject"]
    assert [each.objects[0]["spec"]["template"]["spec"].get("hostname") for each in (base, keda)] == [None, "new"]
    assert [each.workloads[1].startup_s for each in (base, keda)] == [30, 1]
    assert keda.workloads[1].cpu_per_request_s == 0.009
    assert [each.node_groups[0].initial_size for each in (base, keda)] == [2, 9]


def test_a_variant_that_removes_the_autoscaler_gets_the_same_load_and_duration() -> None:
    write("a.yaml", "remove: [hpa/web, events]")
    base, fixed = build_all(*BASE, load="0,5", model="events: [{at: 2h, upgrade: {}}]", compare=["fixed=a.yaml"])
    assert (fixed.name, len(fixed.objects), fixed.events, len(base.events)) == ("fixed", 2, (), 1)
    assert rates_at(base, 0) == rates_at(fixed, 0) == {"web": [5]}
    assert base.duration_s == fixed.duration_s


def test_a_variant_can_replace_a_node_group_and_remove_a_workload_that_the_model_names() -> None:
    write("a.yaml", "remove: [nodeGroup/default, Deployment/db]\nnodeGroups: [{name: big, count: 1}]")
    variant = build_all(*BASE, model="workloads: {db: {startup: 1m}}", compare=["a.yaml"])[1]
    assert ([each.name for each in variant.node_groups], [each.name for each in variant.workloads]) == (
        ["big"],
        ["web"],
    )


@pytest.mark.parametrize(
    ("text", "flag", "message"),
    [
        ("remove: [Deployment/wbe]", "a.yaml", r"a.yaml line 1, remove\[0\]: .* did you mean Deployment/web"),
        ("# nothing", "a.yaml", "no manifests and no model"),
        ("workloads: {}", "base=a.yaml", "two variants are called base"),
    ],
)
def test_a_bad_variant_is_rejected(text: str, flag: str, message: str) -> None:
    write("a.yaml", text)
    with pytest.raises(UserError, match=message):
        build_all(*BASE, compare=[flag])

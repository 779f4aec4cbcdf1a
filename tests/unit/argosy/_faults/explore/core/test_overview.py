"""Test which fields must have an effect, and how the report sums up kinds and fields."""

import pytest

from argosy._faults.explore.core.checks.effects import must_have_effect
from argosy._faults.explore.core.checks.inputs import aim
from argosy._faults.explore.core.checks.spec_changes import Change
from argosy._faults.explore.core.overview import list_kinds
from argosy._faults.explore.core.report import Report, build_json, format_report
from argosy._faults.explore.core.trace import Call, Edit, Ref
from argosy._faults.explore.html_report import render_report
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

APP = ref("App", "web")
LINUX = {"kubernetes.io/os": "linux"}
POD = make("Pod", "csi-node-plugin", spec={"containers": [{"name": "main"}], "nodeSelector": LINUX})
TOLERATIONS = [{"key": "a"}]


@pytest.mark.parametrize(
    ("path", "value", "spec", "is_required"),
    [
        ("tolerations", TOLERATIONS, {}, True),
        ("tolerations", None, {"tolerations": TOLERATIONS}, True),
        ("nodePlugin.tolerations", TOLERATIONS, {}, True),
        ("nodePlugin.tolerations", TOLERATIONS, {"nodePlugin": {"enabled": False}}, False),
        ("backup.tolerations", TOLERATIONS, {}, False),
        ("resources.limits", {"cpu": "2"}, {}, True),
        ("limits", {"cpu": "2"}, {}, False),
        ("nodeSelector", LINUX, {}, False),
        ("env", "production", {}, False),
    ],
)
def test_a_well_known_field_must_reach_a_running_component(
    path: str, value: object, spec: dict, is_required: bool
) -> None:
    change = Change(("spec", *path.split(".")), value)
    assert must_have_effect(change, {"spec": spec}, [POD]) == is_required
    assert not must_have_effect(change, {"spec": spec}, [make("ConfigMap", "web")])


def test_the_report_opens_with_the_kinds_and_names_those_without_an_object() -> None:
    trace = trace_of([make("App", "web")], [], calls=[Call(0, "watch", Ref("Db", "dbs.example.com", "", ""))])
    trace.edits = [Edit("create", 1, APP, {}), Edit("delete", 2, APP, {})]
    size, note, untried = (aim("spec-change", 1, APP, f"spec/{name}", "2") for name in ("size", "note", "zone"))
    report = Report(points=[size, note, untried], kinds=list_kinds(trace), effects={size: True, note: False})
    report.results = {size: "passed", note: "passed"}
    lines = format_report(report, str).splitlines()
    escaped = aim("spec-change", 1, APP, "spec/\x1b[2J", "2")
    assert "\x1b" not in format_report(Report(points=[escaped], kinds=report.kinds, effects={escaped: False}), str)
    assert lines[1].split() == ["App", "2", "of", "3", "1", "2", "yes"]
    assert lines[2] == "These fields of App had no effect: spec.note."
    assert "The scenario does not exercise Db." in lines[-2]
    assert "spec.note</th><td>yes</td><td>no</td><td>yes</td>" in render_report(report, str)
    leftover = aim("leftover", 2, ref("Service", "web"))
    report.points.append(leftover)
    assert build_json(report, str)["kinds"][0]["cleans_up"] is None
    report.results[leftover] = "failed"
    assert build_json(report, str)["kinds"][0]["cleans_up"] is False

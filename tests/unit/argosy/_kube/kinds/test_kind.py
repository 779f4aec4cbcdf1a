"""Test the invariants that hold for every kind."""

import pytest

from argosy._kube.kinds import BUILTIN_KINDS, KINDS
from argosy._kube.kinds.kind import Kind
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import NOW, prepare_for_create


def test_kinds_and_short_names_are_unique() -> None:
    assert len({(kind.group, kind.plural) for kind in BUILTIN_KINDS}) == len(BUILTIN_KINDS)
    assert len({(kind.group, kind.kind) for kind in BUILTIN_KINDS}) == len(BUILTIN_KINDS)
    for kind in BUILTIN_KINDS:
        assert kind.singular == kind.kind.lower()
        assert KINDS.get_by_resource(kind.group, kind.plural) is kind
        assert KINDS.get_by_kind(kind.group, kind.kind) is kind
    assert KINDS.get_by_resource("events.k8s.io", "events") is KINDS.get_by_resource("", "events")
    short = [name for kind in BUILTIN_KINDS for name in kind.short_names]
    assert len(set(short)) == len(short)


@pytest.mark.parametrize("kind", BUILTIN_KINDS, ids=lambda kind: kind.kind)
@pytest.mark.parametrize(
    "obj", [{}, {"metadata": {}}, {"metadata": {"name": "x"}, "spec": {}, "status": {}}], ids=str
)
def test_an_empty_object_crashes_nothing(kind: Kind, obj: JsonObject) -> None:
    new = meta.copy_object(obj)
    kind.default(new)
    kind.prepare_create(new)
    kind.validate(new)
    kind.validate_create(new)
    kind.validate_update(new, new)
    kind.validate_status_update(new, new)
    kind.prepare_update(new, meta.copy_object(new))
    for column in kind.table_columns:
        column.value(new, NOW)
    for getter in kind.fields.values():
        assert isinstance(getter(new), str)


@pytest.mark.parametrize("kind", BUILTIN_KINDS, ids=lambda kind: kind.kind)
def test_defaulting_is_idempotent(kind: Kind) -> None:
    obj: JsonObject = {"metadata": {"name": "x"}, "spec": {"template": {"spec": {"containers": [{"name": "c"}]}}}}
    kind.default(obj)
    again = meta.copy_object(obj)
    kind.default(again)
    assert again == obj


@pytest.mark.parametrize(
    ("name", "template_at"),
    [
        *((name, ("spec", "template")) for name in ("Deployment", "DaemonSet", "ReplicaSet", "StatefulSet", "Job")),
        ("ReplicationController", ("spec", "template")),
        ("CronJob", ("spec", "jobTemplate", "spec", "template")),
        ("PodTemplate", ("template",)),
    ],
)
def test_templates_get_no_default_host_ports(name: str, template_at: tuple[str, ...]) -> None:
    """Otherwise the host ports would remain after hostNetwork is removed, allowing only one pod per node."""
    container = {"name": "c", "image": "i", "ports": [{"containerPort": 80}]}
    obj: JsonObject = {"spec": {"hostNetwork": True, "containers": [container]}}
    for part in reversed(template_at):
        obj = {part: obj}
    obj = prepare_for_create(name, obj)
    for part in template_at:
        obj = obj[part]
    assert obj["spec"]["containers"][0]["ports"] == [{"containerPort": 80, "protocol": "TCP"}]


@pytest.mark.parametrize(
    ("kind", "shown"),
    [
        ("CustomResourceDefinition", [("Name", "string"), ("Created At", "date")]),
        ("ClusterRole", [("Name", "string"), ("Created At", "date")]),
        ("Role", [("Name", "string"), ("Created At", "date")]),
        ("LimitRange", [("Name", "string"), ("Created At", "date")]),
        ("ServiceAccount", [("Name", "string"), ("Age", "string")]),
    ],
)
def test_columns(kind: str, shown: list[tuple[str, str]]) -> None:
    (found,) = (item for item in BUILTIN_KINDS if item.kind == kind)
    assert [(column.name, column.type) for column in found.table_columns] == shown

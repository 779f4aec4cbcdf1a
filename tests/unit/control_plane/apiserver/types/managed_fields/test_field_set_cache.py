"""Tests that only writes of the same shape share a cached field set."""

import pytest

from argosy._kube.objects import meta
from argosy.control_plane.apiserver.types.managed_fields import field_set_cache
from argosy.control_plane.apiserver.types.managed_fields.recorder import update_managed_fields
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, SchemaRegistry

SCHEMAS = SchemaRegistry(DefinitionCatalog.load())


def fields(kind, obj, old=None):
    new = {"apiVersion": "v1", "kind": kind, "metadata": {"name": "n"}, **meta.copy(obj)}
    update_managed_fields(
        new, old, SCHEMAS.for_kind("", "v1", kind), manager="maker" if old is None else "other", now_s=1e9
    )
    return new, new["metadata"]["managedFields"][-1]["fieldsV1"]


def pod(container="c", **spec):
    return {"spec": {"containers": [{"name": container}], **spec}}


def test_objects_differing_only_in_string_values_share_a_field_set() -> None:
    (one, first), (other, second) = fields("Pod", pod(hostname="one")), fields("Pod", pod(hostname="other"))
    assert first is second
    assert fields("Pod", pod(subdomain="one"), one)[1] is fields("Pod", pod(subdomain="other"), other)[1]


@pytest.mark.parametrize(
    ("kind", "one", "other"),
    [
        ("Pod", pod("one"), pod("other")),
        ("Pod", pod(overhead={"cpu": "10"}), pod(overhead={"memory": "10"})),
        ("Event", {"type": "Normal", "reportingComponent": ""}, {"type": "Normal", "reportingComponent": "node"}),
    ],
)
def test_different_keys_or_zero_values_give_different_field_sets(kind, one, other) -> None:
    assert fields(kind, one)[1] != fields(kind, other)[1]


def test_shared_field_set_is_not_mutated_by_later_writes() -> None:
    (one, shared), before = fields("Pod", pod(hostname="one")), repr(fields("Pod", pod(hostname="one"))[1])
    changed, _ = fields("Pod", pod(hostname="other"), one)
    assert changed["metadata"]["managedFields"][0]["fieldsV1"] != shared
    assert repr(fields("Pod", pod(hostname="new"))[1]) == before


def test_large_field_sets_are_not_cached() -> None:
    large = {"data": {f"key-{number}": "" for number in range(field_set_cache.MAX_KEY_BYTES // 8)}}
    first, second = fields("ConfigMap", large)[1], fields("ConfigMap", large)[1]
    assert first == second and first is not second

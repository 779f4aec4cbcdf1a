"""Tests for managedFields after creates, updates and status writes."""

import json
from typing import Any

from argosy._kube.objects.meta import copy
from argosy.control_plane.apiserver.types.managed_fields.recorder import update_managed_fields
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, SchemaRegistry

SCHEMAS = SchemaRegistry(DefinitionCatalog.load())
DEPLOYMENT = SCHEMAS.for_kind("apps", "v1", "Deployment")
CONFIG_MAP = SCHEMAS.for_kind("", "v1", "ConfigMap")
SERVICE = SCHEMAS.for_kind("", "v1", "Service")
POD = SCHEMAS.for_kind("", "v1", "Pod")

NOW = 1_000_000_000.0

Obj = dict[str, Any]


def _config_map(**data: str) -> Obj:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "uid": "u"}, "data": data}


def _write(new: Obj, old: Obj | None, manager: str, at: float = NOW, subresource: str = "") -> Obj:
    result = copy(new)
    update_managed_fields(result, old, CONFIG_MAP, manager=manager, subresource=subresource, now_s=at)
    return result


def _owners(obj: Obj) -> dict[str, Any]:
    return {entry["manager"]: entry["fieldsV1"] for entry in obj["metadata"].get("managedFields", [])}


def test_fields_are_serialized_in_upstream_order_regardless_of_write_order() -> None:
    """Upstream's tests compare the serialized text."""
    ports: Any = [{"port": port, "protocol": "TCP"} for port in (443, 80, 9)]
    metadata = {"name": "s", "uid": "u", "finalizers": ["x.y/b", "x.y/a"], "labels": {"z": "1", "a": "2"}}
    made: Obj = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"type": "X", "ports": ports}}
    update_managed_fields(made, None, SERVICE, manager="x", now_s=NOW)
    changed = copy(made)
    changed["metadata"]["labels"]["c"] = "3"
    changed["spec"]["ports"].append({"port": 100, "protocol": "TCP"})
    update_managed_fields(changed, made, SERVICE, manager="x", now_s=NOW)
    port = r"""{".":{},"f:port":{},"f:protocol":{}}"""
    keys = "".join(rf""","k:{{\"port\":{number},\"protocol\":\"TCP\"}}":{port}""" for number in (9, 80, 100, 443))
    assert json.dumps(changed["metadata"]["managedFields"][0]["fieldsV1"], separators=(",", ":")) == (
        r"""{"f:metadata":{"f:finalizers":{".":{},"v:\"x.y/a\"":{},"v:\"x.y/b\"":{}},"""
        r""""f:labels":{".":{},"f:a":{},"f:c":{},"f:z":{}}},"""
        rf""""f:spec":{{"f:ports":{{".":{{}}{keys}}},"f:type":{{}}}}}}"""
    )


def test_create_owns_the_fields_it_set_in_upstream_format() -> None:
    deployment: Obj = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "d", "namespace": "n", "uid": "u", "labels": {"app": "x"}},
        "spec": {
            "replicas": 1,
            "selector": {"matchLabels": {"app": "x"}},
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}},
            "template": {
                "metadata": {"labels": {"app": "x"}},
                "spec": {
                    "containers": [
                        {"name": "nginx", "image": "nginx", "ports": [{"containerPort": 80, "protocol": "TCP"}]}
                    ],
                    "tolerations": [{"key": "a"}],
                },
            },
        },
    }
    update_managed_fields(deployment, None, DEPLOYMENT, manager="kubectl-create", now_s=NOW)
    port = 'k:{"containerPort":80,"protocol":"TCP"}'
    assert deployment["metadata"]["managedFields"] == [
        {
            "manager": "kubectl-create",
            "operation": "Update",
            "apiVersion": "apps/v1",
            "time": "2001-09-09T01:46:40Z",
            "fieldsType": "FieldsV1",
            "fieldsV1": {
                "f:metadata": {"f:labels": {".": {}, "f:app": {}}},
                "f:spec": {
                    "f:replicas": {},
                    "f:selector": {},
                    "f:strategy": {"f:rollingUpdate": {".": {}, "f:maxSurge": {}}, "f:type": {}},
                    "f:template": {
                        "f:metadata": {"f:labels": {".": {}, "f:app": {}}},
                        "f:spec": {
                            "f:containers": {
                                'k:{"name":"nginx"}': {
                                    ".": {},
                                    "f:image": {},
                                    "f:name": {},
                                    "f:ports": {".": {}, port: {".": {}, "f:containerPort": {}, "f:protocol": {}}},
                                }
                            },
                            "f:tolerations": {},
                        },
                    },
                },
            },
        }
    ]


def test_an_update_takes_over_what_it_changes() -> None:
    first = _write(_config_map(a="1", b="1"), None, "one")
    second = _write({**first, "data": {"a": "2", "b": "1", "c": "1"}}, first, "two", NOW + 5)
    assert _owners(second) == {
        "one": {"f:data": {".": {}, "f:b": {}}},
        "two": {"f:data": {"f:a": {}, "f:c": {}}},
    }
    assert [entry["time"][-3:] for entry in second["metadata"]["managedFields"]] == ["40Z", "45Z"]


def test_removed_fields_have_no_owner_and_empty_managers_vanish() -> None:
    first = _write(_config_map(a="1"), None, "one")
    second = _write({**first, "data": {"a": "1", "b": "1"}}, first, "two")
    third = _write({**second, "data": {"a": "1"}}, second, "three")
    assert _owners(third) == {"one": {"f:data": {".": {}, "f:a": {}}}}


def test_a_write_that_changes_nothing_keeps_the_entries_and_their_times() -> None:
    first = _write(_config_map(a="1"), None, "one")
    assert _write(first, first, "two", NOW + 9)["metadata"]["managedFields"] == first["metadata"]["managedFields"]
    bare = copy(first)
    del bare["metadata"]["managedFields"]
    assert _write(bare, first, "two", NOW + 9)["metadata"]["managedFields"] == first["metadata"]["managedFields"]


def test_the_same_manager_keeps_one_entry() -> None:
    first = _write(_config_map(a="1"), None, "one")
    second = _write({**first, "data": {"a": "2"}}, first, "one", NOW + 1)
    assert len(second["metadata"]["managedFields"]) == 1
    assert _owners(second) == _owners(first)
    assert second["metadata"]["managedFields"][0]["time"].endswith("41Z")


def test_subresources_are_managers_of_their_own_and_cannot_set_managed_fields() -> None:
    pod: Obj = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {"nodeName": "n"}}
    update_managed_fields(pod, None, POD, manager="agent", now_s=NOW)
    changed = {**copy(pod), "status": {"phase": "Running"}}
    changed["metadata"]["managedFields"] = [{}]
    update_managed_fields(changed, pod, POD, manager="agent", subresource="status", now_s=NOW)
    assert [(entry["manager"], entry.get("subresource")) for entry in changed["metadata"]["managedFields"]] == [
        ("agent", None),
        ("agent", "status"),
    ]
    assert changed["metadata"]["managedFields"][1]["fieldsV1"] == {"f:status": {"f:phase": {}}}


def test_reset_forgets_and_untracked_objects_stay_untracked() -> None:
    first = _write(_config_map(a="1"), None, "one")
    for reset in ([], [{}]):
        cleared = copy(first)
        cleared["metadata"]["managedFields"] = reset
        cleared["data"]["a"] = "2"
        cleared = _write(cleared, first, "two")
        assert "managedFields" not in cleared["metadata"]
        later = _write({**cleared, "data": {"a": "3"}}, cleared, "three")
        assert "managedFields" not in later["metadata"]


def test_client_may_set_valid_managed_fields_and_invalid_ones_are_ignored() -> None:
    first = _write(_config_map(a="1"), None, "one")
    renamed = copy(first)
    renamed["metadata"]["managedFields"][0]["manager"] = "new"
    assert list(_owners(_write(renamed, first, "x"))) == ["new"]
    for nonsense in (
        [{"manager": "x", "operation": "Steal"}],
        [{"operation": "Update", "fieldsV1": {"z": {}}}],
        ["x"],
    ):
        broken = copy(first)
        broken["metadata"]["managedFields"] = nonsense
        assert list(_owners(_write(broken, first, "x"))) == ["one"]


def test_oldest_update_managers_are_merged_beyond_ten_entries() -> None:
    obj = _write(_config_map(k0="0"), None, "m0")
    for index in range(1, 14):
        obj = _write({**obj, "data": {**obj["data"], f"k{index}": "x"}}, obj, f"m{index}", NOW + index)
    entries = obj["metadata"]["managedFields"]
    assert len(entries) == 10
    ancient = next(entry for entry in entries if entry["manager"] == "ancient-changes")
    assert set(ancient["fieldsV1"]["f:data"]) == {".", "f:k0", "f:k1", "f:k2", "f:k3", "f:k4"}
    assert ancient["time"].endswith("44Z")


def test_the_stored_object_is_not_changed() -> None:
    first = _write(_config_map(a="1"), None, "one")
    before = copy(first)
    _write({**first, "data": {"a": "2"}}, first, "two")
    assert first == before


def test_server_set_metadata_is_unowned() -> None:
    obj = _config_map(a="1")
    obj["metadata"].update(creationTimestamp="2001-09-09T01:46:40Z", generation=1, resourceVersion="5")
    assert _owners(_write(obj, None, "one")) == {"one": {"f:data": {".": {}, "f:a": {}}}}


def _created(group: str, version: str, kind: str, **fields: Any) -> Any:
    """Return the fields that the creator of a new object owns, or None if it owns nothing."""
    obj: Obj = {"metadata": {"name": "a", "uid": "u"}, **fields}
    compiled = SCHEMAS.for_kind(group, version, kind)
    compiled.check(obj)
    update_managed_fields(obj, None, compiled, manager="x", now_s=NOW)
    return _owners(obj).get("x")


def test_fields_that_go_serializes_as_null_are_owned() -> None:
    claim: Obj = {"metadata": {"name": "c", "uid": "u"}, "spec": {"volumeMode": "Filesystem"}}
    compiled = SCHEMAS.for_kind("", "v1", "PersistentVolumeClaim")
    update_managed_fields(claim, None, compiled, manager="x", now_s=NOW)
    reported = {**copy(claim), "status": {"conditions": [{"type": "Resizing", "status": "True"}]}}
    update_managed_fields(reported, claim, compiled, manager="y", subresource="status", now_s=NOW)
    condition = {".": {}, "f:lastProbeTime": {}, "f:lastTransitionTime": {}, "f:status": {}, "f:type": {}}
    key = 'k:{"type":"Resizing"}'
    assert _owners(reported)["y"] == {"f:status": {"f:conditions": {".": {}, key: condition}}}
    attachment = _created("storage.k8s.io", "v1", "VolumeAttachment", spec={}, status={"attachError": {}})
    assert attachment["f:status"]["f:attachError"] == {".": {}, "f:time": {}}
    cleared = {**copy(reported), "status": {}}
    update_managed_fields(cleared, reported, compiled, manager="z", subresource="status", now_s=NOW)
    assert list(_owners(cleared)) == ["x"]


def test_removing_a_field_that_go_serializes_as_null_takes_ownership() -> None:
    source = {"apiGroup": "example.com", "kind": "A", "name": "a"}
    claim: Obj = {"metadata": {"name": "c", "uid": "u"}, "spec": {"dataSourceRef": source}}
    compiled = SCHEMAS.for_kind("", "v1", "PersistentVolumeClaim")
    update_managed_fields(claim, None, compiled, manager="x", now_s=NOW)
    changed = copy(claim)
    del changed["spec"]["dataSourceRef"]["apiGroup"]
    update_managed_fields(changed, claim, compiled, manager="y", now_s=NOW)
    assert _owners(changed) == {
        "x": {"f:spec": {"f:dataSourceRef": {".": {}, "f:kind": {}, "f:name": {}}}},
        "y": {"f:spec": {"f:dataSourceRef": {"f:apiGroup": {}}}},
    }


def test_removing_a_list_removes_ownership_of_its_items() -> None:
    drivers = [{"name": "a", "nodeID": "b"}]
    node: Obj = {"metadata": {"name": "n", "uid": "u"}, "spec": {"drivers": drivers}}
    compiled = SCHEMAS.for_kind("storage.k8s.io", "v1", "CSINode")
    update_managed_fields(node, None, compiled, manager="x", now_s=NOW)
    assert _owners(node)["x"]["f:spec"]["f:drivers"]
    changed = {**copy(node), "spec": {}}
    update_managed_fields(changed, node, compiled, manager="y", now_s=NOW)
    assert _owners(changed) == {}


def test_empty_list_is_owned_where_go_distinguishes_it_from_nil() -> None:
    assert _created("", "v1", "LimitRange", spec={"limits": []}) == {"f:spec": {"f:limits": {}}}
    assert _created("", "v1", "LimitRange", spec={}) is None


def test_list_items_without_keys_leave_the_object_untracked() -> None:
    """An ObjectReference may lack the name that is its key; a LocalObjectReference then has an empty one."""
    secrets = [{"kind": "Secret"}]
    assert _created("", "v1", "ServiceAccount", automountServiceAccountToken=True, secrets=secrets) is None
    containers: Obj = {"containers": [{"name": "c"}], "imagePullSecrets": [{}]}
    owned = _created("", "v1", "Pod", spec=containers)
    assert owned["f:spec"]["f:imagePullSecrets"] == {".": {}, 'k:{"name":""}': {}}


def test_a_list_that_upstream_writes_as_null_is_neither_added_nor_removed() -> None:
    schema = SCHEMAS.for_kind("storage.k8s.io", "v1", "CSINode")
    old: Obj | None = None
    for manager, spec in (("creator", {"drivers": []}), ("idle", {}), ("kubelet", {"drivers": [{"name": "a"}]})):
        new = {"metadata": {"name": "n"}, "spec": spec}
        update_managed_fields(new, old, schema, manager=manager, now_s=NOW)
        old = new
    owned = {manager: list(fields["f:spec"]["f:drivers"]) for manager, fields in _owners(new).items()}
    assert owned == {"creator": [], "kubelet": ['k:{"name":"a"}']}


def test_the_creator_of_a_projected_volume_owns_its_omitted_sources() -> None:
    pod = {"metadata": {"name": "p"}, "spec": {"volumes": [{"name": "v", "projected": {"defaultMode": 420}}]}}
    update_managed_fields(pod, None, POD, manager="x", now_s=NOW)
    assert "f:sources" in _owners(pod)["x"]["f:spec"]["f:volumes"]['k:{"name":"v"}']["f:projected"]

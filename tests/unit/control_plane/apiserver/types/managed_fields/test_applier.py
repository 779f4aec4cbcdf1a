"""Tests for server-side apply: merging, ownership, conflicts, pruning, no-ops and upstream's messages."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.meta import copy
from argosy.control_plane.apiserver.types.managed_fields.recorder import server_side_apply, update_managed_fields
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, SchemaRegistry

SCHEMAS = SchemaRegistry(DefinitionCatalog.load())
DEPLOYMENT = SCHEMAS.for_kind("apps", "v1", "Deployment")
CONFIG_MAP = SCHEMAS.for_kind("", "v1", "ConfigMap")
SERVICE = SCHEMAS.for_kind("", "v1", "Service")

NOW = 1_000_000_000.0

Obj = dict[str, Any]


def _deployment(**spec: Any) -> Obj:
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d", "namespace": "n"}, "spec": spec}


def _containers(*containers: Obj) -> Obj:
    return {"template": {"spec": {"containers": list(containers)}}}


def _apply(live: Obj | None, applied: Obj, manager: str = "kubectl", *, force: bool = False, at: float = NOW) -> Obj:
    before = copy(live)
    result, _ = server_side_apply(live, applied, DEPLOYMENT, manager=manager, force=force, now_s=at)
    assert live == before
    return result


def _refusal(live: Obj | None, applied: Obj, manager: str = "kubectl") -> ApiError:
    with pytest.raises(ApiError) as caught:
        _apply(live, applied, manager)
    return caught.value


def _entry(obj: Obj, manager: str) -> Obj:
    entry: Obj = next(item for item in obj["metadata"]["managedFields"] if item["manager"] == manager)
    return entry


def _created(obj: Obj, manager: str = "kubectl-create") -> Obj:
    result = copy(obj)
    update_managed_fields(result, None, DEPLOYMENT, manager=manager, now_s=NOW)
    result["metadata"]["uid"] = "u"
    return result


def test_apply_creates_the_object_with_managed_fields() -> None:
    made = _apply(None, _deployment(replicas=1, **_containers({"name": "c", "image": "i"})))
    assert made["spec"]["replicas"] == 1
    assert made["metadata"]["managedFields"] == [
        {
            "manager": "kubectl",
            "operation": "Apply",
            "apiVersion": "apps/v1",
            "time": "2001-09-09T01:46:40Z",
            "fieldsType": "FieldsV1",
            "fieldsV1": {
                "f:spec": {
                    "f:replicas": {},
                    "f:template": {
                        "f:spec": {"f:containers": {'k:{"name":"c"}': {".": {}, "f:image": {}, "f:name": {}}}}
                    },
                }
            },
        }
    ]


def test_applied_fields_are_serialized_in_upstream_order() -> None:
    (entry,) = _apply(None, _deployment(**_containers({"name": "c", "image": "i"})))["metadata"]["managedFields"]
    text = json.dumps(entry["fieldsV1"]["f:spec"]["f:template"]["f:spec"]["f:containers"], separators=(",", ":"))
    assert text == r"""{"k:{\"name\":\"c\"}":{".":{},"f:image":{},"f:name":{}}}"""


def test_single_and_multiple_conflicts_get_upstream_messages() -> None:
    live = _created(_deployment(replicas=1, paused=True))
    error = _refusal(live, _deployment(replicas=3))
    assert (error.code, error.reason) == (409, "Conflict")
    assert error.message == (
        'Apply failed with 1 conflict: conflict with "kubectl-create" using apps/v1: .spec.replicas'
    )
    assert error.status["details"]["causes"] == [
        {
            "reason": "FieldManagerConflict",
            "message": 'conflict with "kubectl-create" using apps/v1',
            "field": ".spec.replicas",
        }
    ]
    applied = _apply(live, _deployment(minReadySeconds=5), "other")
    error = _refusal(applied, _deployment(replicas=3, minReadySeconds=6))
    assert error.message == (
        'Apply failed with 2 conflicts: conflicts with "other":\n- .spec.minReadySeconds\n'
        'conflicts with "kubectl-create" using apps/v1:\n- .spec.replicas'
    )


def test_equal_values_are_shared_not_conflicts() -> None:
    live = _created(_deployment(replicas=3))
    made = _apply(live, _deployment(replicas=3))
    assert {entry["manager"] for entry in made["metadata"]["managedFields"]} == {"kubectl", "kubectl-create"}


def test_force_transfers_ownership() -> None:
    live = _created(_deployment(replicas=1, paused=True))
    made = _apply(live, _deployment(replicas=3), force=True)
    assert made["spec"]["replicas"] == 3
    assert _entry(made, "kubectl")["fieldsV1"] == {"f:spec": {"f:replicas": {}}}
    assert _entry(made, "kubectl-create")["fieldsV1"] == {"f:spec": {"f:paused": {}}}


def test_fields_no_longer_applied_go_unless_others_own_them() -> None:
    one = _apply(None, _deployment(replicas=1, minReadySeconds=5, **_containers({"name": "a"}, {"name": "b"})))
    two = _apply(one, _deployment(minReadySeconds=5), "other")
    three = _apply(two, _deployment(**_containers({"name": "b"})))
    template = {"metadata": {}, "spec": {"containers": [{"name": "b", "resources": {}}]}}
    assert three["spec"] == {"minReadySeconds": 5, "strategy": {}, "template": template}
    assert _entry(three, "other")["fieldsV1"] == {"f:spec": {"f:minReadySeconds": {}}}


def test_unapplying_all_metadata_keeps_unowned_fields() -> None:
    labelled = _deployment(replicas=1)
    labelled["metadata"]["labels"] = {"a": "b"}
    one = _apply(None, labelled)
    one["metadata"].update(uid="u", resourceVersion="5", creationTimestamp="2001-09-09T01:46:40Z")
    two = _apply(one, _deployment(replicas=1))
    kept = {key: value for key, value in two["metadata"].items() if key != "managedFields"}
    assert kept == {
        "name": "d", "namespace": "n", "uid": "u", "resourceVersion": "5",
        "creationTimestamp": "2001-09-09T01:46:40Z",
    }  # fmt: skip
    assert _entry(two, "kubectl")["fieldsV1"] == {"f:spec": {"f:replicas": {}}}


def test_list_elements_that_others_own_stay() -> None:
    one = _apply(None, _deployment(**_containers({"name": "a", "image": "i"})))
    injected = copy(one)
    injected["spec"]["template"]["spec"]["containers"].append({"name": "sidecar", "image": "s"})
    update_managed_fields(injected, one, DEPLOYMENT, manager="injector", now_s=NOW)
    made = _apply(injected, _deployment(**_containers({"name": "a", "image": "i2"})))
    assert made["spec"]["template"]["spec"]["containers"] == [
        {"name": "a", "image": "i2", "resources": {}},
        {"name": "sidecar", "image": "s", "resources": {}},
    ]


def test_applied_order_wins() -> None:
    one = _apply(None, _deployment(**_containers({"name": "a"}, {"name": "b"}, {"name": "c"})))
    two = _apply(one, _deployment(**_containers({"name": "c"}, {"name": "a"}, {"name": "b"})))
    assert [item["name"] for item in two["spec"]["template"]["spec"]["containers"]] == ["c", "a", "b"]


def test_applying_the_same_again_is_a_no_op() -> None:
    # hostNetwork: false is dropped from the object, and yet stays applied.
    spec: Obj = {"template": {"spec": {"containers": [{"name": "a", "resources": {"limits": {"cpu": "1000m"}}}],
                                       "hostNetwork": False}}}  # fmt: skip
    one = _apply(None, _deployment(**spec))
    assert "hostNetwork" not in one["spec"]["template"]["spec"]
    again = _apply(one, _deployment(**copy(spec)), at=NOW + 60)
    assert again == one


def test_first_apply_assigns_existing_fields_to_before_first_apply() -> None:
    live = _deployment(replicas=1)
    live["metadata"]["uid"] = "u"
    error = _refusal(live, _deployment(replicas=2))
    assert error.message == (
        'Apply failed with 1 conflict: conflict with "before-first-apply" using apps/v1: .spec.replicas'
    )
    made = _apply(live, _deployment(replicas=1))
    assert {entry["manager"] for entry in made["metadata"]["managedFields"]} == {"before-first-apply", "kubectl"}


def test_apply_fails_on_live_list_items_without_keys() -> None:
    live = {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": "a", "namespace": "n"},
        "secrets": [{}],
    }
    applied = {**live, "secrets": [{"name": "b"}]}
    with pytest.raises(ApiError) as caught:
        server_side_apply(live, applied, SCHEMAS.for_kind("", "v1", "ServiceAccount"), manager="x", now_s=NOW)
    assert (caught.value.code, caught.value.message) == (
        500,
        "failed to create manager for existing fields: failed to convert new object (n/a; /v1, Kind=ServiceAccount) "
        "to smd typed: .secrets: element 0: associative list with keys has an element that omits all key fields "
        """["name"] (and doesn't have default values for any key fields)""",
    )


def test_client_side_apply_is_taken_over_by_kubectl() -> None:
    last = _deployment(replicas=1)
    live = _deployment(replicas=1)
    live["metadata"]["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(last)}
    live = _created(live, "kubectl-client-side-apply")
    made = _apply(live, _deployment(replicas=5))
    assert made["spec"]["replicas"] == 5
    annotation = made["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"]
    assert json.loads(annotation)["spec"] == {"replicas": 5}
    assert _refusal(live, _deployment(replicas=5), "someone-else").code == 409
    drifted = copy(live)
    drifted["spec"]["replicas"] = 2
    update_managed_fields(drifted, live, DEPLOYMENT, manager="scaler", now_s=NOW)
    assert _refusal(drifted, _deployment(replicas=5)).code == 409


@pytest.mark.parametrize(
    ("change", "code", "text"),
    [
        ({"apiVersion": "v1"}, 400, "invalid object type: /v1, Kind=Deployment"),
        ({"kind": "Pod"}, 400, "invalid object type: apps/v1, Kind=Pod"),
        ({"metadata": {"managedFields": []}}, 400, "metadata.managedFields must be nil"),
        ({"spec": {"foo": 1}}, 500, ".spec.foo: field not declared in schema"),
        ({"spec": {"replicas": "x"}}, 500, ".spec.replicas: expected numeric (int or float), got string"),
        ({"spec": []}, 500, ".spec: expected map, got list"),
        (
            {"spec": _containers({"name": "a"}, {"name": "a"})},
            500,
            '.spec.template.spec.containers: duplicate entries for key [name="a"]',
        ),
        (
            {"spec": _containers({"image": "a"}, {"image": "b"})},
            500,
            '.spec.template.spec.containers: duplicate entries for key [name=""]',
        ),
    ],
)
def test_invalid_apply_configurations_are_rejected(change: Obj, code: int, text: str) -> None:
    error = _refusal(None, {**_deployment(), **change})
    assert error.code == code
    assert text in error.message
    if code == 500:
        assert error.message.startswith("failed to create typed patch object (")


def test_list_map_keys_use_their_defaults() -> None:
    live = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s", "uid": "u"},
            "spec": {"ports": [{"port": 80, "protocol": "TCP", "nodePort": 30000}]}}  # fmt: skip
    update_managed_fields(live, None, SERVICE, manager="k", now_s=NOW)
    applied = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"},
               "spec": {"ports": [{"port": 80, "targetPort": 8080}]}}  # fmt: skip
    made, _ = server_side_apply(live, applied, SERVICE, manager="kubectl", now_s=NOW)
    assert made["spec"]["ports"] == [{"port": 80, "protocol": "TCP", "nodePort": 30000, "targetPort": 8080}]


def test_status_is_claimed_only_through_its_subresource() -> None:
    applied = {**_deployment(replicas=1), "status": {"replicas": 1}}
    assert "f:status" not in _entry(_apply(None, applied), "kubectl")["fieldsV1"]
    live = _created(_deployment(replicas=1))
    made, _ = server_side_apply(live, applied, DEPLOYMENT, manager="ctl", force=True, subresource="status", now_s=NOW)
    entry = _entry(made, "ctl")
    assert (entry["subresource"], entry["fieldsV1"]) == ("status", {"f:status": {"f:replicas": {}}})


def test_applied_status_takes_no_ownership_from_the_status_manager() -> None:
    live = _created(_deployment(replicas=1))
    reported = {**copy(live), "status": {"replicas": 1}}
    update_managed_fields(reported, live, DEPLOYMENT, manager="controller", subresource="status", now_s=NOW)
    made = _apply(reported, {**_deployment(replicas=1), "status": {"replicas": 0}})
    assert _entry(made, "controller")["fieldsV1"] == {"f:status": {"f:replicas": {}}}
    made, _ = server_side_apply(
        reported, _deployment(replicas=5), DEPLOYMENT, manager="ctl", subresource="status", now_s=NOW
    )
    assert made["metadata"]["managedFields"] == reported["metadata"]["managedFields"], "nor a spec from its owner"


_DATA = st.dictionaries(st.sampled_from("abcd"), st.sampled_from("12"), max_size=4)
_STEPS = st.lists(st.tuples(st.sampled_from(["one", "two", "three"]), _DATA, st.booleans()), min_size=1, max_size=8)


@given(_STEPS)
def test_apply_matches_a_reference_model_of_a_map(steps: list[tuple[str, dict[str, str], bool]]) -> None:
    """The model tracks each key's value and owners. An apply takes, shares or conflicts, and releases omitted
    keys.
    """
    live: Obj | None = None
    values: dict[str, str] = {}
    owners: dict[str, set[str]] = {}
    for manager, data, force in steps:
        applied: Obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}}
        if data:
            applied["data"] = data
        clash = {key for key in data if key in values and values[key] != data[key] and owners[key] - {manager}}
        try:
            live, _ = server_side_apply(live, applied, CONFIG_MAP, manager=manager, force=force, now_s=NOW)
        except ApiError as error:
            assert error.code == 409 and clash and not force
            assert {cause["field"] for cause in error.status["details"]["causes"]} == {
                f".data.{key}" for key in clash
            }
            continue
        assert force or not clash
        live["metadata"]["uid"] = "u"
        for key, value in data.items():
            owners[key] = {manager} if key in clash else owners.get(key, set()) | {manager}
            values[key] = value
        for key in [key for key in values if key not in data]:
            owners[key].discard(manager)
            if not owners[key]:
                del values[key], owners[key]
        assert (live.get("data") or {}) == values
        recorded: dict[str, set[str]] = {}
        for entry in live["metadata"].get("managedFields", []):
            for element in entry["fieldsV1"].get("f:data", {}):
                if element != ".":
                    recorded.setdefault(element[2:], set()).add(entry["manager"])
        assert recorded == owners


def test_reapplying_a_prebound_pv_keeps_the_claim_ref_uid() -> None:
    """The binder adds fields to claimRef, which unlike other references is not atomic."""
    volume = SCHEMAS.for_kind("", "v1", "PersistentVolume")
    wanted: Obj = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}}
    wanted["spec"] = {"claimRef": {"namespace": "n", "name": "c"}}
    made, _ = server_side_apply(None, wanted, volume, manager="a", now_s=NOW)
    assert _entry(made, "a")["fieldsV1"] == {"f:spec": {"f:claimRef": {"f:name": {}, "f:namespace": {}}}}
    bound = copy(made)
    bound["spec"]["claimRef"]["uid"] = "u"
    update_managed_fields(bound, made, volume, manager="controller", now_s=NOW)
    assert server_side_apply(bound, wanted, volume, manager="a", now_s=NOW)[0]["spec"]["claimRef"]["uid"] == "u"


def _with_variables(*values: str) -> Obj:
    return _deployment(**_containers({"name": "c", "env": [{"name": "A", "value": value} for value in values]}))


def test_duplicate_items_are_owned_as_one_and_replaced_only_by_force() -> None:
    live = _with_variables("1", "2")
    update_managed_fields(live, None, DEPLOYMENT, manager="first", now_s=NOW)
    assert _refusal(live, _with_variables("3")).message.endswith('.env[name="A"]')
    (container,) = _apply(live, _with_variables("3"), force=True)["spec"]["template"]["spec"]["containers"]
    assert container["env"] == [{"name": "A", "value": "3"}]


def test_applying_an_empty_map_removes_its_keys_but_keeps_its_parent() -> None:
    live = _apply(None, _deployment(template={"metadata": {"labels": {"a": "b"}}}))
    emptied = _apply(live, _deployment(template={"metadata": {"labels": {}}}))
    assert "metadata" in emptied["spec"]["template"] and not emptied["spec"]["template"]["metadata"].get("labels")

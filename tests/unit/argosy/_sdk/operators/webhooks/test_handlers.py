"""Test how webhook functions respond to reviews."""

import asyncio
import base64
import copy
import json
import random

import jsonpatch
import pytest

from argosy import CustomResource, Denied
from argosy._sdk.operators.webhooks.handlers import Webhooks
from tests.e2e.operators.widgets import Widget, WidgetSpec
from tests.unit.argosy._sdk.custom_resources.test_round_trip import (
    Farm,
    Pool,
    PydanticFarm,
    Worker,
    edit,
    random_farm,
)

STORED = {"apiVersion": "operators.test/v1", "kind": "Widget", "metadata": {"name": "a"}, "spec": {"newer": 1}}


def review(verb: str, function, obj: dict = STORED, old: dict | None = None, resource=Widget) -> dict:
    webhooks = Webhooks()
    webhooks.admission(verb, resource, ["CREATE", "UPDATE"], "", "Fail")(function)
    request = {"operation": "UPDATE" if old else "CREATE", "object": obj, "oldObject": old}
    return asyncio.run(webhooks.hooks[0].review(request))


def deny(_obj) -> None:
    raise Denied("no")


def test_a_mutation_patches_only_what_changed_and_keeps_unknown_fields() -> None:
    def mutate(widget: Widget) -> None:
        widget.spec.source = "b"
        widget.metadata["labels"] = {"a/b": "c"}

    patched = jsonpatch.apply_patch(STORED, json.loads(base64.b64decode(review("mutate", mutate)["patch"])))
    assert patched == {
        **STORED,
        "metadata": {"name": "a", "labels": {"a/b": "c"}},
        "spec": {"newer": 1, "source": "b"},
    }
    assert review("mutate", lambda widget: None) == {"allowed": True}


@pytest.mark.parametrize(
    ("function", "message"), [(deny, "no"), (lambda _: False, "raise Denied"), (lambda _: 1 / 0, "ZeroDivisionError")]
)
def test_a_validation_that_does_not_simply_return_denies(function, message: str) -> None:
    response = review("validate", function)
    assert not response["allowed"] and message in response["status"]["message"]


def test_an_object_that_does_not_match_its_class_is_denied_by_validation_only() -> None:
    wrong = {**STORED, "spec": {"copies": "many"}}
    assert review("mutate", deny, wrong) == {"allowed": True}
    assert "copies" in review("validate", lambda _: None, wrong)["status"]["message"]


def test_only_the_removal_of_a_finalizer_bypasses_validation() -> None:
    deleting = {"name": "a", "deletionTimestamp": "2026-01-01T00:00:00Z"}
    old, new = {**STORED, "metadata": {**deleting, "finalizers": ["a/b"]}}, {**STORED, "metadata": deleting}
    assert review("validate", deny, new, old)["allowed"]
    assert not review("validate", deny, {**new, "spec": {"text": "changed"}}, old)["allowed"]


class Two(CustomResource, group="operators.test", version="v2", kind="Widget"):
    spec: WidgetSpec


class Three(Two, version="v3", kind="Widget"):
    pass


def test_conversions_are_chained_and_a_missing_one_is_named() -> None:
    webhooks = Webhooks()
    for source, target in ((Two, Widget), (Widget, Two), (Widget, Three)):
        webhooks.conversion(source, target)(lambda old, new=target: new(spec=WidgetSpec(copies=old.spec.copies + 1)))
    with pytest.raises(ValueError, match=r"@operator.convert\(Three, Two\)"):
        webhooks.check()
    webhooks.conversion(Three, Widget)(lambda old: None)
    two, three = ({**STORED, "apiVersion": f"operators.test/{version}"} for version in ("v2", "v3"))
    response = asyncio.run(webhooks.convert({"desiredAPIVersion": three["apiVersion"], "objects": [two]}))
    assert response["convertedObjects"] == [{**three, "spec": {"text": "", "copies": 3, "newer": 1}}]
    response = asyncio.run(webhooks.convert({"desiredAPIVersion": two["apiVersion"], "objects": [three]}))
    assert response["result"] == {
        "status": "Failure",
        "message": "a in operators.test/v3: <lambda> must return a Widget",
    }


def patched(obj: dict, response: dict) -> dict:
    assert response["allowed"], response
    return jsonpatch.apply_patch(obj, json.loads(base64.b64decode(response.get("patch", "")) or "[]"))


def convert(function, obj: dict, source: type, target: type) -> dict:
    webhooks = Webhooks()
    webhooks.conversion(source, target)(function)
    webhooks.conversion(target, source)(deny)
    request = {"desiredAPIVersion": target.definition.api_version, "objects": [obj]}
    return asyncio.run(webhooks.review_at("/convert")(request))["convertedObjects"][0]


class FarmV2(Farm, version="v2"):
    status: Pool = Pool()


def check_random_edits(seed: int) -> None:
    rng = random.Random(seed)
    stored = random_farm(rng)
    expected = copy.deepcopy(stored)
    cls = rng.choice([Farm, PydanticFarm])
    stored = patched(stored, review("mutate", lambda farm: edit(rng, farm.spec, expected["spec"]), stored, None, cls))
    assert stored == expected, seed
    converted = convert(
        lambda farm: edit(rng, farm.spec, expected["spec"]) or FarmV2(spec=farm.spec), stored, Farm, FarmV2
    )
    assert converted == {**expected, "apiVersion": "trip.test/v2"}, seed


def test_random_mutations_and_conversions_change_nothing_else() -> None:
    for seed in range(100):
        check_random_edits(seed)


def test_a_mutation_may_return_a_new_instance() -> None:
    response = review("mutate", lambda old: Widget(metadata=old.metadata, spec=WidgetSpec(text="b", copies=2)))
    assert patched(STORED, response)["spec"] == {"newer": 1, "text": "b", "copies": 2}


FARM = {
    "apiVersion": "trip.test/v1",
    "kind": "Farm",
    "metadata": {"name": "a", "uid": "1", "annotations": {"a": "1"}},
    "spec": {"workers": [{"image": "a", "id": 0}, {"image": "b", "id": 1}]},
    "status": {"tags": ["a"]},
}


@pytest.mark.parametrize(
    ("metadata", "annotations"),
    [
        ({"name": "b", "annotations": {"b": "2"}}, {"a": "1", "b": "2"}),
        ({"annotations": {"a": None}}, {}),
        ({"uid": "1", "annotations": {}}, {}),
        ({"uid": "1"}, {"a": "1"}),
    ],
)
def test_a_conversion_removes_annotations_only_on_purpose(metadata: dict, annotations: dict) -> None:
    converted = convert(lambda old: FarmV2(metadata=metadata, spec=old.spec), FARM, Farm, FarmV2)
    assert converted["metadata"] == {**FARM["metadata"], "annotations": annotations}


@pytest.mark.parametrize(("images", "ids"), [("xy", [0, 1]), ("xa", [None, 0]), ("x", [None])])
def test_a_conversion_pairs_rebuilt_items_in_order_and_may_reset_the_status(images: str, ids: list) -> None:
    new = FarmV2(spec=Pool(workers=[Worker(image=each) for each in images]), status=Pool())
    converted = convert(lambda _: new, FARM, Farm, FarmV2)
    assert [each.get("id") for each in converted["spec"]["workers"]] == ids
    assert converted["status"]["tags"] == []


BROKEN = {**STORED, "spec": {"copies": "many", "text": "old"}}


def test_an_object_that_no_longer_fits_can_be_repaired_but_is_still_validated() -> None:
    def check(widget: Widget, request) -> None:
        assert "copies" in request.old_error and not request.dry_run
        if widget.spec != request.old.spec:
            raise Denied("immutable")

    assert review("validate", check, {**STORED, "spec": {"copies": 3, "text": "old"}}, BROKEN) == {"allowed": True}
    assert review("validate", check, {**STORED, "spec": {"copies": 3}}, BROKEN)["status"]["code"] == 403


def test_only_the_metadata_of_an_object_that_still_does_not_fit_can_change() -> None:
    response = review("validate", deny, {**BROKEN, "metadata": {"labels": {"a": "b"}}}, BROKEN)
    assert response["allowed"] and "copies" in response["warnings"][0]
    assert not review("validate", lambda _: None, {**BROKEN, "spec": {"copies": "more"}}, BROKEN)["allowed"]


def respond(function, operation: str, labels: str = "", **request) -> dict:
    webhooks = Webhooks()
    webhooks.admission("validate", Widget, ["UPDATE", "DELETE"], labels, "Fail")(function)
    return asyncio.run(webhooks.review_at("/validate-widgets")({"operation": operation, **request}))


def test_an_object_that_does_not_fit_can_be_deleted_unless_that_is_denied() -> None:
    response = respond(lambda widget: widget.spec.copies + 1, "DELETE", oldObject=BROKEN)
    assert response["allowed"] and "copies" in response["warnings"][0]
    assert not respond(deny, "DELETE", oldObject=BROKEN)["allowed"]
    assert respond(lambda _: 1 / 0, "DELETE", oldObject=STORED)["status"]["code"] == 500
    assert not respond(lambda _: 1 / 0, "UPDATE", object=STORED, oldObject=BROKEN)["allowed"]


def test_only_the_garbage_collector_may_orphan_an_object_that_breaks_a_rule() -> None:
    owned = {**STORED, "metadata": {"name": "a", "ownerReferences": [{"uid": "1"}]}}
    collector = {"username": "system:serviceaccount:kube-system:generic-garbage-collector"}
    assert respond(deny, "UPDATE", object=STORED, oldObject=owned, userInfo=collector)["allowed"]
    assert not respond(deny, "UPDATE", object=STORED, oldObject=owned)["allowed"]
    assert not respond(deny, "UPDATE", object={**STORED, "spec": {}}, oldObject=owned, userInfo=collector)["allowed"]


def test_no_request_is_allowed_without_a_review() -> None:
    assert Webhooks().review_at("/validate-widgets-2") is None
    # An administrator may have widened the webhook's operations or labels.
    assert not respond(deny, "CREATE", object=STORED)["allowed"]
    assert not respond(deny, "DELETE", "a=b", oldObject=STORED)["allowed"]
    for operation in ("UPDATE", "DELETE"):
        response = respond(lambda _obj: None, operation, oldObject={**STORED, "apiVersion": "operators.test/v2"})
        assert not response["allowed"] and response["status"]["code"] == 503


def test_a_number_that_is_not_finite_fails_a_mutation_or_conversion() -> None:
    spec = WidgetSpec(copies=float("nan"))
    assert "spec.copies is nan" in review("mutate", lambda _: Widget(spec=spec))["status"]["message"]
    webhooks = Webhooks()
    webhooks.conversion(Widget, Two)(lambda _: Two(spec=spec))
    webhooks.conversion(Two, Widget)(deny)
    response = asyncio.run(webhooks.convert({"desiredAPIVersion": "operators.test/v2", "objects": [STORED]}))
    assert "spec.copies is nan" in response["result"]["message"]


def test_a_mutation_does_not_pair_rebuilt_items_in_order() -> None:
    new = Farm(metadata=FARM["metadata"], spec=Pool(workers=[Worker(image=each) for each in "xy"]))
    workers = patched(FARM, review("mutate", lambda _: new, FARM, None, Farm))["spec"]["workers"]
    assert [each.get("id") for each in workers] == [None, None]

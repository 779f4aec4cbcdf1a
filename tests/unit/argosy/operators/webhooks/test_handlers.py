"""Test how webhook functions respond to reviews."""

import asyncio
import base64
import json

import jsonpatch
import pytest

from argosy import CustomResource, Denied
from argosy.operators.webhooks.handlers import Webhooks
from tests.e2e.operators.widgets import Widget, WidgetSpec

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
    assert response["convertedObjects"] == [{**three, "spec": {"text": "", "copies": 3}}]
    response = asyncio.run(webhooks.convert({"desiredAPIVersion": two["apiVersion"], "objects": [three]}))
    assert response["result"] == {"status": "Failure", "message": "<lambda> must return a Widget"}

"""Tests that webhook calls follow configurations as they are changed, added and deleted in bulk."""

from __future__ import annotations

import pytest

from argosy.client import PatchType
from argosy.objects.errors import ApiError
from tests.scene import scene
from tests.unit.control_plane.apiserver.api_cases import config_map, refused
from tests.unit.control_plane.apiserver.crd_cases import definition
from tests.unit.control_plane.apiserver.webhook_cases import RULE as ALWAYS
from tests.unit.control_plane.apiserver.webhook_cases import answer, hook

GROUP = "admissionregistration.k8s.io"
RULE = {**ALWAYS, "operations": ["CREATE"]}
KINDS = ["Mutating", "Validating"]


def judging(kind):
    """Return a webhook handler that adds a data key (mutating) or denies the request (validating)."""

    def adding(heard):
        object_ = heard.json["request"]["object"]
        key = {"op": "add", "path": f"/data/{heard.path[1]}", "value": "hook"}
        return answer(heard, patch=[key if object_.get("data") else {**key, "path": "/data", "value": {"first": ""}}])

    return adding if kind == "Mutating" else lambda heard: answer(heard, False)


def configurations(api, kind):
    return api.client().resource(GROUP, "v1", f"{kind.lower()}webhookconfigurations")


async def write(api, kind, name, *hooks):
    metadata = {"name": name, "labels": {"special": "yes"}}
    made = {"apiVersion": f"{GROUP}/v1", "kind": f"{kind}WebhookConfiguration", "metadata": metadata}
    result = await configurations(api, kind).create({**made, "webhooks": list(hooks)})
    await api.server.parts.feeder.consistent()
    return result


async def judged(api, kind, name="cm"):
    """Create a ConfigMap and return how many keys webhooks added (mutating), or 1 if it was denied (validating)."""
    if kind == "Mutating":
        made = await api.configmaps.create(config_map(name, x="1"))
        await api.configmaps.delete(name, namespace="default")
        return len(made["data"]) - 1
    try:
        await refused(api.configmaps.create(config_map(name, x="1")), 400)
    except pytest.fail.Exception:
        await api.configmaps.delete(name, namespace="default")
        return 0
    return 1


@pytest.mark.parametrize("kind", KINDS)
@scene("hooked")
async def test_many_configurations_are_listed_called_and_deleted_as_a_collection(api, server, *, kind):
    server.answer = judging(kind)
    for number in range(10):
        await write(api, kind, f"c{number}", hook(server, path=f"/{number}", rules=[RULE]))
    listed = await configurations(api, kind).list(labels="special=yes")
    assert len(listed.items) == 10
    assert await judged(api, kind) == (10 if kind == "Mutating" else 1)
    await configurations(api, kind).delete_collection(labels="special=yes")
    await api.server.parts.feeder.consistent()
    assert await judged(api, kind) == 0


@pytest.mark.parametrize("kind", KINDS)
@scene("hooked")
async def test_updated_rules_change_which_requests_call_the_webhook(api, server, *, kind):
    server.answer = judging(kind)
    made = await write(api, kind, "c", hook(server, path="/a", rules=[RULE]))
    assert await judged(api, kind) == 1
    made["webhooks"][0]["rules"][0]["operations"] = ["UPDATE"]
    await configurations(api, kind).update(made)
    await api.server.parts.feeder.consistent()
    assert await judged(api, kind) == 0
    again = [{"op": "replace", "path": "/webhooks/0/rules/0/operations", "value": ["CREATE"]}]
    await configurations(api, kind).patch("c", again, type=PatchType.JSON)
    await api.server.parts.feeder.consistent()
    assert await judged(api, kind) == 1


@scene("hooked", judging("Mutating"))
async def test_match_condition_skips_the_webhook_for_a_name(api, server):
    skipping = [{"name": "skip-me", "expression": "object.metadata.name != 'skip-me'"}]
    await write(api, "Mutating", "c", hook(server, path="/a", rules=[RULE], matchConditions=skipping))
    assert (await judged(api, "Mutating"), await judged(api, "Mutating", "skip-me")) == (1, 0)


@scene("hooked", judging("Validating"))
async def test_webhook_can_deny_crds(api, server):
    rule = {"operations": ["CREATE"], "apiGroups": ["apiextensions.k8s.io"], "apiVersions": ["*"]}
    rule["resources"] = ["customresourcedefinitions"]
    await write(api, "Validating", "c", hook(server, rules=[rule]))
    definitions = api.client().customresourcedefinitions
    await refused(definitions.create(definition()), 400)
    assert (await definitions.list()).items == []


@pytest.mark.parametrize("kind", KINDS)
@scene("hooked")
async def test_match_condition_and_field_errors_are_reported_together(api, server, *, kind):
    conditions = [{"name": "a", "expression": " 1 "}, {"name": "b"}]
    wrong = hook(server, matchConditions=conditions, sideEffects="Some")
    with pytest.raises(ApiError) as caught:
        await write(api, kind, "c", wrong)
    assert {cause["field"]: cause["message"] for cause in caught.value.status["details"]["causes"]} == {
        "webhooks[0].sideEffects": 'Unsupported value: "Some": supported values: "None", "NoneOnDryRun"',
        "webhooks[0].matchConditions[0].expression": 'Invalid value: "1": must evaluate to bool but got int',
        "webhooks[0].matchConditions[1].expression": "Required value",
    }

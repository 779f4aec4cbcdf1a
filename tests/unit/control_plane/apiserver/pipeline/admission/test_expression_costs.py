"""Tests for the cost limits on CEL function calls in policies and webhook match conditions."""

import pytest

from argosy._kube.cel.budget import BUDGET_EXHAUSTED_MESSAGE
from argosy._kube.cel.error_messages import COST_LIMIT_MESSAGE, CelError
from argosy._kube.cel.metering import POLICY_COST_BUDGET, CostTracker
from argosy.control_plane.apiserver.access.auth.attributes import NO_OPINION
from argosy.control_plane.apiserver.pipeline.admission.expressions import ExpressionCompiler
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import config_map
from tests.unit.control_plane.apiserver.policy_cases import assert_rejected, binding, install_policies, policy
from tests.unit.control_plane.apiserver.webhook_cases import install_webhooks, make_webhook

CHECK = "authorizer.requestResource.check('create').allowed()"
EXPRESSIONS = ExpressionCompiler(lambda action: NO_OPINION)
LONG = "a" * 999_999


def evaluate(text, /, **obj):
    with CostTracker(POLICY_COST_BUDGET).track_evaluation():
        return EXPRESSIONS.compile(text).evaluate({"object": obj})


@pytest.mark.parametrize(
    ("call", "most"),
    [
        ("object.text.lowerAscii() != ''", 10),
        ("object.text . trim () != ''", 10),
        ("object.text.matches('^a')", 10),
        ("object.text.split(',').size() == 1", 5),
        ("object.text.find('^a|bcdef') == 'a'", 5),
        ("[object.text, object.text].isSorted()", 5),
        ("sets.intersects(object.numbers, object.numbers)", 3),
    ],
)
def test_functions_cost_by_the_size_of_their_arguments(call, most):
    given = {"text": LONG, "numbers": list(range(500))}
    assert evaluate(f"object.times.all(i, {call})", times=[0] * most, **given) is True
    with pytest.raises(CelError, match=COST_LIMIT_MESSAGE):
        evaluate(f"object.times.all(i, {call}) || true", times=[0] * (most + 1), **given)


@pytest.mark.parametrize(
    "text",
    [
        "'a.trim()'.upperAscii() == 'A.TRIM()' // .trim(",
        "object.trim == ' É😀 ' && object.trim.trim().substring(1) == '😀'",
        r"'a\x00B'.lowerAscii().size() == 3",
        "string(base64.decode('YQBC')).lowerAscii().size() == 3",
        "object.?trim.orValue('').trim() != ''",
        "'a'" + ".trim()" * 20 + " == 'a'",
    ],
)
def test_cost_tracking_does_not_change_results(text):
    assert evaluate(text, trim=" É😀 ") is True


def test_cost_tracked_functions_handle_nul_characters():
    text = "object.a.lowerAscii().endsWith('evil') && object.a.indexOf('E') == 2"
    assert evaluate(text, a="x\0EVIL") is True


def test_cost_tracking_does_not_appear_in_error_messages():
    with pytest.raises(CelError, match=r"^no such overload: \(int64\).trim\(\)$"):
        evaluate("object.number.trim()", number=1)


@scene("with_api")
async def test_a_policys_validations_share_a_budget(api):
    await install_policies(api, policy(*[f"object.metadata.name == 'cheap' || {CHECK}"] * 29), binding())
    await api.configmaps.create(config_map("cheap"))
    assert (await assert_rejected(api.configmaps.create(config_map()))).message.endswith(BUDGET_EXHAUSTED_MESSAGE)


@scene("with_api")
async def test_variable_cost_is_charged_once(api):
    variables = [{"name": "may", "expression": f"{CHECK} && {CHECK}"}]
    await install_policies(
        api, policy(*["variables.may"] * 29, f"variables.may && {CHECK}", variables=variables), binding()
    )
    await api.configmaps.create(config_map())


@scene("hooked")
async def test_a_webhooks_conditions_have_a_limit_each_and_a_budget_together(api, server):
    texts = [f"request.name != 'dear' || {CHECK} && {CHECK} && {CHECK}"]
    texts += [f"request.name == 'dear' || {CHECK}"] * 7 + [f"request.name != 'many' || {CHECK}"]
    conditions = [{"name": f"c{index}", "expression": text} for index, text in enumerate(texts)]
    await install_webhooks(api, "Validating", make_webhook(server, matchConditions=conditions))
    await api.configmaps.create(config_map())
    assert (await assert_rejected(api.configmaps.create(config_map("dear")), 403)).message.endswith(
        COST_LIMIT_MESSAGE
    )
    assert (await assert_rejected(api.configmaps.create(config_map("many")), 403)).message.endswith(
        BUDGET_EXHAUSTED_MESSAGE
    )
    assert len(server.heard) == 1

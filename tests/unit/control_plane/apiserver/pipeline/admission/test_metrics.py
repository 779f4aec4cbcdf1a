"""Tests for the metrics of admission webhooks, policies, and the mutating and validating phases."""

import asyncio

import pytest

from argosy._base.host import RealClock
from argosy._wire.metrics.exposition import render_body
from argosy.control_plane.apiserver.pipeline.admission.metrics import (
    MAX_LABEL_VALUES,
    AdmissionMetrics,
    WebhookCallOutcome,
)
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import assert_rejected, config_map
from tests.unit.control_plane.apiserver.metric_cases import metric_samples
from tests.unit.control_plane.apiserver.policy_cases import binding, install_policies, policy
from tests.unit.control_plane.apiserver.webhook_cases import admission_response, install_webhooks, make_webhook

WEBHOOK = "apiserver_admission_webhook_"
CHECK = "apiserver_validating_admission_policy_check_"
KINDS = pytest.mark.parametrize(("kind", "step"), [("Mutating", "admit"), ("Validating", "validating")])


@KINDS
@scene("hooked")
async def test_webhooks_rejections_are_counted_with_their_true_codes(api, server, *, kind, step):
    await install_webhooks(api, kind, make_webhook(server))
    await api.configmaps.create(config_map("good"))
    for answering, code in (
        (lambda heard: admission_response(heard, False, status={"code": 409}), 409),
        (lambda heard: (429, {}), 500),
        (lambda heard: {"nonsense": 1}, 500),
    ):
        server.answer = answering
        await assert_rejected(api.configmaps.create(config_map()), code)
    calls = {("200", "false"): 1, ("409", "true"): 1, ("429", "true"): 1, ("503", "true"): 1}
    assert metric_samples(api, f"{WEBHOOK}request_total", "code", "rejected") == calls
    assert metric_samples(api, f"{WEBHOOK}rejection_count", "error_type", "rejection_code") == {
        ("no_error", "409"): 1,
        ("calling_webhook_error", "429"): 1,
        ("calling_webhook_error", "503"): 1,
    }
    call = ("hook.example.org", step, "CREATE")
    timed = metric_samples(api, f"{WEBHOOK}admission_duration_seconds_count", "name", "type", "operation", "rejected")
    assert timed == {(*call, "false"): 1, (*call, "true"): 3}
    assert not metric_samples(api, f"{WEBHOOK}fail_open_count")


@KINDS
@scene("hooked")
async def test_only_an_ignored_failure_counts_as_failing_open(api, server, *, kind, step):
    await install_webhooks(api, kind, make_webhook(server, failurePolicy="Ignore"))
    server.answer = lambda heard: (500, {})
    await api.configmaps.create(config_map("passes"))
    assert not metric_samples(api, f"{WEBHOOK}rejection_count")
    server.answer = lambda heard: admission_response(heard, False)
    await assert_rejected(api.configmaps.create(config_map()), 400)
    assert metric_samples(api, f"{WEBHOOK}fail_open_count", "name", "type") == {("hook.example.org", step): 1}
    assert metric_samples(api, f"{WEBHOOK}request_total", "code", "rejected") == {
        ("500", "false"): 1,
        ("400", "true"): 1,
    }


@pytest.mark.parametrize("kind", ["Mutating", "Validating"])
@pytest.mark.parametrize("on_failure", ["Fail", "Ignore"])
@scene("hooked")
async def test_call_cancelled_by_the_client_is_not_counted_as_a_webhook_failure(api, server, *, kind, on_failure):
    asked, given_up = asyncio.Event(), asyncio.Event()

    async def failing_late(heard):
        asked.set()
        await given_up.wait()
        return 500, {}

    await install_webhooks(api, kind, make_webhook(server, failurePolicy=on_failure))
    server.answer = failing_late
    call = asyncio.create_task(api.configmaps.create(config_map("given-up")))
    await asked.wait()
    call.cancel()
    server.answer = admission_response
    await api.configmaps.create(config_map("meanwhile"))
    given_up.set()
    await api.configmaps.create(config_map("later"))
    assert metric_samples(api, f"{WEBHOOK}request_total", "code", "rejected") == {("200", "false"): 2}
    assert not metric_samples(api, f"{WEBHOOK}rejection_count") and not metric_samples(
        api, f"{WEBHOOK}fail_open_count"
    )


@scene("hooked")
async def test_a_patch_that_does_not_apply_is_counted_as_the_servers_error(api, server):
    await install_webhooks(api, "Mutating", make_webhook(server, failurePolicy="Ignore"))
    server.answer = lambda heard: admission_response(heard, patch=[{"op": "remove", "path": "/data/absent"}])
    await assert_rejected(api.configmaps.create(config_map()), 500)
    found = metric_samples(api, f"{WEBHOOK}rejection_count", "error_type", "rejection_code")
    assert found == {("apiserver_internal_error", "0"): 1}


@scene("with_api")
async def test_policies_checks_are_counted_by_action_with_the_time_they_took(api):
    await install_policies(
        api,
        *(policy("true", "false"), binding(actions=("Deny", "Audit")), binding(name="w", actions=("Warn",))),
        *(policy("object.absent == 1", name="lax", failurePolicy="Ignore"), binding("lax", "l")),
    )
    await assert_rejected(api.configmaps.create(config_map()), 422)
    rows = [("p", "b", "deny"), ("p", "b", "audit"), ("p", "w", "warn"), ("lax", "l", "allow")]
    labels = ("policy", "policy_binding", "enforcement_action", "error_type")
    assert metric_samples(api, f"{CHECK}total", *labels) == {(*row, "invalid_error"): 1 for row in rows}
    seconds = metric_samples(api, f"{CHECK}duration_seconds_sum", *labels)
    assert len(seconds) == len(rows) and min(seconds.values()) > 0
    steps = metric_samples(
        api, "apiserver_admission_step_admission_duration_seconds_count", "type", "operation", "rejected"
    )
    assert steps["validate", "CREATE", "true"] == 1
    assert steps["admit", "CREATE", "false"] > 5


def test_webhook_name_label_cardinality_is_bounded():
    metrics = AdmissionMetrics(RealClock())
    for number in (*range(MAX_LABEL_VALUES + 5), 0):
        metrics.observe_webhook_call(f"h{number}", "admit", "CREATE", WebhookCallOutcome(fails_open=True), 0.1)
    lines = render_body(metrics.metric_families()).decode().splitlines()
    assert f'{WEBHOOK}fail_open_count{{name="other",type="admit"}} 5' in lines
    assert f'{WEBHOOK}fail_open_count{{name="h0",type="admit"}} 2' in lines

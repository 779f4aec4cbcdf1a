"""ApiFault's defaults, validation and columns."""

import pytest

from argosy._kube.kinds.chaos.api_fault import API_FAULT

ERROR = {"status": {"code": 500}}


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, "spec.effect: Required value: set one of status, delay"),
        ({"effect": {**ERROR, "watchDrop": {}}}, "this one has status and watchDrop"),
        ({"effect": {"status": {"code": 404}}}, "must be an error that a cluster can return for a valid request"),
        ({"effect": {"status": {"code": 410}}}, "use the effect watchExpire"),
        ({"effect": {"status": {"code": 403, "retryAfterSeconds": 1}}}, "a 403 response has no Retry-After"),
        ({"effect": {"status": {"code": 409}}, "match": {"verbs": ["create"]}}, "a 409 conflict applies only to"),
        ({"effect": {"loseResponse": {}}, "match": {"verbs": ["get"]}}, "loseResponse applies only to create"),
        ({"effect": {"watchDrop": {}}, "match": {"verbs": ["list"]}}, "watchDrop applies only to watch"),
        ({"effect": {"delay": {}}}, "spec.effect.delay.duration: Required value"),
        ({"effect": {"watchLag": {"duration": "5"}}}, "must be a positive duration with a unit"),
        ({"effect": {"watchStall": {"then": "Skip"}}}, 'Unsupported value: "Skip"'),
        ({"effect": {"staleRead": {"resourceVersion": "0"}}}, "must be a positive number"),
        ({"effect": {"cutOff": {}}}, "cutOff needs a client"),
        ({"effect": {"cutOff": {}}, "match": {"users": ["u"]}, "trigger": {"count": 2}}, "cutOff fires once"),
        ({"effect": ERROR, "match": {"events": ["ADDED"]}}, "events apply only to watchLag"),
        ({"effect": ERROR, "match": {"verbs": ["post"]}}, "must be one of create"),
        ({"effect": ERROR, "match": {"serviceAccounts": ["operator"]}}, "must be NAMESPACE/NAME"),
        ({"effect": ERROR, "match": {"resources": ["apps/v1/deployments"]}}, "must be NAME[.GROUP][/SUBRESOURCE]"),
        ({"effect": ERROR, "match": {"resources": ["apifaults"]}}, "requests for faults are never affected"),
        ({"effect": ERROR, "match": {"resources": ["pods/exec"]}}, "do not apply to streaming"),
        ({"effect": ERROR, "match": {"users": [""]}}, "must not be empty"),
        ({"effect": ERROR, "trigger": {"nth": 0}}, "must be at least 1"),
        ({"effect": ERROR, "trigger": {"probability": 50}}, "must be more than 0 and at most 1"),
        ({"effect": ERROR, "trigger": {"seed": 1}}, "no effect without a probability"),
    ],
)
def test_what_a_cluster_cannot_do_is_rejected_by_name(spec, expected) -> None:
    (error,) = API_FAULT.validate({"spec": spec})
    assert expected in str(error)


def test_defaults_and_columns() -> None:
    match = {"serviceAccounts": ["ns/op"], "verbs": ["get"], "resources": ["pods"], "namespaces": ["a"]}
    fault = {
        "metadata": {"name": "f"},
        "spec": {"match": match, "trigger": {"nth": 2}, "effect": {"status": {"code": 429}}},
    }
    API_FAULT.default(fault)
    API_FAULT.prepare_create(fault)
    assert API_FAULT.validate(fault) == []
    assert (fault["spec"]["trigger"]["count"], fault["spec"]["effect"]["status"]["retryAfterSeconds"]) == (1, 1)
    cells = [column.value(fault, 0.0) for column in API_FAULT.columns[:-1]]
    assert cells == ["status 429", "ns/op", "get pods in a", "Pending", 0, 0]

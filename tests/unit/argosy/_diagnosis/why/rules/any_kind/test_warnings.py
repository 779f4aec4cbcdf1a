"""Test that no diagnosis contradicts a controller's current warning, and that an outdated one is ignored."""

import pytest

from tests.unit.argosy._diagnosis.why.objects import (
    build_object,
    causes_of,
    condition,
    event,
    explain_first,
    node,
    pod,
    timestamp_ago,
)

DATABASE = build_object(
    "Database", "db", metadata={"resourceVersion": "7"}, status={"conditions": [condition("Ready")]}
)
WARNED = ["its last event is a warning: Broken"]


def test_recent_warning_outweighs_a_good_status() -> None:
    assert causes_of(explain_first(DATABASE, event(DATABASE, "Broken", "no disk"))) == WARNED
    by_another = event(DATABASE, "Synced", "", 1, type="Normal", source={"component": "other"})
    assert causes_of(explain_first(DATABASE, event(DATABASE, "Broken", "no disk"), by_another)) == WARNED


@pytest.mark.parametrize(
    "events",
    [
        [event(DATABASE, "Broken", "from before it became ready", 40)],
        [event(DATABASE, "Broken", "from before its last write", metadata={"resourceVersion": "6"})],
        [event(DATABASE, "Broken", "no disk"), event(DATABASE, "Synced", "", 1, type="Normal")],
        [event(DATABASE, "Broken", "the object has been modified; please apply your changes")],
    ],
)
def test_superseded_warning_is_ignored(events: list[dict]) -> None:
    assert explain_first(DATABASE, *events).is_healthy


def test_warning_expires_and_ends_with_a_change() -> None:
    settings = build_object("ConfigMap", "rules")
    assert causes_of(explain_first(settings, event(settings, "Broken", "bad rule", 200))) == WARNED
    assert not explain_first(settings, event(settings, "Broken", "bad rule", 900)).findings
    edited = build_object("ConfigMap", "rules", metadata={"managedFields": [{"time": timestamp_ago(100)}]})
    assert not explain_first(edited, event(settings, "Broken", "bad rule", 200)).findings


@pytest.mark.parametrize(
    "objects",
    [
        [
            build_object("Ingress", "shop", spec={"ingressClassName": "alb"}),
            build_object("IngressClass", "alb", spec={"controller": "ingress.k8s.aws/alb"}),
        ],
        [build_object("Ingress", "shop", spec={})],
        [
            build_object(
                "Service", "web", spec={"type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": 80}]}
            ),
            pod(),
        ],
        [build_object("Database", "db", metadata={"generation": 2}, status={"observedGeneration": 1})],
    ],
)
def test_controller_that_has_warned_is_not_called_absent(objects: list[dict]) -> None:
    assert [each.reason for each in explain_first(*objects).findings] == ["no_controller"]
    assert causes_of(explain_first(*objects, event(objects[0], "Broken", "no subnet"))) == WARNED


def test_past_trouble_of_a_node_is_only_mentioned() -> None:
    told = explain_first(node(), event(node(), "SystemOOM", "victim process: java"))
    assert told.is_healthy and told.summary == "Ready; 5s ago it had a warning: victim process: java"

"""Tests for the defaults of a KEDA ScaledObject."""

from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import parse_keda_scaled_object
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import scaled_object


def test_scaledobject_defaults_match_keda() -> None:
    wanted = parse_keda_scaled_object(scaled_object())
    assert (wanted.polling_s, wanted.limits.min_replicas, wanted.limits.max_replicas) == (30, 0, 100)
    assert (wanted.limits.cooldown_s, wanted.limits.initial_cooldown_s) == (300, 0)
    assert wanted.target == {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}

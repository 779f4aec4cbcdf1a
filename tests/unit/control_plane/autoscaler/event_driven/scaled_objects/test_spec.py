"""Tests for the defaults of a KEDA ScaledObject."""

from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import of_keda
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import scaled


def test_scaledobject_defaults_match_keda() -> None:
    wanted = of_keda(scaled())
    assert (wanted.polling_s, wanted.limits.least, wanted.limits.most) == (30, 0, 100)
    assert (wanted.limits.cooldown_s, wanted.limits.initial_cooldown_s) == (300, 0)
    assert wanted.target == {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}

"""Test the diagnosis of HPAs and VPAs."""

import pytest

from argosy._diagnosis.why import Snapshot
from argosy._diagnosis.why.diagnosis import list_unchecked
from tests.unit.argosy._diagnosis.why.objects import NOW, SERVED, build_object, causes_of, condition, explain_first

WEB = build_object("Deployment", "web", spec={"template": {"spec": {"containers": [{"name": "app"}]}}})


def hpa(name: str = "web", target: str = "web", api_version: str = "apps/v1") -> dict:
    spec = {"scaleTargetRef": {"apiVersion": api_version, "kind": "Deployment", "name": target}}
    return build_object(
        "HorizontalPodAutoscaler", name, spec=spec, status={"conditions": [condition("ScalingActive")]}
    )


def vpa(*conditions: dict, name: str = "web", target: str = "web", **spec: object) -> dict:
    status = {
        "conditions": list(conditions) or [condition("RecommendationProvided")],
        "recommendation": {"containerRecommendations": [{"containerName": "app"}]},
    }
    reference = {"kind": "Deployment", "name": target}
    return build_object("VerticalPodAutoscaler", name, spec={"targetRef": reference, **spec}, status=status)


@pytest.mark.parametrize(
    ("objects", "cause"),
    [
        ([hpa(target="wbe")], "its target Deployment wbe does not exist"),
        ([vpa(target="wbe")], "its target Deployment wbe does not exist"),
        (
            [hpa(api_version="extensions/v1beta1")],
            "its target's kind Deployment is not served in the API group of extensions/v1beta1",
        ),
        ([hpa(), hpa("second")], "its target is also the target of horizontalpodautoscaler/second"),
        ([vpa(condition("ConfigUnsupported"))], "ConfigUnsupported is True"),
        ([vpa(condition("RecommendationProvided"), condition("UpdatesHeld"))], "UpdatesHeld is True"),
        ([vpa(condition("RecommendationProvided", "False"))], "it has no recommendation"),
        (
            [vpa(resourcePolicy={"containerPolicies": [{"containerName": "ap"}, {"containerName": "*"}]})],
            "its policy for container ap matches no container of its target",
        ),
    ],
)
def test_mistake_is_named(objects: list[dict], cause: str) -> None:
    assert causes_of(explain_first(*objects, WEB, served=SERVED)) == [cause]


@pytest.mark.parametrize(
    "objects",
    [
        [hpa()],
        [hpa(api_version="apps/v1beta1")],
        [vpa(), hpa(), vpa(name="advice", updatePolicy={"updateMode": "Off"})],
    ],
)
def test_correct_autoscaler_is_healthy(objects: list[dict]) -> None:
    assert explain_first(*objects, WEB, served=SERVED).is_healthy


def test_what_no_controller_has_judged_is_listed_as_not_checked() -> None:
    other = build_object("Application", "shop") | {"apiVersion": "app.k8s.io/v1beta1"}
    event = build_object("Event", "shop.1") | {"apiVersion": "events.k8s.io/v1"}
    snapshot = Snapshot([hpa() | {"status": {}}, other, event], now=NOW)
    assert list_unchecked(snapshot, "shop") == ["application.app.k8s.io/shop", "horizontalpodautoscaler/web"]

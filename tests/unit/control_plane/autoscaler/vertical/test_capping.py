"""Tests for capping recommendations by LimitRanges, policies and limits, and for not evicting pods that cannot get
more.
"""

from typing import Any

import pytest

from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.capping import cap_recommendations
from argosy.control_plane.autoscaler.vertical.pod_patch import compute_new_resources
from argosy.control_plane.autoscaler.vertical.update_priority import (
    compute_update_priority,
    meets_eviction_requirements,
    should_update,
)

NOW = 1_700_000_000.0


def pod(*containers: JsonObject, **annotations: str) -> JsonObject:
    named = [{"name": f"c{index}", "resources": resources} for index, resources in enumerate(containers)]
    return {
        "metadata": {"name": "p", "namespace": "default", "annotations": annotations},
        "spec": {"containers": named},
        "status": {"startTime": rfc3339(NOW - 60)},
    }


def autoscaler(*cpus: str, **policy: Any) -> JsonObject:
    """Build a VPA that recommends exactly these CPU values for containers c0, c1 and so on."""
    recommended = [
        {"containerName": f"c{index}", **{part: {"cpu": cpu} for part in ("lowerBound", "target", "upperBound")}}
        for index, cpu in enumerate(cpus)
    ]
    return {
        "spec": {"resourcePolicy": {"containerPolicies": [{"containerName": "*", **policy}]}},
        "status": {"recommendation": {"containerRecommendations": recommended}},
    }


def limit_range(kind: str, **bounds: JsonObject) -> JsonObject:
    return {"spec": {"limits": [{"type": kind, **bounds}]}}


RESOURCES = {"requests": {"cpu": "100m"}, "limits": {"cpu": "300m"}}
"""Resources whose limit is three times the request."""


@pytest.mark.parametrize(
    ("containers", "recommended", "item", "expected"),
    [
        (1, "200m", limit_range("Container", max={"cpu": "300m"}), "100m"),
        (1, "50m", limit_range("Container", min={"cpu": "100m"}), "100m"),
        (1, "200m", limit_range("Container", max={"cpu": "2"}), "200m"),
        (2, "200m", limit_range("Pod", max={"cpu": "600m"}), "100m"),
        (2, "50m", limit_range("Pod", min={"cpu": "200m"}), "100m"),
        (2, "200m", limit_range("Pod", max={"cpu": "2"}), "200m"),
        (1, "200m", limit_range("PersistentVolumeClaim", max={"cpu": "1m"}), "200m"),
    ],
)
def test_limit_ranges_cap_recommendations_without_causing_evictions(
    containers: int, recommended: str, item: JsonObject, expected: str
) -> None:
    made, wish = pod(*[RESOURCES] * containers), autoscaler(*[recommended] * containers)
    found = cap_recommendations(made, wish, [item])
    assert [each["target"] for each in found] == [{"cpu": expected}] * containers
    assert should_update(made, compute_update_priority(made, found), NOW) == (expected != "100m")
    for requests, limits in compute_new_resources(made, wish, [item]).values():
        assert (requests, limits) == ({"cpu": expected}, {"cpu": f"{3 * int(expected[:-1])}m"})


def test_multiple_limit_ranges_all_apply() -> None:
    ranges = [limit_range("Container", max={"cpu": "900m"}), limit_range("Container", max={"cpu": "600m"})]
    assert cap_recommendations(pod(RESOURCES), autoscaler("1"), ranges)[0]["target"] == {"cpu": "200m"}


def test_container_without_a_recommendation_counts_toward_the_pod_limit() -> None:
    found = cap_recommendations(
        pod(RESOURCES, RESOURCES), autoscaler("300m"), [limit_range("Pod", max={"cpu": "600m"})]
    )
    assert [item["target"]["cpu"] for item in found] == ["150m", "50m"]


def test_requests_only_pod_at_its_limit_is_not_evicted() -> None:
    """A container at its limit is recommended 15 % more, which only a higher limit could provide."""
    full = {"requests": {"cpu": "100m"}, "limits": {"cpu": "100m"}}
    made, wish = pod(full), autoscaler("115m", controlledValues="RequestsOnly")
    found = cap_recommendations(made, wish, ())
    assert found[0]["lowerBound"] == {"cpu": "100m"}
    assert not should_update(made, compute_update_priority(made, found), NOW)


def test_current_policy_caps_an_older_recommendation() -> None:
    made = pod({"requests": {"cpu": "100m"}})
    assert cap_recommendations(made, autoscaler("2", maxAllowed={"cpu": "1"}), ())[0]["target"] == {"cpu": "1"}
    assert cap_recommendations(made, autoscaler("2", minAllowed={"cpu": "3"}), ())[0]["target"] == {"cpu": "3"}


def test_capped_quantities_keep_the_format_of_their_source() -> None:
    made, wish = pod({"requests": {"memory": "100Mi"}, "limits": {"memory": "200Mi"}}), autoscaler("1")
    recommended = wish["status"]["recommendation"]["containerRecommendations"][0]
    for text, item, expected in (
        ("200Mi", {}, ("200Mi", "400Mi")),
        ("209715200", {}, ("209715200", "400Mi")),
        ("1Gi", {"max": {"memory": "500Mi"}}, ("250Mi", "500Mi")),
    ):
        recommended["target"] = {"memory": text}
        ((requests, limits),) = compute_new_resources(made, wish, [limit_range("Container", **item)]).values()
        assert (requests["memory"], limits["memory"]) == expected


def test_containers_injected_after_the_webhook_are_ignored() -> None:
    asked = {"requests": {"cpu": "100m"}}
    wish = autoscaler("100m", "5")
    for noted, expected in (({}, True), ({"vpaObservedContainers": "c0"}, False)):
        made = pod(asked, asked, **noted)
        assert (
            should_update(made, compute_update_priority(made, cap_recommendations(made, wish, ())), NOW) is expected
        )


@pytest.mark.parametrize(
    ("recommended", "change", "expected"),
    [
        ("200m", "TargetHigherThanRequests", True),
        ("50m", "TargetHigherThanRequests", False),
        ("50m", "TargetLowerThanRequests", True),
        ("100m", "TargetLowerThanRequests", False),
    ],
)
def test_eviction_requirements(recommended: str, change: str, expected: bool) -> None:
    made = pod({"requests": {"cpu": "100m", "memory": "1Mi"}})
    found = cap_recommendations(made, autoscaler(recommended), ())
    assert meets_eviction_requirements(made, found, [{"resources": ["cpu"], "changeRequirement": change}]) is expected
    assert meets_eviction_requirements(made, found, [])

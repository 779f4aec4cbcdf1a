"""Test the ResourceQuota usage that is computed for objects."""

import pytest

from argosy._kube.kinds.core.resource_quota import RESOURCE_QUOTA
from argosy._kube.scheduling import quota


def pod(*containers, **spec):
    made = [{"name": f"c{i}", "resources": resources} for i, resources in enumerate(containers)]
    return {"kind": "Pod", "metadata": {"name": "p"}, "spec": {"containers": made, **spec}}


def quota_usage(group, plural, obj):
    return {name: str(value) for name, value in quota.object_usage(group, plural, obj, 1000.0).items()}


def test_pod_usage_sums_container_requests_and_limits():
    ask = {"requests": {"cpu": "100m", "memory": "1Gi", "example.org/gpu": "2"}, "limits": {"cpu": "1"}}
    assert quota_usage("", "pods", pod(ask, ask)) == {
        "count/pods": "1",
        "pods": "1",
        "cpu": "200m",
        "requests.cpu": "200m",
        "limits.cpu": "2",
        "memory": "2Gi",
        "requests.memory": "2Gi",
        "requests.example.org/gpu": "4",
    }


def test_init_containers_and_sidecars_count_at_the_peak():
    def asks(cpu, **rest):
        return {"name": "i", "resources": {"requests": {"cpu": cpu}}, **rest}

    sidecar = asks("2", restartPolicy="Always")
    made = pod({"requests": {"cpu": "1"}}, initContainers=[sidecar, asks("3")], overhead={"cpu": "100m"})
    assert quota_usage("", "pods", made)["cpu"] == "5100m"
    made = pod({"requests": {"cpu": "1"}}, initContainers=[sidecar])
    assert quota_usage("", "pods", made)["cpu"] == "3"


def test_terminated_pods_use_only_the_object_count():
    for status in ("Succeeded", "Failed"):
        assert quota_usage("", "pods", {**pod({}), "status": {"phase": status}}) == {"count/pods": "1"}
    going = pod({})
    going["metadata"] |= {"deletionTimestamp": "1970-01-01T00:16:00Z", "deletionGracePeriodSeconds": 30}
    assert quota_usage("", "pods", going) == {"count/pods": "1"}
    going["metadata"]["deletionTimestamp"] = "1970-01-01T00:17:00Z"
    assert quota_usage("", "pods", going)["pods"] == "1"


def test_services_and_claims():
    ports = [{"port": 1, "nodePort": 30001}, {"port": 2}]
    found = quota_usage("", "services", {"spec": {"type": "LoadBalancer", "ports": ports}})
    assert (found["services.loadbalancers"], found["services.nodeports"]) == ("1", "2")
    bare = {"spec": {"type": "LoadBalancer", "ports": ports, "allocateLoadBalancerNodePorts": False}}
    assert quota_usage("", "services", bare)["services.nodeports"] == "1"
    assert quota_usage("", "services", {"spec": {"ports": ports}})["services.nodeports"] == "0"
    claim = {"spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "3Gi"}}}}
    grown = {**claim, "status": {"allocatedResources": {"storage": "4Gi"}}}
    assert quota_usage("", "persistentvolumeclaims", grown)["requests.storage"] == "4Gi"
    assert quota_usage("", "persistentvolumeclaims", claim) == {
        "count/persistentvolumeclaims": "1",
        "persistentvolumeclaims": "1",
        "requests.storage": "3Gi",
        "fast.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
        "fast.storageclass.storage.k8s.io/requests.storage": "3Gi",
    }
    assert quota_usage("", "secrets", {}) == {"count/secrets": "1", "secrets": "1"}
    assert quota_usage("example.org", "widgets", {}) == {"count/widgets.example.org": "1"}


@pytest.mark.parametrize(
    ("name", "about"),
    [
        ("pods", "pods"), ("cpu", "pods"), ("requests.memory", "pods"), ("limits.cpu", "pods"),
        ("requests.example.org/gpu", "pods"), ("hugepages-2Mi", "pods"), ("requests.hugepages-2Mi", "pods"),
        ("count/pods", "pods"), ("services.nodeports", "services"), ("requests.storage", "persistentvolumeclaims"),
        ("fast.storageclass.storage.k8s.io/requests.storage", "persistentvolumeclaims"), ("secrets", "secrets"),
    ],
)  # fmt: skip
def test_each_quota_name_tracks_one_resource(name, about):
    kinds = ("pods", "services", "persistentvolumeclaims", "secrets", "configmaps")
    assert [plural for plural in kinds if quota.counts_toward_quota(name, "", plural)] == [about]


def is_in_scope(made, *scopes, **selector):
    spec = {"scopes": list(scopes)}
    if selector:
        spec["scopeSelector"] = {"matchExpressions": [{"scopeName": "PriorityClass", **selector}]}
    return quota.matches_scopes({"spec": spec}, "", "pods", made)


def test_scopes_choose_pods():
    best, burst = pod({}), pod({"requests": {"cpu": "1"}})
    ending, classy = pod({}, activeDeadlineSeconds=5), pod({}, priorityClassName="high")
    assert (
        is_in_scope(best)
        and is_in_scope(best, "BestEffort", "NotTerminating")
        and not is_in_scope(best, "NotBestEffort")
    )
    assert is_in_scope(burst, "NotBestEffort") and not is_in_scope(burst, "BestEffort")
    assert is_in_scope(ending, "Terminating") and not is_in_scope(ending, "NotTerminating")
    assert is_in_scope(classy, "PriorityClass") and not is_in_scope(best, "PriorityClass")
    assert is_in_scope(classy, operator="In", values=["high"]) and not is_in_scope(
        classy, operator="NotIn", values=["high"]
    )
    assert is_in_scope(best, operator="DoesNotExist") and not is_in_scope(best, operator="In", values=["high"])
    term = {"podAffinityTerm": {"namespaces": ["x"]}}
    far = pod({}, affinity={"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}})
    assert is_in_scope(far, "CrossNamespacePodAffinity") and not is_in_scope(best, "CrossNamespacePodAffinity")
    assert not quota.matches_scopes({"spec": {"scopes": ["BestEffort"]}}, "", "secrets", {})


def test_missing_container_requests_and_limits_are_listed():
    made = pod({"requests": {"cpu": "1"}}, {})
    names = ["requests.cpu", "limits.memory", "pods", "requests.ephemeral-storage"]
    assert (
        quota.missing_resources_message(made, names) == "must specify limits.memory for: c0,c1; requests.cpu for: c1"
    )
    assert quota.missing_resources_message(pod({"requests": {"cpu": "1"}}), ["cpu"]) == ""


def test_pod_level_resources_satisfy_required_requests_and_limits():
    made = pod({})
    made["spec"]["resources"] = {"limits": {"memory": "1Gi"}}
    assert quota.missing_resources_message(made, ["requests.cpu", "limits.memory"]) == ""
    made["spec"]["resources"] = {"limits": {}}
    assert quota.missing_resources_message(made, ["requests.cpu"]) == "must specify requests.cpu for: c0"


def test_charging():
    full = {"status": {"hard": {"pods": "2", "cpu": "1"}, "used": {"pods": "1", "cpu": "800m"}}}
    one = {"pods": quota.ONE, "cpu": quota.quantity.parse("300m"), "memory": quota.ONE}
    new, exceeded = quota.add_usage(full, one)
    assert quota.format_amounts(new) == "cpu=1100m,pods=2"
    assert {name: tuple(map(str, values)) for name, values in exceeded.items()} == {"cpu": ("300m", "800m", "1")}
    assert quota.is_usage_lower(full, {"pods": "0"}) and not quota.is_usage_lower(full, {"pods": "1", "cpu": "900m"})


@pytest.mark.parametrize(
    ("spec", "said"),
    [
        ({"hard": {"nonsense": "1"}}, "must be a standard resource for quota"),
        ({"scopes": ["Nowhere"]}, "unsupported scope"),
        ({"scopes": ["BestEffort", "NotBestEffort"], "hard": {"pods": "1"}}, "conflicting scopes"),
        ({"scopes": ["BestEffort"], "hard": {"cpu": "1"}}, "unsupported scope applied to resource"),
        ({"scopes": ["Terminating"], "hard": {"secrets": "1"}}, "unsupported scope applied to resource"),
        (
            {"scopeSelector": {"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In"}]}},
            "must be at least one value",
        ),
        (
            {"scopeSelector": {"matchExpressions": [{"scopeName": "BestEffort", "operator": "In", "values": ["x"]}]}},
            "must be 'Exists' when scope is any of",
        ),
        (
            {
                "scopeSelector": {
                    "matchExpressions": [
                        {"scopeName": "Terminating", "operator": "Exists"},
                        {"scopeName": "NotTerminating", "operator": "Exists"},
                    ]
                },
            },
            "conflicting scopes",
        ),
        ({"scopes": ["Terminating"], "hard": {"requests.ephemeral-storage": "1"}}, "unsupported scope applied"),
        ({"scopes": ["VolumeAttributesClass"], "hard": {"pods": "1"}}, "unsupported scope applied"),
        ({"hard": {"requests.pods": "1"}}, "must be a standard resource type or fully qualified"),
        ({"hard": {"secrets": "1500m"}}, "must be an integer"),
    ],
)
def test_bad_quotas_are_refused(spec, said):
    assert any(said in str(failure) for failure in RESOURCE_QUOTA.validate({"spec": spec}))


def test_scoped_quota_accepts_counts_and_extended_resources():
    fine = {"scopes": ["Terminating"], "hard": {"pods": "1", "count/secrets": "1", "requests.example.com/gpu": "1"}}
    assert RESOURCE_QUOTA.validate({"spec": fine}) == []
    claims = {"scopes": ["VolumeAttributesClass"], "hard": {"persistentvolumeclaims": "1", "requests.storage": "1Gi"}}
    assert RESOURCE_QUOTA.validate({"spec": claims}) == []


def test_volume_attributes_class_scope_matches_current_and_target_class():
    def chosen(claim, operator="Exists", *values):
        selector = {"scopeName": "VolumeAttributesClass", "operator": operator, "values": list(values)}
        spec = {"scopeSelector": {"matchExpressions": [selector]}}
        return quota.matches_scopes({"spec": spec}, "", "persistentvolumeclaims", claim)

    bare, fast = {"spec": {}}, {"spec": {"volumeAttributesClassName": "fast"}}
    changing = {**fast, "status": {"currentVolumeAttributesClassName": "slow"}}
    assert chosen(fast) and not chosen(bare)
    assert chosen(bare, "DoesNotExist") and not chosen(fast, "DoesNotExist")
    assert chosen(fast, "In", "fast") and not chosen(fast, "In", "slow") and chosen(changing, "In", "slow")
    assert chosen(bare, "NotIn", "fast") and not chosen(fast, "NotIn", "fast")
    assert not quota.matches_scopes({"spec": {"scopes": ["VolumeAttributesClass"]}}, "", "pods", pod({}))
    assert not quota.matches_scopes({"spec": {"scopes": ["Terminating"]}}, "", "persistentvolumeclaims", fast)


def test_resizing_pod_is_charged_the_larger_of_spec_and_status():
    made = pod({"requests": {"cpu": "1"}, "limits": {"cpu": "1"}})
    held = {"requests": {"cpu": "3"}, "limits": {"cpu": "4"}}
    status = {"name": "c0", "allocatedResources": {"cpu": "2"}, "resources": held}
    made["status"] = {"containerStatuses": [status]}
    assert (quota_usage("", "pods", made)["cpu"], quota_usage("", "pods", made)["limits.cpu"]) == ("3", "4")
    larger = pod({"requests": {"cpu": "8"}, "limits": {"cpu": "9"}})
    larger["status"] = made["status"]
    assert (quota_usage("", "pods", larger)["cpu"], quota_usage("", "pods", larger)["limits.cpu"]) == ("8", "9")
    never = [{"type": "PodResizePending", "status": "True", "reason": "Infeasible"}]
    larger["status"] = {**made["status"], "conditions": never}
    assert (quota_usage("", "pods", larger)["cpu"], quota_usage("", "pods", larger)["limits.cpu"]) == ("3", "4")

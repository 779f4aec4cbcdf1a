# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test that core, workload and autoscaling kinds return exactly upstream's validation errors."""

import json

import pytest

from argosy._kube.kinds import KINDS

NAME_PART = "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')"


SUBDOMAIN = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')"


LABEL = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"


WRONG = [
    (
        "autoscaling",
        "horizontalpodautoscalers",
        '{"spec": {"maxReplicas": 1, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}, "behavior": {"scaleUp": {"policies": [{"value": 1, "periodSeconds": 1}]}}, "metrics": [{"type": "ContainerResource", "containerResource": {"name": "cpu", "container": "A b", "target": {"averageUtilization": 5}}}]}}',
        [
            f'spec.metrics[0].containerResource.container: Invalid value: "A b": {LABEL}',
            "spec.metrics[0].containerResource.target.type: Required value: must specify a metric target type",
            'spec.metrics[0].containerResource.target.type: Invalid value: "": must be either Utilization, Value, or AverageValue',
            'spec.behavior.scaleUp.policies[0].type: Unsupported value: "": supported values: "Percent", "Pods"',
        ],
    ),
    (
        "",
        "podtemplates",
        '{"template": {"spec": {"preemptionPolicy": "", "runtimeClassName": "", "containers": [{"name": "c", "image": "i"}]}}}',
        [
            f'template.spec.runtimeClassName: Invalid value: "": {SUBDOMAIN}',
            "template.spec.preemptionPolicy: Required value",
        ],
    ),
    (
        "",
        "podtemplates",
        '{"template": {"spec": {"volumes": [{"name": "a", "emptyDir": {}, "cephfs": {"monitors": ["a"]}}], "containers": [{"name": "c", "image": "i"}]}}}',
        ["template.spec.volumes[0].cephFS: Forbidden: may not specify more than 1 volume type"],
    ),
    (
        "",
        "podtemplates",
        '{"template": {"spec": {"resources": {"limits": {"tcp": "1"}}, "containers": [{"name": "c", "image": "i"}]}}}',
        [
            'template.spec.resources.limits[tcp]: Invalid value: "tcp": must be a standard resource type or fully qualified'
        ],
    ),
    (
        "storage.k8s.io",
        "csinodes",
        '{"spec": {"drivers": [{"name": "a", "nodeID": "b", "topologyKeys": [""]}]}}',
        [
            "spec.drivers[0]: Required value",
            'spec.drivers[0]: Invalid value: "": name part must be non-empty',
            f'spec.drivers[0]: Invalid value: "": {NAME_PART}',
        ],
    ),
    (
        "",
        "nodes",
        '{"spec": {"podCIDRs": ["0", "10.0.0.0/24"]}}',
        [
            'spec.podCIDRs[0]: Invalid value: "0": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
            "spec.podCIDRs: Internal error: invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[0]: <nil> (invalid CIDR address: 0)",
            'spec.podCIDRs: Invalid value: ["0","10.0.0.0/24"]: may specify no more than one CIDR for each IP family',
        ],
    ),
    (
        "resource.k8s.io",
        "resourceclaimtemplates",
        '{"spec": {"metadata": {"deletionGracePeriodSeconds": 0, "ownerReferences": [], "generation": 0, "name": ""}, "spec": {"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "c"}}]}}}}',
        [
            "spec.metadata.deletionGracePeriodSeconds: Forbidden: cannot be set",
            "spec.metadata.ownerReferences: Forbidden: cannot be set",
        ],
    ),
    (
        "discovery.k8s.io",
        "endpointslices",
        '{"addressType": "IPv4", "ports": [{"protocol": ""}]}',
        ['ports[0].protocol: Unsupported value: "": supported values: "SCTP", "TCP", "UDP"'],
    ),
    (
        "autoscaling",
        "horizontalpodautoscalers",
        '{"spec": {"maxReplicas": 1, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}, "metrics": [{"type": "ContainerResource", "containerResource": {"name": "web", "container": "c", "target": {"type": "Utilization", "averageUtilization": 5}}}]}}',
        [
            'spec.metrics[0].containerResource.name: Invalid value: "web": must be a standard resource for containers',
            'spec.metrics[0].containerResource.name: Invalid value: "web": must be a standard resource type or fully qualified',
        ],
    ),
    (
        "",
        "services",
        '{"spec": {"ports": [{"port": 80}], "internalTrafficPolicy": ""}}',
        ['spec.internalTrafficPolicy: Unsupported value: "": supported values: "Cluster", "Local"'],
    ),
    (
        "",
        "persistentvolumeclaims",
        '{"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "dataSource": {"kind": "PersistentVolumeClaim", "name": "a"}, "dataSourceRef": {"kind": "PersistentVolumeClaim", "name": "b"}}}',
        ["spec: Invalid value: {}: must match dataSourceRef"],
    ),
    (
        "node.k8s.io",
        "runtimeclasses",
        '{"handler": "a", "overhead": {"podFixed": {"example.com/a b": "1"}}}',
        [
            """overhead.limits[example.com/a b]: Invalid value: "example.com/a b": doesn't follow extended resource name standard""",
            f'overhead.limits[example.com/a b]: Invalid value: "example.com/a b": {NAME_PART}',
        ],
    ),
    (
        "",
        "resourcequotas",
        '{"spec": {"hard": {"/x": "100m"}}}',
        ['spec.hard[/x]: Invalid value: "/x": prefix part must be non-empty'],
    ),
    (
        "storage.k8s.io",
        "volumeattachments",
        '{"spec": {"attacher": "a", "nodeName": "n", "source": {"persistentVolumeName": "A", "inlineVolumeSpec": {}}}}',
        [
            f'spec.source.persistentVolumeName: Invalid value: "A": {SUBDOMAIN}',
            "spec.source: Forbidden: must specify exactly one of inlineVolumeSpec and persistentVolumeName",
        ],
    ),
    (
        "",
        "limitranges",
        '{"spec": {"limits": [{"type": "Foo", "max": {"cpu": "1"}}, {"type": "Pod", "default": {"cpu": "1"}, "max": {"storage": "1"}}, {"type": "PersistentVolumeClaim"}]}}',
        [
            'spec.limits[0].type: Invalid value: "Foo": must be a standard limit type or fully qualified',
            "spec.limits[1].default: Forbidden: may not be specified when `type` is 'Pod'",
            'spec.limits[1].max[storage]: Invalid value: "storage": must be a standard resource for containers',
            "spec.limits[2].limits: Required value: either minimum or maximum storage value is required, but neither was provided",
        ],
    ),
    (
        "",
        "limitranges",
        '{"spec": {"limits": [{"type": "Container", "min": {"cpu": "2"}, "max": {"cpu": "1"}, "defaultRequest": {"cpu": "3"}, "maxLimitRequestRatio": {"cpu": "500m"}}]}}',
        [
            'spec.limits[0].defaultRequest[cpu]: Invalid value: "3": default request value 3 is greater than default limit value 1',
            'spec.limits[0].defaultRequest[cpu]: Invalid value: "3": default request value 3 is greater than max value 1',
            'spec.limits[0].default[cpu]: Invalid value: "2": min value 2 is greater than default value 1',
            'spec.limits[0].maxLimitRequestRatio[cpu]: Invalid value: "500m": ratio 500m is less than 1',
            'spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1',
        ],
    ),
    (
        "",
        "limitranges",
        '{"spec": {"limits": [{"type": "Container", "min": {"cpu": "1"}, "max": {"cpu": "2"}, "maxLimitRequestRatio": {"cpu": "3"}, "default": {"example.com/a": "1"}, "defaultRequest": {"example.com/a": "2"}}]}}',
        [
            'spec.limits[0].defaultRequest[example.com/a]: Invalid value: "2": default request value 2 is greater than default limit value 1',
            'spec.limits[0].defaultRequest[example.com/a]: Invalid value: "2": default value 1 must equal to defaultRequest value 2 in example.com/a',
            'spec.limits[0].maxLimitRequestRatio[cpu]: Invalid value: "3": ratio 3 is greater than max/min = 2.000000',
        ],
    ),
    (
        "",
        "nodes",
        '{"spec": {"podCIDR": "web", "taints": [{"key": "a b", "value": "-", "effect": "X"}]}, "status": {"capacity": {"cpu": "-1", "pods": "1500m"}}}',
        [
            'metadata.taints[0].effect: Unsupported value: "X": supported values: "NoSchedule", "PreferNoSchedule", "NoExecute"',
            "metadata.taints[0].key: Invalid value: \"a b\": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')",
            "metadata.taints[0].value: Invalid value: \"-\": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
            'spec.podCIDRs[0]: Invalid value: "web": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
            'status.allocatable.cpu: Invalid value: "-1": must be greater than or equal to 0',
            'status.allocatable.pods: Invalid value: "1500m": must be an integer',
            'status.capacity.cpu: Invalid value: "-1": must be greater than or equal to 0',
            'status.capacity.pods: Invalid value: "1500m": must be an integer',
        ],
    ),
    (
        "",
        "resourcequotas",
        '{"spec": {"scopes": ["Terminating", "Foo"], "hard": {"secrets": "100m", "foo": "1"}}}',
        [
            'spec.hard[foo]: Invalid value: "foo": must be a standard resource for quota',
            'spec.hard[foo]: Invalid value: "foo": must be a standard resource type or fully qualified',
            'spec.hard[secrets]: Invalid value: "100m": must be an integer',
            'spec.scopes: Invalid value: ["Terminating","Foo"]: unsupported scope',
            'spec.scopes: Invalid value: ["Terminating","Foo"]: unsupported scope applied to resource',
        ],
    ),
    (
        "",
        "resourcequotas",
        '{"spec": {"scopeSelector": {"matchExpressions": [{"scopeName": "BestEffort", "operator": "In", "values": ["x"]}, {"scopeName": "Foo", "operator": "X"}]}}}',
        [
            "spec.scopeSelector.matchExpressions.operator: Invalid value: \"In\": must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity",
            'spec.scopeSelector.matchExpressions.operator: Invalid value: "X": not a valid selector operator',
            'spec.scopeSelector.matchExpressions.scopeName: Invalid value: "Foo": unsupported scope',
        ],
    ),
    (
        "",
        "namespaces",
        '{"spec": {"finalizers": ["tcp"]}}',
        [
            'spec.finalizers: Invalid value: "tcp": name is neither a standard finalizer name nor is it fully qualified',
        ],
    ),
    (
        "",
        "endpoints",
        '{"subsets": [{"addresses": [{"ip": "web", "nodeName": ""}], "ports": [{"port": 0}]}]}',
        [
            'subsets[0].addresses[0].ip: Invalid value: "web": must be a valid IP address',
            'subsets[0].addresses[0].ip: Invalid value: "web": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)',
            "subsets[0].addresses[0].nodeName: Invalid value: \"\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
            "subsets[0].ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive",
        ],
    ),
    (
        "",
        "services",
        '{"spec": {"type": "Foo", "ports": [{"port": 80}], "loadBalancerSourceRanges": ["a"], "trafficDistribution": "X", "externalIPs": ["127.0.0.1"]}}',
        [
            "spec.LoadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'",
            'spec.LoadBalancerSourceRanges[0]: Invalid value: "a": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
            'spec.externalIPs[0]: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)',
            'spec.trafficDistribution: Unsupported value: "X": supported values: "PreferClose", "PreferSameZone", "PreferSameNode"',
            'spec.type: Unsupported value: "Foo": supported values: "ClusterIP", "ExternalName", "LoadBalancer", "NodePort"',
        ],
    ),
    (
        "",
        "services",
        '{"spec": {"ports": [{"port": 80}], "ipFamilyPolicy": "X", "ipFamilies": ["IPv5"], "sessionAffinity": "X"}}',
        [
            'spec.ipFamilies[0]: Unsupported value: "IPv5": supported values: "IPv4", "IPv6"',
            'spec.ipFamilyPolicy: Unsupported value: "X": supported values: "PreferDualStack", "RequireDualStack", "SingleStack"',
        ],
    ),
    (
        "",
        "services",
        '{"spec": {"type": "NodePort", "clusterIP": "None", "ports": [{"port": 80, "nodePort": 30001}]}}',
        [
            "spec.clusterIPs[0]: Invalid value: \"None\": may not be set to 'None' for NodePort services",
        ],
    ),
    (
        "apps",
        "deployments",
        '{"spec": {"selector": {"matchExpressions": [{"key": "a", "operator": "X"}]}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": []}}, "progressDeadlineSeconds": -1}}',
        [
            "spec.progressDeadlineSeconds: Invalid value: -1: must be greater than minReadySeconds",
            "spec.progressDeadlineSeconds: Invalid value: -1: must be greater than or equal to 0",
            'spec.selector.matchExpressions[0].operator: Invalid value: "X": not a valid selector operator',
            'spec.selector: Invalid value: {"matchExpressions":[{"key":"a","operator":"X"}]}: invalid label selector',
        ],
    ),
    (
        "apps",
        "daemonsets",
        '{"spec": {"selector": {"matchExpressions": [{"key": "a", "operator": "X"}]}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": []}}, "updateStrategy": {"rollingUpdate": {"maxSurge": "1", "maxUnavailable": "1"}}}}',
        [
            'spec.selector.matchExpressions[0].operator: Invalid value: "X": not a valid selector operator',
            "spec.template.spec.containers: Required value",
            "spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: \"1\": a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')",
            'spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: "1": may not be set when maxUnavailable is non-zero',
            "spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: \"1\": a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')",
        ],
    ),
    (
        "apps",
        "statefulsets",
        '{"spec": {"selector": {"matchExpressions": [{"key": "a", "operator": "X"}]}, "serviceName": "A", "revisionHistoryLimit": -1, "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": []}}, "volumeClaimTemplates": [{"metadata": {}, "spec": {}}]}}',
        [
            'spec.selector.matchExpressions[0].operator: Invalid value: "X": not a valid selector operator',
            'spec.selector: Invalid value: {"matchExpressions":[{"key":"a","operator":"X"}]}',
            "spec.serviceName: Invalid value: \"A\": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')",
            "spec.volumeClaimTemplates[0].spec.accessModes: Required value: at least 1 access mode is required",
            "spec.volumeClaimTemplates[0].spec.resources[storage]: Required value",
        ],
    ),
    (
        "autoscaling",
        "horizontalpodautoscalers",
        '{"spec": {"maxReplicas": 3, "minReplicas": 0, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}, "metrics": [{"type": "Foo", "external": {"metric": {"name": "m"}, "target": {"type": "Value", "value": "1", "averageValue": "1"}}, "resource": {"name": "cpu"}}]}}',
        [
            "spec.metrics: Forbidden: must specify at least one Object or External metric to support scaling to zero replicas",
            "spec.metrics[0].external.target.value: Forbidden: may not set both a target value for metric and a per-pod target",
            "spec.metrics[0].external: Forbidden: must populate the given metric source only",
            "spec.metrics[0].resource: Forbidden: must populate the given metric source only",
            'spec.metrics[0].type: Unsupported value: "Foo": supported values: "ContainerResource", "External", "Object", "Pods", "Resource"',
            "spec.minReplicas: Invalid value: 0: must be greater than or equal to 1",
        ],
    ),
    (
        "",
        "podtemplates",
        '{"template": {"metadata": {"labels": {"a b": ""}}, "spec": {"os": {"name": "bsd"}, "overhead": {"foo": "1"}, "resources": {"claims": [{"name": "x"}], "limits": {"foo": "1"}}, "securityContext": {"seLinuxChangePolicy": "MountOption", "supplementalGroupsPolicy": "X", "appArmorProfile": {"type": "Localhost"}}, "containers": [{"name": "a", "image": "i", "envFrom": [{"secretRef": {"name": "A"}}], "env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"key": "k"}}}], "volumeMounts": [{"name": "v", "mountPath": "/v", "mountPropagation": "Bidirectional", "recursiveReadOnly": "Enabled"}], "resources": {"limits": {"foo": "1"}}}], "volumes": [{"name": "v", "emptyDir": {}}], "dnsConfig": {"searches": ["A b"]}, "resourceClaims": [{"name": "r", "resourceClaimName": "A"}]}}}',
        [
            "template.labels: Invalid value: \"a b\": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')",
            "template.spec.containers[0].envFrom[0].secretRef.name: Invalid value: \"A\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
            "template.spec.containers[0].env[0].valueFrom.configMapKeyRef.name: Invalid value: \"\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
            'template.spec.containers[0].resources.limits[foo]: Invalid value: "foo": must be a standard resource for containers',
            'template.spec.containers[0].resources.limits[foo]: Invalid value: "foo": must be a standard resource type or fully qualified',
            "template.spec.containers[0].volumeMounts.mountPropagation: Forbidden: Bidirectional mount propagation is available only to privileged containers",
            "template.spec.containers[0].volumeMounts.recursiveReadOnly: Forbidden: may only be specified when mountPropagation is None or not specified",
            "template.spec.containers[0].volumeMounts.recursiveReadOnly: Forbidden: may only be specified when readOnly is true",
            "template.spec.dnsConfig.searches[0]: Invalid value: \"A b\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*')",
            'template.spec.os: Unsupported value: "bsd": supported values: "linux", "windows"',
            'template.spec.overhead.limits[foo]: Invalid value: "foo": must be a standard resource for containers',
            'template.spec.overhead.limits[foo]: Invalid value: "foo": must be a standard resource type or fully qualified',
            "template.spec.resourceClaims[0].resourceClaimName: Invalid value: \"A\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
            "template.spec.resources.claims: Forbidden: claims may not be set for Resources at pod-level",
            'template.spec.resources.claims[0]: Not found: "x": must be one of the names in pod.spec.resourceClaims: r',
            'template.spec.resources.limits[foo]: Invalid value: "foo": must be a standard resource type or fully qualified',
            "template.spec.securityContext.appArmorProfile.localhostProfile: Required value: must be set when AppArmor type is Localhost",
            'template.spec.securityContext.seLinuxChangePolicy: Unsupported value: "MountOption": supported values: "Recursive"',
            'template.spec.securityContext.supplementalGroupsPolicy: Unsupported value: "X": supported values: "Merge", "Strict"',
        ],
    ),
]


@pytest.mark.parametrize(("group", "plural", "text", "failures"), WRONG)
def test_rules(group: str, plural: str, text: str, failures: list[str]) -> None:
    kind = KINDS.get_by_resource(group, plural)
    assert kind is not None
    new = {"metadata": {"name": "a", "namespace": "n", "uid": "u"}, **json.loads(text)}
    kind.default(new)
    kind.prepare_create(new)
    assert sorted({str(error) for error in kind.validate(new) + kind.validate_create(new)}) == sorted(failures)


@pytest.mark.parametrize(
    ("plural", "old", "new", "failures"),
    [
        ("nodes", {"externalID": "a"}, {}, ["spec.externalID: Forbidden: may not be updated"]),
        (
            "nodes",
            {"podCIDR": "10.1.0.0/24"},
            {"podCIDR": "10.2.0.0/24"},
            ['spec.podCIDRs: Forbidden: node updates may not change podCIDR except from "" to valid'],
        ),
        ("resourcequotas", {"scopeSelector": {"matchExpressions": []}}, {}, []),
        ("resourcequotas", {"scopes": ["Terminating"]}, {}, ["spec.scopes: Invalid value: []: field is immutable"]),
        (
            "services",
            {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"]},
            {"clusterIP": "10.0.0.2"},
            ['spec.clusterIPs[0]: Invalid value: ["10.0.0.2"]: may not change once set'],
        ),
        (
            "services",
            {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"]},
            {"clusterIP": "None", "clusterIPs": ["10.0.0.1"]},
            ['spec.clusterIPs[0]: Invalid value: ["None"]: may not change once set'],
        ),
        ("services", {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"]}, {}, []),
        (
            "services",
            {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "ipFamilies": ["IPv4"]},
            {"ipFamilies": ["IPv6"]},
            ['spec.clusterIPs[0]: Invalid value: "10.0.0.1": expected an IPv6 value as indicated by `ipFamilies[0]`'],
        ),
    ],
)
def test_update_rules(plural: str, old: dict[str, object], new: dict[str, object], failures: list[str]) -> None:
    kind = KINDS.get_by_resource("", plural)
    assert kind is not None
    more = {"ports": [{"port": 80}]} if plural == "services" else {}
    before, after = ({"metadata": {"name": "a"}, "spec": {**more, **spec}} for spec in (old, new))
    for obj in (before, after):
        kind.default(obj)
    kind.prepare_update(after, before)
    assert [str(error) for error in kind.validate(after) + kind.validate_update(after, before)] == failures


@pytest.mark.parametrize("plural", ["deployments", "replicasets", "statefulsets"])
def test_a_status_with_a_negative_count_is_refused(plural: str) -> None:
    kind = KINDS.get_by_resource("apps", plural)
    assert kind is not None
    found = kind.validate_status_update({"status": {"readyReplicas": -1, "replicas": 1}}, {})
    assert [str(error).replace("status.ready", "ready") for error in found] == [
        "readyReplicas: Invalid value: -1: must be greater than or equal to 0",
        "status.availableReplicas: Invalid value: 0: cannot be greater than readyReplicas",
    ]

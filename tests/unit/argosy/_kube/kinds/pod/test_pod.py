# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test Pod defaults, validation with upstream's messages, allowed updates, and the columns of `kubectl get pods`."""

from typing import Any

import pytest

from argosy._kube.kinds.core.persistent_volume import PERSISTENT_VOLUME
from argosy._kube.kinds.pod import resource_claims
from argosy._kube.kinds.pod.pod import POD
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

NOW = 1767225600.0
EARLIER_TIMESTAMP = "2025-12-31T23:55:00Z"


def pod(spec: JsonObject | None = None, **container: Any) -> JsonObject:
    obj = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p", "namespace": "default"},
        "spec": {"containers": [{"name": "c", "image": "i:1", **container}], **(spec or {})},
    }
    POD.default(obj)
    POD.prepare_create(obj)
    return obj


def validation_errors(spec: JsonObject | None = None, **container: Any) -> list[str]:
    return [str(error) for error in POD.validate(pod(spec, **container))]


def test_defaults() -> None:
    obj = pod(image="busybox", ports=[{"containerPort": 80}], livenessProbe={"httpGet": {"port": 80}})
    spec, container = obj["spec"], obj["spec"]["containers"][0]
    for field, value in {
        "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30,
        "schedulerName": "default-scheduler", "securityContext": {}, "enableServiceLinks": True,
    }.items():  # fmt: skip
        assert spec[field] == value
    assert container["imagePullPolicy"] == "Always"
    assert container["terminationMessagePath"] == "/dev/termination-log"
    assert container["terminationMessagePolicy"] == "File"
    assert container["ports"] == [{"containerPort": 80, "protocol": "TCP"}]
    assert container["livenessProbe"] == {
        "httpGet": {"port": 80, "path": "/", "scheme": "HTTP"},
        "timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3,
    }  # fmt: skip
    assert obj["status"] == {"phase": "Pending", "qosClass": "BestEffort"}
    assert POD.validate(obj) == []


@pytest.mark.parametrize(
    ("image", "policy"),
    [
        ("a", "Always"), ("a:latest", "Always"), ("a:1", "IfNotPresent"), ("host:5000/a", "Always"),
        ("host:5000/a:2", "IfNotPresent"), (f"a@sha256:{'0' * 64}", "IfNotPresent"),
        (f"a:latest@sha256:{'0' * 64}", "Always"), ("a:latest@sha256:00", "IfNotPresent"), ("HOST/a", "Always"),
        ("MyApp", "IfNotPresent"), ("host:5000/App", "IfNotPresent"), ("${IMAGE}", "IfNotPresent"),
        ("a__b", "Always"), ("a___b", "IfNotPresent"), ("a//b", "IfNotPresent"), ("a:", "IfNotPresent"),
    ],
)  # fmt: skip
def test_pull_policy(image: str, policy: str) -> None:
    assert pod(image=image)["spec"]["containers"][0]["imagePullPolicy"] == policy


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("azureDisk", {"cachingMode": "ReadWrite", "kind": "Shared", "fsType": "ext4", "readOnly": False}),
        ("iscsi", {"iscsiInterface": "default"}),
        ("rbd", {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"}),
        ("scaleIO", {"storageMode": "ThinProvisioned", "fsType": "xfs"}),
        ("hostPath", {"type": ""}),
    ],
)
def test_volume_types_have_the_same_defaults_everywhere(name: str, expected: dict) -> None:
    assert pod({"volumes": [{"name": "a", name: {}}]})["spec"]["volumes"][0][name] == expected
    volume = {"spec": {name: {}}}
    PERSISTENT_VOLUME.default(volume)
    assert volume["spec"][name] == expected


def test_limits_become_requests_in_canonical_form() -> None:
    resources = {"limits": {"cpu": "0.5", "memory": "1024Mi"}, "requests": {"memory": "512Mi"}}
    got = pod(resources=resources)["spec"]["containers"][0]["resources"]
    assert got == {"limits": {"cpu": "500m", "memory": "1Gi"}, "requests": {"memory": "512Mi", "cpu": "500m"}}


def test_host_network_defaults_host_ports() -> None:
    obj = pod({"hostNetwork": True}, ports=[{"containerPort": 80}])
    assert obj["spec"]["containers"][0]["ports"][0]["hostPort"] == 80


def test_volumes() -> None:
    volumes = [{"name": "a"}, {"name": "b", "secret": {"secretName": "s"}}, {"name": "c", "hostPath": {"path": "/x"}}]
    got = pod({"volumes": volumes})["spec"]["volumes"]
    assert got[0]["emptyDir"] == {}
    assert got[1]["secret"]["defaultMode"] == 420
    assert got[2]["hostPath"]["type"] == ""


@pytest.mark.parametrize(
    ("resources", "qos"),
    [
        ({}, "BestEffort"),
        ({"requests": {"cpu": "1"}}, "Burstable"),
        ({"limits": {"cpu": "1", "memory": "1Gi"}}, "Guaranteed"),
        ({"limits": {"cpu": "1", "memory": "1Gi"}, "requests": {"cpu": "500m"}}, "Burstable"),
        ({"limits": {"cpu": "1"}}, "Burstable"),
    ],
)
def test_quality_of_service(resources: JsonObject, qos: str) -> None:
    assert pod(resources=resources)["status"]["qosClass"] == qos


@pytest.mark.parametrize(
    ("container", "failure"),
    [
        ({"name": ""}, "spec.containers[0].name: Required value"),
        ({"image": ""}, "spec.containers[0].image: Required value"),
        ({"image": " i"}, 'spec.containers[0].image: Invalid value: " i": must not have leading or trailing whitespace'),
        ({"ports": [{}]}, "spec.containers[0].ports[0].containerPort: Required value"),
        (
            {"ports": [{"containerPort": 70000}]},
            "spec.containers[0].ports[0].containerPort: Invalid value: 70000: must be between 1 and 65535, inclusive",
        ),
        (
            {"ports": [{"containerPort": 1, "name": "a"}, {"containerPort": 2, "name": "a"}]},
            'spec.containers[0].ports[1].name: Duplicate value: "a"',
        ),
        (
            {"ports": [{"containerPort": 1, "hostPort": 9}, {"containerPort": 2, "hostPort": 9}]},
            'spec.containers[0].ports[1].hostPort: Duplicate value: "TCP//9"',
        ),
        (
            {"resources": {"requests": {"cpu": "2"}, "limits": {"cpu": "1"}}},
            'spec.containers[0].resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1',
        ),
        (
            {"resources": {"limits": {"cpu": "-1"}}},
            'spec.containers[0].resources.limits[cpu]: Invalid value: "-1": must be greater than or equal to 0',
        ),
        (
            {"resources": {"limits": {"gpu": "1"}}},
            'spec.containers[0].resources.limits[gpu]: Invalid value: "gpu": must be a standard resource for containers',
        ),
        (
            {"resources": {"limits": {"x.io/gpu": "500m"}}},
            'spec.containers[0].resources.limits[x.io/gpu]: Invalid value: "500m": must be an integer',
        ),
        ({"env": [{"name": ""}]}, "spec.containers[0].env[0].name: Required value"),
        (
            {"env": [{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "status.phase"}}}]},
            'spec.containers[0].env[0].valueFrom.fieldRef.fieldPath: Unsupported value: "status.phase": supported values: '
            '"metadata.name", "metadata.namespace", "metadata.uid", "spec.nodeName", "spec.serviceAccountName", '
            '"status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs"',
        ),
        (
            {"env": [{"name": "A", "valueFrom": {}}]},
            'spec.containers[0].env[0].valueFrom: Invalid value: "": must specify one of: `fieldRef`, '
            "`resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`",
        ),
        (
            {"env": [{"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "x", "key": "A"}}}]},
            'spec.containers[0].env[0].valueFrom.fileKeyRef.volumeName: Not found: "v"',
        ),
        (
            {"env": [{"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "../x", "key": "A=B"}}}]},
            'spec.containers[0].env[0].valueFrom.fileKeyRef.key: Invalid value: "A=B": a valid environment variable '
            "name must consist only of printable ASCII characters other than '='",
        ),
        ({"volumeMounts": [{"name": "v", "mountPath": "/x"}]}, 'spec.containers[0].volumeMounts[0].name: Not found: "v"'),
        ({"livenessProbe": {}}, "spec.containers[0].livenessProbe: Required value: must specify a handler type"),
        (
            {"livenessProbe": {"tcpSocket": {"port": 1}, "successThreshold": 2}},
            "spec.containers[0].livenessProbe.successThreshold: Invalid value: 2: must be 1",
        ),
        (
            {"readinessProbe": {"tcpSocket": {"port": 1}, "exec": {"command": ["x"]}}},
            "spec.containers[0].readinessProbe.tcpSocket: Forbidden: may not specify more than 1 handler type",
        ),
        (
            {"readinessProbe": {"httpGet": {"port": "no_name"}, "periodSeconds": -1}},
            "spec.containers[0].readinessProbe.periodSeconds: Invalid value: -1: must be greater than or equal to 0",
        ),
        (
            {"lifecycle": {"preStop": {"sleep": {"seconds": 60}}}},
            "spec.containers[0].lifecycle.preStop.sleep: Invalid value: 60: must be non-negative and less than "
            "terminationGracePeriodSeconds (30)",
        ),
        (
            {"imagePullPolicy": "Often"},
            'spec.containers[0].imagePullPolicy: Unsupported value: "Often": supported values: "Always", "IfNotPresent", '
            '"Never"',
        ),
        (
            {"restartPolicy": "Sometimes"},
            'spec.containers[0].restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "Never", '
            '"OnFailure"',
        ),
        (
            {"restartPolicyRules": [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]},
            "spec.containers[0].restartPolicy: Required value: must specify restartPolicy when restart rules are used",
        ),
        (
            {"restartPolicy": "Never", "restartPolicyRules": [{"action": "RestartNone", "exitCodes": {}}]},
            'spec.containers[0].restartPolicyRules[0].action: Unsupported value: "RestartNone": supported '
            'values: "Restart", "RestartAllContainers"',
        ),
        (
            {"restartPolicy": "Never", "restartPolicyRules": [{"action": "Restart"}]},
            "spec.containers[0].restartPolicyRules[0].exitCodes: Required value: must be specified",
        ),
        (
            {
                "restartPolicy": "Never",
                "restartPolicyRules": [{"action": "Restart", "exitCodes": {"operator": "Is", "values": [0] * 256}}],
            },
            "spec.containers[0].restartPolicyRules[0].exitCodes.values: Too many: 256: must have at most 255 items",
        ),
        (
            {"securityContext": {"privileged": True, "allowPrivilegeEscalation": False}},
            'spec.containers[0].securityContext: Invalid value: {"privileged":true,"allowPrivilegeEscalation":false}: '
            "cannot set `allowPrivilegeEscalation` to false and `privileged` to true",
        ),
    ],
)  # fmt: skip
def test_container_rules(container: JsonObject, failure: str) -> None:
    assert failure in validation_errors(None, **container)


@pytest.mark.parametrize(
    ("spec", "failure"),
    [
        ({"containers": []}, "spec.containers: Required value"),
        (
            {"containers": [{"name": "c", "image": "i"}, {"name": "c", "image": "i"}]},
            'spec.containers[1].name: Duplicate value: "c"',
        ),
        ({"initContainers": [{"name": "c", "image": "i"}]}, 'spec.initContainers[0].name: Duplicate value: "c"'),
        (
            {"initContainers": [{"name": "d", "image": "i", "livenessProbe": {"tcpSocket": {"port": 1}}}]},
            "spec.initContainers[0].livenessProbe: Forbidden: may not be set for init containers without "
            "restartPolicy=Always",
        ),
        (
            {"restartPolicy": "Sometimes"},
            'spec.restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "OnFailure", "Never"',
        ),
        ({"dnsConfig": {"searches": [".."]}}, 'spec.dnsConfig.searches[0]: Invalid value: ".": a lowercase RFC 1123'),
        (
            {"dnsConfig": {"searches": [".", "_sip._tcp.abc_d.example.com", "a.b.", "a_"]}},
            'spec.dnsConfig.searches[3]: Invalid value: "a_": a lowercase RFC 1123 subdomain must consist of lower case '
            "alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character (e.g. "
            "'example.com', regex used for validation is "
            r"'_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*')",
        ),
        ({"dnsPolicy": "None"}, "spec.dnsConfig: Required value: must provide `dnsConfig` when `dnsPolicy` is None"),
        ({"volumes": [{"name": "a"}, {"name": "a"}]}, 'spec.volumes[1].name: Duplicate value: "a"'),
        (
            {"volumes": [{"name": "a", "emptyDir": {}, "hostPath": {"path": "/x"}}]},
            "spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type",
        ),
        (
            {"volumes": [{"name": "a", "image": {"reference": "a:1", "pullPolicy": "Often"}}]},
            'spec.volumes[0].image.pullPolicy: Unsupported value: "Often": supported values: "Always", '
            '"IfNotPresent", "Never"',
        ),
        (
            {"volumes": [{"name": "a", "hostPath": {"path": "/x/../y"}}]},
            "spec.volumes[0].hostPath.path: Invalid value: \"/x/../y\": must not contain '..'",
        ),
        (
            {"volumes": [{"name": "a", "configMap": {"name": "m", "items": [{"key": "k", "path": "/abs"}]}}]},
            'spec.volumes[0].configMap.items[0].path: Invalid value: "/abs": must be a relative path',
        ),
        (
            {"volumes": [{"name": "a", "secret": {"secretName": "s", "defaultMode": 512}}]},
            "spec.volumes[0].secret.defaultMode: Invalid value: 512: must be a number between 0 and 0777 (octal), "
            "both inclusive",
        ),
        (
            {"tolerations": [{"operator": "Equal"}]},
            'spec.tolerations[0].operator: Invalid value: "Equal": operator must be Exists when `key` is empty, which '
            'means "match all values and all keys"',
        ),
        (
            {"tolerations": [{"key": "a", "effect": "NoSchedule", "tolerationSeconds": 1}]},
            "spec.tolerations[0].effect: Invalid value: \"NoSchedule\": effect must be 'NoExecute' when "
            "`tolerationSeconds` is set",
        ),
        (
            {"topologySpreadConstraints": [{"maxSkew": 0, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule"}]},
            "spec.topologySpreadConstraints[0].maxSkew: Invalid value: 0: must be greater than zero",
        ),
        (
            {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": {}}]}}},
            "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey: Required value: "
            "can not be empty",
        ),
        (
            {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {}}}},
            "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms: Required value: "
            "must have at least one node selector term",
        ),
        (
            {"activeDeadlineSeconds": 0},
            "spec.activeDeadlineSeconds: Invalid value: 0: must be between 1 and 2147483647, inclusive",
        ),
        (
            {"hostNetwork": True, "containers": [{"name": "c", "image": "i", "ports": [{"containerPort": 1, "hostPort": 2}]}]},
            "spec.containers[0].ports[0].hostPort: Invalid value: 2: must match `containerPort` when `hostNetwork` is true",
        ),
        ({"nodeSelector": {"a": "b c"}}, 'spec.nodeSelector: Invalid value: "b c": a valid label must be'),
        ({"hostname": "A"}, 'spec.hostname: Invalid value: "A": a lowercase RFC 1123 label must'),
        ({"hostnameOverride": "A.b"}, 'spec.hostnameOverride: Invalid value: "A.b": a lowercase RFC 1123 subdomain must'),
        ({"hostnameOverride": "a" * 65}, "spec.hostnameOverride: Too long: may not be more than 64 bytes"),
        ({"hostnameOverride": "a", "hostNetwork": True},
         "spec.hostnameOverride: Forbidden: may not be specified when hostNetwork is true"),
        ({"hostnameOverride": "a", "setHostnameAsFQDN": True},
         "spec.hostnameOverride: Forbidden: may not be specified when setHostnameAsFQDN is true"),
        ({"securityContext": {"sysctls": [{"name": "kernel.shmmax", "value": "1"}, {"name": "foo-", "value": "1"}]}},
         'spec.securityContext.sysctls[1].name: Invalid value: "foo-": must have at most 253 characters and match'),
        ({"securityContext": {"sysctls": [{"name": "a/b", "value": "1"}, {"name": "a/b", "value": "2"}]}},
         'spec.securityContext.sysctls[1].name: Duplicate value: "a/b"'),
    ],
)  # fmt: skip
def test_pod_rules(spec: JsonObject, failure: str) -> None:
    assert any(text.startswith(failure) for text in validation_errors(spec)), validation_errors(spec)


def defaulted_pod_resources(own: JsonObject, **container: Any) -> JsonObject:
    return pod({"resources": own}, resources=container)["spec"]["resources"]


def test_pod_level_resource_defaults() -> None:
    assert defaulted_pod_resources({"limits": {"cpu": "2", "memory": "1024Mi"}}) == {
        "limits": {"cpu": "2", "memory": "1Gi"},
        "requests": {"cpu": "2", "memory": "1Gi"},
    }
    limits = {"cpu": "2", "memory": "1Gi"}
    assert defaulted_pod_resources({"limits": limits}, requests={"cpu": "500m"})["requests"] == {
        "cpu": "500m",
        "memory": "1Gi",
    }
    assert defaulted_pod_resources({"requests": {"cpu": "1"}}, requests={"cpu": "1"}) == {"requests": {"cpu": "1"}}
    assert pod({"resources": {"limits": limits}})["status"]["qosClass"] == "Guaranteed"


def test_pod_level_huge_page_limits_default_from_containers() -> None:
    pages = {"hugepages-2Mi": "4Mi"}
    found = defaulted_pod_resources({"requests": {"cpu": "1"}}, limits={"cpu": "1", **pages})
    assert found == {"limits": pages, "requests": {"cpu": "1", **pages}}


@pytest.mark.parametrize(
    ("own", "container", "failure"),
    [
        ({"requests": {"cpu": "1"}}, {"requests": {"cpu": "2"}},
         'spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container '
         "requests of 2"),
        ({"limits": {"cpu": "1"}}, {"limits": {"cpu": "2"}, "requests": {"cpu": "1"}},
         'spec.resources.containers[0][cpu].limits: Invalid value: "2": must be less than or equal to pod limits of 1'),
        ({"requests": {"example.com/gpu": "1"}}, {},
         'spec.resources.requests[example.com/gpu]: Unsupported value: "example.com/gpu": supported values: "cpu", '
         '"hugepages-", "memory"'),
        ({"requests": {"cpu": "2"}, "limits": {"cpu": "1"}}, {},
         'spec.resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1'),
    ],
)  # fmt: skip
def test_pod_level_resources_are_validated_against_containers(
    own: JsonObject, container: JsonObject, failure: str
) -> None:
    assert failure in validation_errors({"resources": own}, resources=container)


def test_container_restart_policy_rules_are_accepted() -> None:
    rules = [{"action": "Restart", "exitCodes": {"operator": "NotIn", "values": [0]}}]
    own = {"restartPolicy": "Never", "restartPolicyRules": rules}
    assert validation_errors({"initContainers": [{"name": "i", "image": "i", **own}]}, **own) == []


def test_fully_specified_pod_is_valid() -> None:
    spec = {
        "serviceAccountName": "default",
        "initContainers": [
            {"name": "init", "image": "i"},
            {"name": "side", "image": "i", "restartPolicy": "Always", "readinessProbe": {"exec": {"command": ["x"]}}},
        ],
        "volumes": [
            {"name": "token", "projected": {"sources": [
                {"serviceAccountToken": {"path": "token"}},
                {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
                {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": {"fieldPath": "metadata.namespace"}}]}},
            ]}},
            {"name": "labels", "downwardAPI": {"items": [
                {"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}},
                {"path": "cpu", "resourceFieldRef": {"containerName": "c", "resource": "limits.cpu", "divisor": "1m"}},
            ]}},
        ],
        "tolerations": [{"operator": "Exists"}, {"key": "a", "value": "b", "effect": "NoExecute", "tolerationSeconds": 3}],
        "affinity": {
            "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
                {"weight": 1, "preference": {"matchExpressions": [{"key": "a", "operator": "Gt", "values": ["1"]}]}}
            ]},
            "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                {"labelSelector": {"matchLabels": {"a": "b"}}, "topologyKey": "kubernetes.io/hostname"}
            ]},
        },
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}}
        ],
    }  # fmt: skip
    env = [{"name": "A", "value": "b"}, {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}]
    assert (
        validation_errors(spec, env=env, volumeMounts=[{"name": "token", "mountPath": "/t", "readOnly": True}]) == []
    )


def update_errors(old: JsonObject, **spec: Any) -> list[str]:
    new = meta.copy_object(old)
    new["spec"].update(spec)
    return [str(error) for error in POD.validate_update(new, old)]


def test_pod_update_validation() -> None:
    old = pod()
    image = [{**old["spec"]["containers"][0], "image": "i:2"}]
    toleration = [{"key": "a", "operator": "Exists"}]
    assert update_errors(old, containers=image) == []
    assert update_errors(old, activeDeadlineSeconds=5) == []
    assert update_errors(old, tolerations=toleration) == []
    (refused,) = update_errors(old, nodeName="n")
    assert refused.startswith(
        "spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,"
    )
    assert update_errors(old, containers=[*image, {"name": "d", "image": "i"}]) == [
        "spec.containers: Forbidden: pod updates may not add or remove containers"
    ]
    with_toleration = pod({"tolerations": toleration})
    assert update_errors(with_toleration, tolerations=[]) == [
        "spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds"
    ]
    gated = pod({"schedulingGates": [{"name": "a"}]})
    assert gated["status"]["conditions"][0]["reason"] == "SchedulingGated"
    assert update_errors(gated, schedulingGates=[]) == []
    assert update_errors(gated, nodeSelector={"a": "b"}) == []
    assert update_errors(gated, schedulingGates=[{"name": "b"}]) == [
        "spec.schedulingGates[0].name: Forbidden: only deletion is allowed, but found new scheduling gate 'b'"
    ]
    assert update_errors(old, nodeSelector={"a": "b"}) != []


def test_negative_grace_period_becomes_one_second() -> None:
    old = pod({"terminationGracePeriodSeconds": -1})
    assert old["spec"]["terminationGracePeriodSeconds"] == 1
    new = {**old, "spec": {**old["spec"], "terminationGracePeriodSeconds": -7}}
    POD.prepare_update(new, old)
    assert new["spec"]["terminationGracePeriodSeconds"] == 1 and POD.validate_update(new, old) == []


def rule(action: str, code: int) -> JsonObject:
    return {"action": action, "exitCodes": {"operator": "In", "values": [code]}}


def test_a_repeated_status_cannot_hide_a_restart() -> None:
    ended = {"name": "c", "state": {"terminated": {"exitCode": 0}}}
    old = {"spec": {"restartPolicy": "Never"}, "status": {"containerStatuses": [ended]}}
    new = {**old, "status": {"containerStatuses": [{"name": "c", "state": {"running": {}}}, ended]}}
    assert [error.field for error in POD.validate_status_update(new, old)] == ["status.containerStatuses[0].state"]


def test_status_rules() -> None:
    ended = {"name": "c", "state": {"terminated": {"exitCode": 0}}}
    old = {"spec": {"restartPolicy": "Never"}, "status": {"containerStatuses": [ended], "qosClass": "Burstable"}}
    back = {"containerStatuses": [{"name": "c", "state": {"running": {}}}], "qosClass": "Burstable"}
    assert [str(error) for error in POD.validate_status_update({**old, "status": back}, old)] == [
        "status.containerStatuses[0].state: Forbidden: may not be transitioned to non-terminated state"
    ]
    always = {**old, "spec": {"restartPolicy": "Always", "containers": [{"name": "c"}]}}
    assert POD.validate_status_update({**always, "status": back}, always) == []
    assert POD.validate_status_update({"status": {"qosClass": "BestEffort"}}, old) != []


@pytest.mark.parametrize(
    ("container", "others", "may"),
    [
        ({}, {}, False),
        ({"restartPolicy": "OnFailure"}, {}, True),
        ({"restartPolicy": "Always"}, {}, True),
        ({"restartPolicy": "Never", "restartPolicyRules": [rule("Restart", 42)]}, {}, True),
        ({"restartPolicy": "Never", "restartPolicyRules": [rule("Restart", 1)]}, {}, False),
        ({}, {"restartPolicy": "Never", "restartPolicyRules": [rule("RestartAllContainers", 7)]}, True),
    ],
)
def test_status_allows_a_restart_only_if_restart_rules_do(
    container: JsonObject, others: JsonObject, may: bool
) -> None:
    """Exit code rules allow a restart even if the pod's policy is Never (upstream's `ContainerShouldRestart`)."""
    spec = {"restartPolicy": "Never", "containers": [{"name": "c", **container}, {"name": "d", **others}]}
    ended = [{"name": "c", "state": {"terminated": {"exitCode": 42}}}]
    old = {"spec": spec, "status": {"containerStatuses": ended}}
    back = {"containerStatuses": [{"name": "c", "state": {"running": {}}}]}
    assert (POD.validate_status_update({**old, "status": back}, old) == []) is may


def test_ephemeral_containers_cannot_be_set_on_create() -> None:
    assert [str(error) for error in POD.validate_create(pod({"ephemeralContainers": [{"name": "e"}]}))] == [
        "spec.ephemeralContainers: Forbidden: cannot be set on create"
    ]


def status_columns(status: JsonObject, *, inits: int = 0, deleting: bool = False, **spec: Any) -> tuple[object, ...]:
    obj = pod({"initContainers": [{"name": f"i{n}", "image": "i"} for n in range(inits)], **spec})
    obj["status"] = status
    if deleting:
        obj["metadata"]["deletionTimestamp"] = EARLIER_TIMESTAMP
    found = {column.name: column.value(obj, NOW) for column in POD.table_columns}
    return found["Ready"], found["Status"], found["Restarts"]


def state(**parts: Any) -> JsonObject:
    return {"name": "c", "ready": False, "restartCount": 0, **parts}


RUNNING = state(ready=True, state={"running": {}})


@pytest.mark.parametrize(
    ("status", "options", "expected"),
    [
        ({"phase": "Pending"}, {}, ("0/1", "Pending", "0")),
        ({"phase": "Running", "containerStatuses": [RUNNING]}, {}, ("1/1", "Running", "0")),
        ({"phase": "Running", "containerStatuses": [RUNNING]}, {"deleting": True}, ("1/1", "Terminating", "0")),
        (
            {"phase": "Running", "reason": "NodeLost", "containerStatuses": [RUNNING]},
            {"deleting": True},
            ("1/1", "Unknown", "0"),
        ),
        (
            {"phase": "Pending", "containerStatuses": [state(state={"waiting": {"reason": "ContainerCreating"}})]},
            {},
            ("0/1", "ContainerCreating", "0"),
        ),
        (
            {"phase": "Running", "containerStatuses": [state(
                restartCount=3, state={"waiting": {"reason": "CrashLoopBackOff"}},
                lastState={"terminated": {"exitCode": 1, "finishedAt": EARLIER_TIMESTAMP}},
            )]},
            {},
            ("0/1", "CrashLoopBackOff", "3 (5m ago)"),
        ),
        (
            {"phase": "Succeeded", "containerStatuses": [state(state={"terminated": {"reason": "Completed"}})]},
            {},
            ("0/1", "Completed", "0"),
        ),
        (
            {"phase": "Succeeded", "containerStatuses": [state(state={"terminated": {"reason": "Completed"}})]},
            {"deleting": True},
            ("0/1", "Completed", "0"),
        ),
        (
            {"phase": "Failed", "containerStatuses": [state(state={"terminated": {"exitCode": 137, "signal": 9}})]},
            {},
            ("0/1", "Signal:9", "0"),
        ),
        (
            {"phase": "Failed", "containerStatuses": [state(state={"terminated": {"exitCode": 2}})]},
            {},
            ("0/1", "ExitCode:2", "0"),
        ),
        ({"phase": "Failed", "reason": "Evicted"}, {}, ("0/1", "Evicted", "0")),
        (
            {"phase": "Pending", "initContainerStatuses": [{"name": "i0", "state": {"running": {}}}]},
            {"inits": 2},
            ("0/1", "Init:0/2", "0"),
        ),
        (
            {"phase": "Pending", "initContainerStatuses": [
                {"name": "i0", "state": {"terminated": {"exitCode": 0}}}, {"name": "i1", "state": {"waiting": {}}}
            ]},
            {"inits": 2},
            ("0/1", "Init:1/2", "0"),
        ),
        (
            {"phase": "Pending", "initContainerStatuses": [
                {"name": "i0", "restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
            ]},
            {"inits": 1},
            ("0/1", "Init:CrashLoopBackOff", "2"),
        ),
        (
            {"phase": "Pending", "initContainerStatuses": [{"name": "i0", "state": {"terminated": {"reason": "Error", "exitCode": 1}}}]},
            {"inits": 1},
            ("0/1", "Init:Error", "0"),
        ),
        (
            {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [
                state(state={"terminated": {"reason": "Completed"}}), {**RUNNING, "name": "d"}
            ]},
            {},
            ("1/1", "NotReady", "0"),
        ),
        (
            {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "reason": "SchedulingGated"}]},
            {},
            ("0/1", "SchedulingGated", "0"),
        ),
    ],
)  # fmt: skip
def test_columns(status: JsonObject, options: dict[str, Any], expected: tuple[str, ...]) -> None:
    assert status_columns(status, **options) == expected


def test_sidecars_count_as_containers() -> None:
    obj = pod({"initContainers": [{"name": "side", "image": "i", "restartPolicy": "Always"}]})
    obj["status"] = {
        "phase": "Running",
        "conditions": [{"type": "Initialized", "status": "True"}],
        "initContainerStatuses": [
            {"name": "side", "started": True, "ready": True, "restartCount": 1, "state": {"running": {}}}
        ],
        "containerStatuses": [RUNNING],
    }
    found = {column.name: column.value(obj, NOW) for column in POD.table_columns}
    assert (found["Ready"], found["Status"], found["Restarts"]) == ("2/2", "Running", "1")


def test_wide_columns() -> None:
    obj = pod({"nodeName": "n", "readinessGates": [{"conditionType": "a"}, {"conditionType": "b"}]})
    obj["status"] = {"podIPs": [{"ip": "10.0.0.1"}], "conditions": [{"type": "a", "status": "True"}]}
    wide = {column.name: column.value(obj, NOW) for column in POD.table_columns if column.priority}
    assert wide == {"IP": "10.0.0.1", "Node": "n", "Nominated Node": "<none>", "Readiness Gates": "1/2"}


GPU: JsonObject = {"name": "gpu", "resourceClaimName": "g"}
CLAIMS_PATH = "spec.containers[0].resources.claims"


@pytest.mark.parametrize(
    ("claims", "asked", "failures"),
    [
        ([GPU], [{"name": "gpu"}], []),
        ([GPU], [{"name": "gpu", "request": "a"}, {"name": "gpu", "request": "b"}], []),
        ([{"resourceClaimName": "g"}], [], ["spec.resourceClaims[0].name: Required value"]),
        ([GPU, GPU], [], ['spec.resourceClaims[1].name: Duplicate value: "gpu"']),
        ([{"name": "gpu"}], [], ["must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"]),
        ([{**GPU, "resourceClaimTemplateName": "t"}], [], ["at most one of `resourceClaimName`"]),
        ([{**GPU, "resourceClaimName": "G"}], [], ['spec.resourceClaims[0].resourceClaimName: Invalid value: "G"']),
        ([GPU], [{}], [f"{CLAIMS_PATH}[0]: Required value"]),
        ([GPU], [{"name": "gpu"}, {"name": "gpu"}], [f'{CLAIMS_PATH}[1]: Duplicate value: "gpu"']),
        ([GPU], [{"name": "gpu"}, {"name": "gpu", "request": "a"}], [f'{CLAIMS_PATH}[1]: Duplicate value: "gpu/a"']),
        ([GPU], [{"name": "x"}], [f'{CLAIMS_PATH}[0]: Not found: "x": must be one of the names in pod.spec.resourceClaims: gpu']),
        ([], [{"name": "x"}], ["must be one of the names in pod.spec.resourceClaims which is empty"]),
    ],
)  # fmt: skip
def test_resource_claim_validation(claims: list[JsonObject], asked: list[JsonObject], failures: list[str]) -> None:
    container = {"name": "c", "image": "i", "resources": {"claims": asked}}
    found = [
        str(error)
        for error in resource_claims.validate({"resourceClaims": claims, "containers": [container]}, "spec")
    ]
    assert len(found) == len(failures)
    assert all(failure in error for failure, error in zip(failures, found, strict=True)), found

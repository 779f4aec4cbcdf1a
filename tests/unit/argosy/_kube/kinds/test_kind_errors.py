# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test upstream's validation errors and table columns for the flow control, networking, CSI and device kinds."""

import pytest

from argosy._kube.kinds import KINDS
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

FLOW, NET, CSI, DEVICES = (
    "flowcontrol.apiserver.k8s.io", "networking.k8s.io", "storage.k8s.io", "resource.k8s.io"
)  # fmt: skip


LEVEL = {"priorityLevelConfiguration": {"name": "x"}}


USER = {"kind": "User", "user": {"name": "u"}}


REQUEST = {"name": "r", "exactly": {"deviceClassName": "c"}}


SLICE = {"driver": "d", "pool": {"name": "p", "resourceSliceCount": 1}, "nodeName": "n"}


def claim(**devices: object) -> JsonObject:
    return {"spec": {"devices": {"requests": [REQUEST], **devices}}}


@pytest.mark.parametrize(
    ("group", "plural", "obj", "failure"),
    [
        (FLOW, "flowschemas", {"spec": {}}, "spec.priorityLevelConfiguration.name: Required value: must reference a priority level"),
        (FLOW, "flowschemas", {"spec": {**LEVEL, "matchingPrecedence": 1}}, "spec.matchingPrecedence: Invalid value: 1: only the schema named 'exempt' may have matchingPrecedence 1"),
        (FLOW, "flowschemas", {"spec": {**LEVEL, "rules": [{"subjects": [USER]}]}}, "spec.rules[0]: Required value: at least one of resourceRules and nonResourceRules has to be non-empty"),
        (FLOW, "flowschemas", {"spec": {**LEVEL, "rules": [{"subjects": [{"kind": "Group"}], "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["/a*"]}]}]}}, "spec.rules[0].subjects[0].group: Required value: group is required when subject kind is 'Group'"),
        (FLOW, "flowschemas", {"spec": {**LEVEL, "rules": [{"subjects": [USER], "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["/a*"]}]}]}}, 'spec.rules[0].nonResourceRules[0].nonResourceURLs[0]: Invalid value: "/a*": wildcard can only do suffix matching'),
        (FLOW, "prioritylevelconfigurations", {"spec": {"type": "Exempt"}}, "spec.type: Invalid value: \"Exempt\": type must be 'Exempt' if and only if name is 'exempt'"),
        (FLOW, "prioritylevelconfigurations", {"spec": {"type": "Limited"}}, "spec.limited: Required value: must not be empty when type is Limited"),
        (FLOW, "prioritylevelconfigurations", {"spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Queue", "queuing": {"queues": 4}}}}}, "spec.limited.limitResponse.queuing.handSize: Invalid value: 8: should not be greater than queues (4)"),
        (FLOW, "prioritylevelconfigurations", {"spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Queue", "queuing": {"queues": 512, "handSize": 9}}}}}, "spec.limited.limitResponse.queuing.handSize: Invalid value: 9: required entropy bits of deckSize 512 and handSize 9 should not be greater than 60"),
        (NET, "servicecidrs", {"spec": {}}, "spec.cidrs: Required value: at least one CIDR required"),
        (NET, "servicecidrs", {"spec": {"cidrs": ["10.0.0.0/16", "10.1.0.0/16"]}}, 'spec.cidrs: Invalid value: ["10.0.0.0/16","10.1.0.0/16"]: may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64'),
        (NET, "ipaddresses", {"spec": {}}, "spec.parentRef: Required value"),
        (NET, "ipaddresses", {"spec": {"parentRef": {"name": "a/b", "resource": "r"}}}, "spec.parentRef.name: Invalid value: \"a/b\": may not contain '/'"),
        (CSI, "csidrivers", {"spec": {"tokenRequests": [{"audience": "a", "expirationSeconds": 5}]}}, "spec.tokenRequests[0].expirationSeconds: Invalid value: 5: may not specify a duration less than 10 minutes"),
        (CSI, "csinodes", {"spec": {"drivers": [{"name": "a", "nodeID": "1"}, {"name": "a", "nodeID": "2"}]}}, 'spec.drivers[1].name: Duplicate value: "a"'),
        (CSI, "csistoragecapacities", {"storageClassName": "a", "capacity": "-1Gi"}, 'capacity: Invalid value: "-1Gi": must be greater than or equal to 0'),
        (CSI, "volumeattachments", {"spec": {"attacher": "a", "nodeName": "n", "source": {}}}, "spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName"),
        (CSI, "volumeattributesclasses", {"driverName": "d"}, "parameters: Required value: must contain at least one key/value pair"),
        (DEVICES, "deviceclasses", {"spec": {"selectors": [{}]}}, "spec.selectors[0].cel: Required value"),
        (DEVICES, "resourceclaims", claim(requests=[{"name": "r"}]), "spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required"),
        (DEVICES, "resourceclaims", claim(constraints=[{"requests": ["s"], "matchAttribute": "d/a"}]), "spec.devices.constraints[0].requests[0]: Invalid value: \"s\": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"),
        (DEVICES, "resourceclaims", claim(requests=[{"name": "r", "exactly": {"deviceClassName": "c", "allocationMode": "All", "count": 2}}]), "spec.devices.requests[0].exactly.count: Invalid value: 2: must not be specified when allocationMode is 'All'"),
        (DEVICES, "resourceclaimtemplates", {"spec": claim(requests=[REQUEST, REQUEST])}, 'spec.spec.devices.requests[1]: Duplicate value: "r"'),
        (DEVICES, "resourceslices", {"spec": {**SLICE, "devices": [{"name": "D"}]}}, "spec.devices[0].name: Invalid value: \"D\": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"),
        (DEVICES, "resourceslices", {"spec": {**SLICE, "pool": {"name": "p"}}}, "spec.pool.resourceSliceCount: Invalid value: 0: must be greater than zero"),
    ],
)  # fmt: skip
def test_rules(group: str, plural: str, obj: JsonObject, failure: str) -> None:
    kind = KINDS.get_by_resource(group, plural)
    assert kind is not None
    new = {"metadata": {"name": "x"}, **meta.copy_object(obj)}
    kind.default(new)
    assert failure in [str(error) for error in kind.validate(new) + kind.validate_create(new)]


@pytest.mark.parametrize(
    ("group", "plural", "new", "old", "failure"),
    [
        (NET, "servicecidrs", {"cidrs": ["10.0.0.0/16", "fd00::/112"]}, {"cidrs": ["10.0.0.0/16"]}, ""),
        (NET, "servicecidrs", {"cidrs": ["10.1.0.0/16"]}, {"cidrs": ["10.0.0.0/16"]}, 'spec.cidrs[0]: Invalid value: "10.1.0.0/16": field is immutable'),
        (NET, "ipaddresses", {"parentRef": {"name": "b"}}, {"parentRef": {"name": "a"}}, 'spec.parentRef: Invalid value: {"name":"b"}: field is immutable'),
        (CSI, "csidrivers", {"attachRequired": False}, {"attachRequired": True}, "spec.attachedRequired: Invalid value: false: field is immutable"),
        (CSI, "csinodes", {"drivers": [{"name": "a", "nodeID": "2"}]}, {"drivers": [{"name": "a", "nodeID": "1"}]}, 'spec.drivers: Invalid value: {"name":"a","nodeID":"2"}: field is immutable'),
        (CSI, "csinodes", {"drivers": [{"name": "b"}]}, {"drivers": [{"name": "a"}]}, ""),
        (DEVICES, "resourceslices", {**SLICE, "nodeName": "m"}, SLICE, 'spec.nodeName: Invalid value: "m": field is immutable'),
    ],
)  # fmt: skip
def test_immutable_fields(group: str, plural: str, new: JsonObject, old: JsonObject, failure: str) -> None:
    kind = KINDS.get_by_resource(group, plural)
    assert kind is not None
    found = [str(error) for error in kind.validate_update({"spec": new}, {"spec": old})]
    assert found == ([failure] if failure else [])


def test_claim_allocation_is_immutable_and_required_for_reservation() -> None:
    kind = KINDS.get_by_resource(DEVICES, "resourceclaims")
    assert kind is not None
    consumer = {"resource": "pods", "name": "p", "uid": "u"}
    result = {"request": "r", "driver": "d", "pool": "p", "device": "one"}
    allocated = {**claim(), "status": {"allocation": {"devices": {"results": [result]}}, "reservedFor": [consumer]}}
    assert kind.validate_status_update(allocated, {}) == []
    early = kind.validate_status_update({"status": {"reservedFor": [consumer]}}, {})
    assert str(early[0]).endswith("may not be specified when `allocated` is not set")
    changed = kind.validate_status_update({"status": {"allocation": {}}}, allocated)
    assert "field is immutable" in str(changed[0])


@pytest.mark.parametrize(
    ("group", "plural", "obj", "shown"),
    [
        (FLOW, "prioritylevelconfigurations", {"spec": {"type": "Exempt"}}, {"Type": "Exempt", "Queues": "<none>"}),
        (FLOW, "flowschemas", {"spec": LEVEL}, {"PriorityLevel": "x", "DistinguisherMethod": "<none>", "MissingPL": "?"}),
        (NET, "ipaddresses", {"spec": {"parentRef": {"resource": "services", "namespace": "default", "name": "s"}}}, {"ParentRef": "services/default/s"}),
        (NET, "servicecidrs", {"spec": {"cidrs": ["10.0.0.0/16", "fd00::/112"]}}, {"CIDRs": "10.0.0.0/16,fd00::/112"}),
        (CSI, "csidrivers", {"spec": {}}, {"AttachRequired": True, "TokenRequests": "<unset>", "Modes": "<none>"}),
        (CSI, "csinodes", {"spec": {"drivers": [{}, {}]}}, {"Drivers": 2}),
        (DEVICES, "resourceclaims", {"status": {"allocation": {}, "reservedFor": [{}]}}, {"State": "allocated,reserved"}),
        (DEVICES, "resourceclaims", {}, {"State": "pending"}),
    ],
)  # fmt: skip
def test_columns(group: str, plural: str, obj: JsonObject, shown: JsonObject) -> None:
    kind = KINDS.get_by_resource(group, plural)
    assert kind is not None
    cells = {column.name: column.value(obj, 0.0) for column in kind.table_columns}
    assert {name: cells[name] for name in shown} == shown

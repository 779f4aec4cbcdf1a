"""Test that the comparison with kube-apiserver reports differences, and excuses only those that the manual lists."""

from pathlib import Path

from tests.peers.answers import Response
from tests.peers.writes.differences import compare
from tests.peers.writes.known import KNOWN, find_known


def invalid(*fields):
    return Response(422, (), {"details": {"causes": [{"field": field} for field in fields]}})


def created(**spec):
    return Response(201, (), {"spec": spec})


def places(ours, theirs):
    return [difference.place for difference in compare(ours, theirs)]


def test_status_codes_rejected_fields_and_objects_are_compared():
    assert places(created(), Response(400, (), {})) == ["201|400"]
    assert places(created(), invalid("a[0]")) == ["201|422 only upstream rejects a[]"]
    assert places(invalid("a", "b"), invalid("b")) == ["422|422 only Argosy rejects a"]
    assert places(created(a=[1]), created(a=[2], b={})) == ["object .spec.a[]", "object .spec.b"]


def test_allocated_values_may_differ_but_requested_ones_may_not():
    assert not places(created(nodePort=31000), created(nodePort=32000))
    assert places(created(nodePort=31000), created(nodePort=30005))


def test_the_manual_lists_every_known_difference():
    manual = (Path(__file__).parents[2] / "docs/reference/differences.md").read_text(encoding="utf-8")
    assert [known.documented for known in KNOWN if known.documented not in manual] == []
    assert find_known("1.34 Binding dry-run/ 422|500 = a | b <- {}")
    assert not find_known("1.34 Pod create/ 201|422 only upstream rejects spec.a = spec.a: Required value <- {}")


def test_only_the_pods_own_empty_resources_explain_its_qos_class() -> None:
    line = '1.34 Pod create/ object .status.qosClass = "Burstable" | "BestEffort" <- '
    assert find_known(line + '{"spec": {"containers": [{"name": "a"}], "resources": {}}}')
    assert not find_known(line + '{"spec": {"containers": [{"name": "a", "resources": {}}]}}')


def test_only_an_invalid_spec_explains_a_pdbs_rejected_finalizers() -> None:
    line = "1.33 PodDisruptionBudget create/ 422|422 only Argosy rejects metadata.finalizers = Invalid value <- "
    assert find_known(line + '{"spec": {"minAvailable": "web"}}')
    assert not find_known(line + '{"spec": {"minAvailable": "50%"}}')


def test_only_an_allocation_error_explains_a_services_other_rejected_fields() -> None:
    line = '1.34 Service strategic/ 422|422 only Argosy rejects spec.ports = ports: Required <- {"nodePort": 1}'
    assert find_known(line, "spec.ports[0].nodePort: Invalid value: 1: provided port is not in the valid range")
    assert not find_known(line, 'spec.type: Unsupported value: "Other"')

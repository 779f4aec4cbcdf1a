"""Test the default FlowSchemas and PriorityLevelConfigurations."""

from argosy._kube.kinds import KINDS
from argosy._kube.kinds.flowcontrol.flow_defaults import build_default_objects
from argosy._kube.objects import meta


def test_bootstrap_flow_control_objects_are_defaulted_and_valid() -> None:
    for obj in build_default_objects():
        kind = KINDS.get_by_kind("flowcontrol.apiserver.k8s.io", obj["kind"])
        assert kind is not None
        new = meta.copy_object(obj)
        kind.default(new)
        assert new == obj
        assert kind.validate(new) == []

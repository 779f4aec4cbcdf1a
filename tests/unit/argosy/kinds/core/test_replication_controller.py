"""Test the defaults that ReplicationControllers take from their pod template."""

from tests.unit.argosy.kinds.rules import cells, failures, made, workload_spec


def test_replication_controller_takes_selector_and_labels_from_its_template() -> None:
    template = workload_spec()["template"]
    obj = made("ReplicationController", {"spec": {"template": template}})
    assert obj["spec"]["selector"] == obj["metadata"]["labels"] == {"app": "a"}
    assert obj["spec"]["replicas"] == 1
    assert failures("ReplicationController", {"spec": {"template": template}}) == []
    assert failures("ReplicationController", {"spec": {"template": template, "selector": {"app": "b"}}}) == [
        'spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`'
    ]
    assert "spec.template: Required value" in failures("ReplicationController", {"spec": {}})
    assert cells("ReplicationController", obj)["Selector"] == "app=a"

"""Test the defaults that ReplicationControllers take from their pod template."""

from tests.unit.argosy._kube.kinds.rules import create_errors, prepare_for_create, table_cells, workload_spec


def test_replication_controller_takes_selector_and_labels_from_its_template() -> None:
    template = workload_spec()["template"]
    obj = prepare_for_create("ReplicationController", {"spec": {"template": template}})
    assert obj["spec"]["selector"] == obj["metadata"]["labels"] == {"app": "a"}
    assert obj["spec"]["replicas"] == 1
    assert create_errors("ReplicationController", {"spec": {"template": template}}) == []
    assert create_errors("ReplicationController", {"spec": {"template": template, "selector": {"app": "b"}}}) == [
        'spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`'
    ]
    assert "spec.template: Required value" in create_errors("ReplicationController", {"spec": {}})
    assert table_cells("ReplicationController", obj)["Selector"] == "app=a"

"""Tests for naming the Node of a cloud machine."""

from argosy.deploy.spec.cluster import check_node_name, node_name_for_machine


def test_every_machine_gets_a_valid_node_name_of_its_own() -> None:
    machines = ["w" * 59 + "-a1b2", "w" * 59 + "-a1b3", "ingress-1234", "pool_1", "pool-1", "_"]
    assert len({check_node_name(node_name_for_machine(name)) for name in machines}) == len(machines)
    assert node_name_for_machine("w" * 63) == "w" * 63

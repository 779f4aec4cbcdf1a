"""`docker ps` gets the nodes that its filters select, and no others."""

import pytest

from argosy.cli.clusters.docker_queries import select_nodes

NODES = ["a-control-plane", "a-worker", "ab-worker2"]


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ("-a --filter label=io.x-k8s.kind.cluster=a --format {{.Names}}", NODES[:2]),
        ("-q -f label=io.x-k8s.kind.cluster -f label=io.x-k8s.kind.role=worker", NODES[1:]),
        ("--format={{.ID}} -f name=^/a-c -f name=2$ -f status=running", NODES[::2]),
        ("-q -f name=a-registry", []),
        ("-q -f name=a -f status=exited", []),
        ("-q -f name=(", []),
        ("-aq", []),
        ("-f name=a", []),
    ],
)
def test_filters_select_nodes(flags: str, expected: list[str]) -> None:
    assert select_nodes(flags.split(), lambda: dict.fromkeys(NODES, "running")) == expected


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ("-qf name=a", NODES[:1]),
        ("-aqf name=a", NODES[:2]),
        ("-aqf name=a -f status=running", NODES[:1]),
        ("-qf name=a -f status=exited", NODES[1:2]),
        ("-qf name=a -f status=exited -f status=running", NODES[:2]),
        ("-aqf status=exited", []),
    ],
)
def test_a_stopped_node_is_listed_only_on_request(flags: str, expected: list[str]) -> None:
    assert select_nodes(flags.split(), lambda: {NODES[0]: "running", NODES[1]: "exited"}) == expected

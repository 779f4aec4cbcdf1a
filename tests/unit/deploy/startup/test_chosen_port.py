"""Test that a start moves to another API port only if Argosy has chosen the one that was taken."""

import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy.deploy.lifecycle import launch
from argosy.deploy.lifecycle.host_access.published_ports import check_ports_before_start
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup.chosen_port import start_on_free_port


@pytest.fixture
def taken() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


def start(layout: Layout, port: int, *, may_move: bool) -> ClusterConfig:
    config = ClusterConfig(layout.name, port=port)
    cluster.save_config(config, layout)
    return start_on_free_port(
        layout, config, lambda each: check_ports_before_start(layout, each), print, may_move=may_move
    )


def test_a_chosen_port_moves_and_is_saved(layout: Layout, taken: int, capsys: pytest.CaptureFixture[str]) -> None:
    assert start(layout, taken, may_move=True).port == cluster.require_config(layout).port != taken
    assert f"has just taken port {taken}" in capsys.readouterr().out


def test_a_requested_port_stays(layout: Layout, taken: int) -> None:
    with pytest.raises(ConfigError, match="it is in use"):
        start(layout, taken, may_move=False)


def test_a_port_that_the_clusters_own_processes_may_hold_stays(layout: Layout, taken: int) -> None:
    def fail(_config: ClusterConfig) -> None:
        Path(layout.children_file).parent.mkdir(parents=True, exist_ok=True)
        Path(layout.children_file).write_text("{}")
        raise launch.LaunchError("the supervisor exited")

    cluster.save_config(config := ClusterConfig(layout.name, port=taken), layout)
    with pytest.raises(launch.LaunchError):
        start_on_free_port(layout, config, fail, print, may_move=True)
    assert cluster.require_config(layout).port == taken

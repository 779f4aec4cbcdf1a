"""Tests what commands report about a cluster whose supervisor exits while they look at it."""

import json
from unittest import mock

import pytest
from typer.testing import CliRunner

from argosy._base.errors import UserError
from argosy.cli.app import build_app
from argosy.cli.diagnosis import status
from argosy.deploy.lifecycle import control_socket
from argosy.deploy.lifecycle.credentials import certificates
from argosy.deploy.lifecycle.store import store_health
from argosy.deploy.spec import cluster
from argosy.deploy.spec.layout import Layout

pytestmark = pytest.mark.usefixtures("private_cluster_directories")


def serve(monkeypatch, *, is_stopping: bool, responses: int) -> None:
    """Save a cluster whose supervisor responds to some requests and is then gone."""
    response = {"stopping": is_stopping, "name": "a", "processes": [], "nodes": []}
    gone = [control_socket.NotRunningError("not running")] * 5
    monkeypatch.setattr(control_socket, "call", mock.Mock(side_effect=[response] * responses + gone))
    monkeypatch.setattr(status, "_add_node_states", mock.Mock())
    monkeypatch.setattr(status, "_firewall_problem", lambda _: "")
    monkeypatch.setattr(store_health, "find_problems", lambda *_: [])
    monkeypatch.setattr(certificates, "find_expiring", lambda *_: {})
    monkeypatch.setattr(cluster, "list_clusters", lambda: ["a"])
    cluster.save_config(cluster.ClusterConfig("a"), Layout("a"))


@pytest.mark.parametrize("responses", range(4))
def test_status_fails_whenever_the_supervisor_exits(monkeypatch, responses: int) -> None:
    serve(monkeypatch, is_stopping=True, responses=responses)
    with pytest.raises(UserError, match=r"not running|stopping|stopped"):
        status.status("a", "json")


@pytest.mark.parametrize(
    ("is_stopping", "responses", "state"), [(True, 0, "stopped"), (True, 1, "stopping"), (False, 2, "running")]
)
def test_a_cluster_is_listed_as_running_only_if_it_runs(monkeypatch, is_stopping, responses, state) -> None:
    serve(monkeypatch, is_stopping=is_stopping, responses=responses)
    listed = CliRunner().invoke(build_app(["clusters"]), ["clusters", "-o", "json"], catch_exceptions=False)
    assert [item["state"] for item in json.loads(listed.stdout)] == [state]

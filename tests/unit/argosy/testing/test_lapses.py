"""Tests that a lapse fails a test, and that a check which could not be made is reported."""

from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from argosy.deploy.faults.fault_objects import ApiUnavailable, FaultObjects
from argosy.testing import Cluster
from argosy.testing.lapses import check_lapses

CLUSTERS = [Cluster("absent", Path("kubeconfig"), "kubectl")]


@pytest.fixture
def read_events(monkeypatch):
    call = mock.Mock()
    monkeypatch.setattr("argosy._base.well_known.api_sockets", lambda _: ["socket"])
    monkeypatch.setattr(FaultObjects, "of_cluster", lambda _: SimpleNamespace(call=call))
    return call


def test_a_lapse_fails_only_one_test(request, read_events):
    read_events.return_value = ["the delay lapsed for 3 s"]
    with pytest.raises(pytest.fail.Exception, match="the delay lapsed for 3 s"):
        check_lapses(request.node, CLUSTERS, [], 0)
    check_lapses(request.node, CLUSTERS, [], 0)


def test_events_that_cannot_be_read_are_reported(request, read_events):
    read_events.side_effect = ApiUnavailable("no response")
    with pytest.warns(pytest.PytestWarning, match=r"could not check .*: no response"):
        check_lapses(request.node, CLUSTERS, [], 0)

"""Test which faults end when a cluster stops."""

from types import SimpleNamespace

from argosy._kube.chaos_mesh.api import EXPERIMENT_LABEL
from argosy.cli.clusters import stop
from argosy.deploy.faults.fault_objects import FaultObjects


def test_only_the_faults_of_experiments_outlast_a_stop(monkeypatch):
    of_experiment = {"kind": "PodFault", "metadata": {"labels": {EXPERIMENT_LABEL: "uid"}}}
    faults = [{"kind": "PodFault", "metadata": {}}, of_experiment]
    objects = SimpleNamespace(list=lambda _timeout_s: list(faults), delete=faults.remove)
    monkeypatch.setattr(FaultObjects, "of_cluster", lambda _name: objects)
    stop._delete_pod_faults("test")
    assert faults == [of_experiment]

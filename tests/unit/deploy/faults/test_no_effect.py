"""A fault that cannot take effect fails instead of reporting success."""

import os
from dataclasses import replace

import pytest

from argosy._faults.api import Chaos
from argosy.deploy.faults import inject, journal, runner
from argosy.deploy.faults.fault import Fault, FaultError
from argosy.deploy.faults.kinds import FAULT_KINDS
from argosy.deploy.faults.schedule import Step
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes import disks
from argosy.deploy.spec.cluster import save_config

KINDS = [kind.name for kind in FAULT_KINDS]
SETTINGS = {
    "groups": [["etcd-1"]],
    "percent": 100,
    "delay_ms": 5,
    "bits_per_s": 100_000,
    "sync_ms": 5,
    "skew_s": 60,
}
"""Valid settings for every kind of fault."""


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("uid", [0, 1000])
def test_an_api_only_cluster_rejects_every_fault(layout, config, monkeypatch, kind: str, uid: int) -> None:
    save_config(replace(config, api_only=True, nodes=()), layout)
    monkeypatch.setattr("os.geteuid", lambda: uid)
    with pytest.raises(FaultError, match=f"^{kind} is not possible .* --api-only"):
        inject.inject_fault(inject.load_cluster(layout), Fault(kind, ("etcd-1",), SETTINGS))
    assert journal.list_faults(layout) == []


def test_an_api_only_cluster_has_no_random_schedule(layout, config) -> None:
    save_config(replace(config, api_only=True, nodes=()), layout)
    with pytest.raises(FaultError, match="--api-only"):
        Chaos(layout.name).plan(seed=1)


@pytest.mark.parametrize("kind", KINDS)
def test_a_stopped_cluster_rejects_every_fault(layout, config, kind: str) -> None:
    with pytest.raises(FaultError, match="is not running"):
        inject.inject_fault(inject.load_cluster(layout), Fault(kind, ("etcd-1",), SETTINGS))
    assert journal.list_faults(layout) == []


@pytest.mark.parametrize("kind", KINDS)
def test_a_fault_without_a_target_is_rejected(layout, process, kind: str) -> None:
    with pytest.raises(FaultError):
        inject.inject_fault(inject.load_cluster(layout), Fault(kind, (), {**SETTINGS, "groups": [[]]}))
    assert journal.list_faults(layout) == []


def test_a_paused_process_cannot_be_restarted(layout, process) -> None:
    chaos = Chaos(layout.name)
    with chaos.pause("etcd-1"), pytest.raises(FaultError, match="etcd-1 is paused"):
        chaos.restart("etcd-1")


def test_nothing_is_restarted_without_a_supervisor(layout, process) -> None:
    with pytest.raises(FaultError, match="the supervisor is not running"):
        Chaos(layout.name).restart("etcd-1")
    assert process.poll() is None


def test_a_disk_that_is_already_fuller_than_requested_is_rejected(layout, process, monkeypatch) -> None:
    os.makedirs(disks.etcd_data_dir(layout, "etcd-1"), exist_ok=True)
    monkeypatch.setattr(disks, "has_dedicated_disk", lambda _: True)
    with pytest.raises(FaultError, match="already"):
        Chaos(layout.name).fill_disk("etcd-1", percent=0.0001)


def test_a_schedule_without_any_possible_fault_is_rejected(layout, process) -> None:
    with pytest.raises(FaultError, match="no fault"):
        Chaos(layout.name).plan(seed=1, kinds=("slow-disk",), exclude=("etcd",))


def test_a_schedule_fails_if_none_of_its_faults_could_be_injected(layout, process) -> None:
    cluster, said = inject.load_cluster(layout), []
    steps = [Step(0.0, 0.0, Fault("kill", ("etcd-2",)))]
    with pytest.raises(FaultError, match="etcd-2 is not running"):
        runner.run_schedule(cluster, steps, said.append)
    with (
        pytest.raises(FaultError, match="etcd-2 is not running"),
        runner.run_in_background(cluster, steps, said.append),
    ):
        assert wait_until(lambda: len(said) == 2, 10)

"""Tests for stress workers, with a plain directory as the cgroup and `sleep` as the container."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from argosy._base import syscalls
from argosy._base.descriptors import wait_readable
from argosy._base.host import real_host
from argosy._base.processes import read_stat
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.stress import Stress
from argosy.node_agent.faults.workers import Workers
from tests.unit.node_agent.faults.traced_pod import wait_until

CPU = {"cpuStress": {"workers": 3, "load": 1}}


@pytest.fixture(autouse=True)
def container(tmp_path):
    with subprocess.Popen(["sleep", "600"]) as process:
        Path(f"/proc/{process.pid}/oom_score_adj").write_text("990")
        (tmp_path / "cgroup.procs").write_text(str(process.pid))
        (tmp_path / "freezer.state").touch()  # Workers do not join a freezer, so the file above stays as it is.
        yield process
        Stress(real_host(), tmp_path).apply([])
        process.kill()


def has_exited(pid: int) -> bool:
    with open(syscalls.pidfd_open(pid), "rb") as pidfd:
        return bool(wait_readable(pidfd, timeout_s=60))


def kill_worker(directory: Path) -> None:
    os.kill(pid := Workers(directory).pid("a") or pytest.fail("no worker runs"), signal.SIGKILL)
    assert has_exited(pid)


def test_successor_adopts_the_workers_and_reports_their_death(tmp_path) -> None:
    wanted = [Injection("a", CPU, cgroups=(str(tmp_path),))]
    assert Stress(real_host(), tmp_path).apply(wanted) == {}
    first = Workers(tmp_path).pid("a")
    successor = Stress(real_host(), tmp_path)
    assert successor.apply(wanted) == {} and Workers(tmp_path).pid("a") == first
    kill_worker(tmp_path)
    assert successor.apply(wanted) == {"a": Outcome(lapse="a stress process was killed")}
    second = Workers(tmp_path).pid("a")
    assert second and successor.apply([]) == {} and not os.path.exists(f"/proc/{second}")


def test_workers_end_by_themselves_at_the_deadline(tmp_path) -> None:
    stress = Stress(real_host(), tmp_path)
    wanted = [Injection("a", CPU, real_host().clock.monotonic() + 0.3, cgroups=(str(tmp_path),))]
    stress.apply(wanted)
    assert not (pid := Workers(tmp_path).pid("a")) or has_exited(pid)
    assert stress.apply(wanted) == {}


def test_workers_rest_after_their_timeout_without_a_lapse(tmp_path) -> None:
    stress = Stress(real_host(), tmp_path)
    wanted = [Injection("a", {"cpuStress": {"load": 100, "timeoutSeconds": 1}}, cgroups=(str(tmp_path),))]
    stress.apply(wanted)
    pid, end_s = Workers(tmp_path).pid("a"), real_host().clock.monotonic() + 1
    wait_until(lambda: real_host().clock.monotonic() > end_s and read_stat(pid).state == "S")
    assert (stress.apply(wanted), Workers(tmp_path).pid("a")) == ({}, pid)


def test_exit_of_the_container_is_no_lapse(tmp_path, container) -> None:
    stress = Stress(real_host(), tmp_path)
    wanted = [Injection("a", CPU, cgroups=(str(tmp_path),))]
    stress.apply(wanted)
    pid = Workers(tmp_path).pid("a")
    container.kill()
    assert has_exited(pid) and stress.apply(wanted) == {}


@pytest.mark.parametrize(
    ("score", "limit", "kills_container"), [(0, 0, False), (0, 1, True), (1000, 1, False), (-1000, 0, True)]
)
def test_oom_kill_hits_the_stress_or_its_container(tmp_path, container, score, limit, kills_container) -> None:
    stress = Stress(real_host(), tmp_path)
    effect = {"memoryStress": {"oomScoreAdj": score}}
    wanted = [Injection("a", effect, cgroups=(str(tmp_path),), memory_bytes=1, memory_limit_bytes=limit)]
    stress.apply(wanted)
    assert int(Path(f"/proc/{Workers(tmp_path).pid('a')}/oom_score_adj").read_text()) == max(score, 990)
    (tmp_path / "memory.oom_control").write_text("oom_kill_disable 0\noom_kill 1\n")
    kill_worker(tmp_path)
    outcomes = stress.apply(wanted)
    if kills_container:
        assert outcomes == {} and container.wait(60) == -signal.SIGKILL
    else:
        assert "OOM killer" in outcomes["a"].lapse and container.poll() is None

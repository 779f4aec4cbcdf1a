"""Tests how worker processes are started and ended, with small programs in place of the simulator."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from argosy._faults.simulation.scenario import NodeGroup, Scenario, ScenarioError
from argosy._faults.simulation.study import runner
from argosy._faults.simulation.study.messages import Job

PROGRAM = """
import json, os, sys
job = json.loads(input())
open(str(os.getpid()), "w").close()
send = lambda **message: print(json.dumps(message), flush=True)
send(type="Advanced", fraction=0.5)
match job["scenario"]["name"]:
    case "good": send(type="Finished", result={"seed": job["seed"], "duration_s": hash("text") % 1000})
    case "rejected": send(type="Rejected", message="wrong")
    case "killed": os.kill(os.getpid(), 9)
    case "broken": sys.exit(1)
sys.stdin.read()
"""


@pytest.fixture
def _fake_worker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(runner, "WORKER_COMMAND", (sys.executable, "-S", "-c", PROGRAM))
    yield
    pids = [int(path.name) for path in tmp_path.iterdir()]
    assert pids
    for pid in pids:
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)


def job(name: str, seed: int = 1) -> Job:
    return Job(Scenario(name=name, duration_s=1), seed)


@pytest.mark.usefixtures("_fake_worker")
def test_results_keep_their_order_and_all_workers_hash_alike() -> None:
    progress: list[float] = []
    results = runner.run_jobs([job("good", seed) for seed in (3, 1, 2)], 2, progress.append)
    assert [result.seed for result in results] == [3, 1, 2]
    assert len({result.duration_s for result in results}) == 1
    assert progress == sorted(progress) and progress[-1] == 1


@pytest.mark.usefixtures("_fake_worker")
@pytest.mark.parametrize(
    ("name", "error", "message"),
    [
        ("rejected", ScenarioError, "^rejected: wrong$"),
        ("killed", runner.WorkerError, "lack of memory"),
        ("broken", runner.WorkerError, "seed 1 failed"),
    ],
)
def test_a_failure_ends_the_other_workers(name: str, error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        runner.run_jobs([job("endless"), job(name)], 2, lambda _: None)


@pytest.mark.usefixtures("_fake_worker")
def test_ctrl_c_ends_the_workers(request: pytest.FixtureRequest) -> None:
    # A shell's background job inherits an ignored SIGINT.
    inherited = signal.signal(signal.SIGINT, signal.default_int_handler)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, inherited))
    with pytest.raises(KeyboardInterrupt):
        runner.run_jobs([job("endless")], 1, lambda _: signal.raise_signal(signal.SIGINT))


def test_a_real_worker_exits_when_its_input_closes() -> None:
    nodes = (NodeGroup(name="a", initial_size=1, min_size=1, max_size=1),)
    line = msgspec.json.encode(Job(Scenario(duration_s=1e12, node_groups=nodes), 1)) + b"\n"
    done = subprocess.run(runner.WORKER_COMMAND, input=line, capture_output=True, timeout=120, check=False)
    assert (done.returncode, done.stderr) == (1, b"")

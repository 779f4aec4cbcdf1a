"""Tests that shortcuts change no decision, and that the seed alone determines a run."""

import os
import subprocess
import sys

import pytest

from argosy._faults.simulation.core.settings import Shortcut
from tests.root import ROOT
from tests.support.soak import SOAKING
from tests.unit.argosy._faults.simulation.core import story


@pytest.mark.parametrize("seed", range(1, 4 if SOAKING else 2))
@pytest.mark.parametrize("left_in", [Shortcut.ALL, *(Shortcut if SOAKING else ())], ids=lambda each: each.name)
def test_shortcuts_change_no_decision_or_its_time(seed: int, left_in: Shortcut) -> None:
    # Without latency, the requests that a shortcut saves take no time. A consistent read may still wait 20 ms.
    fast, slow = (
        sorted((text, at_s) for at_s, text in story.play(seed, shortcuts, 0.0).decisions)
        for shortcuts in (Shortcut.ALL, ~left_in)
    )
    assert slow == [(text, pytest.approx(at_s, abs=0.05)) for text, at_s in fast]


def test_story_exercises_every_autoscaler_and_the_node_lifecycle() -> None:
    times_s = {text: at_s for at_s, text in story.play(1, Shortcut.ALL, 0.0).decisions}
    assert 60 < times_s["web replicas=4"] <= 75
    assert 200 < times_s["worker replicas=1"] <= 210
    assert 300 + 35 - 10 <= times_s["worker replicas=0"] <= 300 + 35 + 10
    booted_s = times_s["elastic-3 ready=True taints=not-ready:NoSchedule"]
    assert 22 + 25 - 1 <= booted_s - times_s["web replicas=4"] <= 22 + 25 + 10
    [removed_s] = [at_s for text, at_s in times_s.items() if text.startswith("elastic-3") and "deleted" in text]
    assert 200 <= removed_s - (booted_s - 25) <= 220
    assert 430 + 40 < times_s["fixed-1 ready=False taints=unreachable:NoSchedule"] <= 430 + 60
    assert times_s["fixed-1 ready=True taints="] == pytest.approx(495)


def test_seed_gives_the_same_bytes_in_another_process() -> None:
    command = [sys.executable, "-m", story.__name__, "1"]
    environment = {**os.environ, "PYTHONHASHSEED": "77", "TZ": "Asia/Tokyo"}
    printed = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout
    assert printed.strip() == story.play(1).digest.hexdigest()


def test_seeds_vary_the_phases_of_periodic_loops() -> None:
    lost_s = [
        next(at_s for at_s, text in story.play(seed).decisions if text.startswith("fixed-1 ready=False"))
        for seed in (1, 2)
    ]
    assert abs(lost_s[0] - lost_s[1]) > 0.1

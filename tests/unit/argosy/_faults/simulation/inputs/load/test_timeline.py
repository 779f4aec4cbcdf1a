"""Tests how load is fitted to the clock and the length of the run."""

import pytest

from argosy._faults.simulation.scenario import ScenarioError
from tests.unit.argosy._faults.simulation.inputs.samples import build, deployment, notes, rates_at, write

LOAD = "time,web\n0,100\n1h,200\n2h,400\n3h,0"


@pytest.mark.parametrize(("shape", "expected"), [("", [150, 200, 300]), ("step", [100, 200, 200])])
def test_load_between_points_follows_the_shape(shape: str, expected: list[int]) -> None:
    assert rates_at(build(load=LOAD, load_shape=shape), 1800, 3600, 5400) == {"web": expected}


def test_the_run_covers_the_load_and_the_events_by_default() -> None:
    assert build(load=LOAD).duration_s == 3 * 3600
    assert build(load="23:57,1\n23:58,1\n23:59,1", start="2026-03-14").duration_s == 24 * 3600
    assert build(load="0,1\n5m,2").duration_s == 300
    assert build(load="0,1\n50m,2", model="events: [{at: 40m, upgrade: }]").duration_s == 3000
    assert build(load="0,1").duration_s == 3600
    assert build(model="workloads: {web: {load: {0: 1, 5m: 9}}}").duration_s == 3600
    assert build(model="events: [{at: 2h, upgrade: }]").duration_s == 2.5 * 3600


def test_longer_load_is_cut_off_and_shorter_load_keeps_its_last_value() -> None:
    short, long = build(load=LOAD, hours="1.5"), build(load="0,1\n5m,2", hours="90m")
    load = short.workloads[0].load
    assert load and (load.times_s, load.rates_per_s) == ((0, 3600, 5400), (100, 200, 300))
    assert "The load lasts 3h, and the rest is cut off" in notes(short.assumptions)
    assert rates_at(long, 5400) == {"web": [2]}
    assert "The load ends after 5m and keeps its last value" in notes(long.assumptions)


def test_files_share_one_clock() -> None:
    write("a.csv", "time,web\n2026-03-14 09:00,0\n2026-03-14 10:00,60")
    write("b.csv", "time,api\n09:30,0\n10:00,30")
    apps = deployment("web"), deployment("api")
    assert rates_at(build(*apps, loads=["a.csv", "b.csv"]), 0, 2700) == {"api": [0, 15], "web": [0, 45]}
    with pytest.raises(ScenarioError, match="the load of api ends before the simulated time"):
        build(*apps, loads=["a.csv", "b.csv"], start="2026-03-14 11:00")

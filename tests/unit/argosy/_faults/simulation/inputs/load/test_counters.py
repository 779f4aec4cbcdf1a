"""Tests that a running total gives its true rate, and that it is checked against the file's own rate."""

import json
from collections.abc import Sequence

import pytest

from argosy._faults.simulation.scenario import Scenario, ScenarioError
from tests.unit.argosy._faults.simulation.inputs.samples import build, notes

START_S = 1_773_478_800
SECONDS = range(60)
STEADY = [9000 + 30 * at for at in SECONDS]


def locust(times: Sequence[int], totals: Sequence[int], step: int = 1) -> str:
    rows = [f"{START_S + at},,Aggregated,30,{total}" for at, total in zip(times, totals, strict=True)]
    return "\n".join(["Timestamp,Type,Name,Requests/s,Total Request Count", *rows[::step]])


def scraped(name: str, values: Sequence[float]) -> str:
    pairs = [[START_S + 60 * at, str(value)] for at, value in enumerate(values)]
    return json.dumps([{"metric": {"__name__": name} if name else {}, "values": pairs}])


def peak(scenario: Scenario) -> float:
    [workload] = scenario.workloads
    assert workload.load is not None
    return max(workload.load.rates_per_s)


@pytest.mark.parametrize("step", [1, -1], ids=["oldest first", "newest first"])
@pytest.mark.parametrize("back_s", [2, 20])
def test_a_clock_that_is_set_back_adds_no_spike(back_s: int, step: int) -> None:
    scenario = build(load=locust([at - back_s * (at >= 30) for at in SECONDS], STEADY, step))
    assert peak(scenario) == pytest.approx(30)
    assert "Total Request Count" not in notes(scenario.warnings)


def test_rows_in_any_order_are_sorted() -> None:
    times = [7 * at % 60 for at in SECONDS]
    assert peak(build(load=locust(times, [STEADY[at] for at in times]))) == pytest.approx(30)


def test_a_total_that_rises_far_faster_than_the_reported_rate_is_not_used() -> None:
    scenario = build(load=locust(SECONDS, [total + 5000 * (total > 9900) for total in STEADY]))
    assert peak(scenario) == 30
    assert "rises by up to 863.3/s, but Requests/s peaks at 30.0" in notes(scenario.warnings)


def test_a_counter_whose_clock_is_set_back_is_not_reset() -> None:
    load = "time,web\n" + "".join(f"{at},{100 * row}\n" for row, at in enumerate((0, 30, 20, 40, 50, 60, 70)))
    assert peak(build(load=load, values="counter")) == 10


@pytest.mark.parametrize(("after", "is_partial"), [(600, False), (70_000, True)])
def test_a_sum_that_loses_a_part_is_not_counted_again(after: int, is_partial: bool) -> None:
    scenario = build(load=scraped("hits_total", [90_000, 90_600, 91_200, after, after + 600]))
    assert peak(scenario) == 10
    assert ("without restarting at 0" in notes(scenario.warnings)) == is_partial


def test_the_counter_of_ingress_nginx_needs_no_suffix() -> None:
    assert peak(build(load=scraped("nginx_ingress_controller_requests", [100, 700, 1300]))) == 10


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("envoy_cluster_upstream_rq", range(0, 3000, 600)),
        ("", range(20_000, 27_000, 600)),
        ("hits_total", [600, 1200, 1800] * 2 + [600, 1200]),
    ],
)
def test_what_may_be_a_counter_needs_a_flag(name: str, values: Sequence[int]) -> None:
    with pytest.raises(ScenarioError, match="`--values counter`"):
        build(load=scraped(name, values))
    assert peak(build(load=scraped(name, values), values="counter")) == 10


@pytest.mark.parametrize("name", ["", "http_requests_per_second"])
def test_a_ramp_is_not_taken_for_a_counter(name: str) -> None:
    assert peak(build(load=scraped(name, range(100, 1300, 100)))) == 1200


@pytest.mark.parametrize(("column", "values"), [("rps", ""), ("requests_total", "counter")])
@pytest.mark.parametrize("rate", [10, 600])
def test_a_tables_rate_and_total_are_compared(column: str, values: str, rate: int) -> None:
    load = "time,rps,requests_total\n" + "".join(f"{60 * at},{rate},{600 * at}\n" for at in range(5))
    warnings = notes(build(load=load, columns=[f"web={column}"], values=values).warnings)
    assert ("600.0/s" in warnings and "10.0/s" in warnings) == (rate == 600)

"""Test the JSON form of a study."""

import json

import msgspec
from msgspec.structs import replace

from argosy._faults.simulation.report.json_output import render_json
from argosy._faults.simulation.result import Result
from tests.page.studies import HOSTILE, comparison, hostile_study, run_of, spiking_workload, steps, study_of


def test_json_has_the_totals_the_spread_and_every_measurement() -> None:
    document = json.loads(render_json(comparison()))
    base = document["variants"][0]
    assert document["passed"] is False
    assert base["spread"]["lost_requests"] == {"lowest": 60_000, "median": 64_000, "highest": 68_000}
    assert base["runs"][0]["totals"]["time_to_capacity_s"] == 150
    assert msgspec.convert(base["runs"], tuple[Result, ...]) == comparison().variants[0].runs


def test_a_workload_without_any_capacity_gives_valid_json() -> None:
    web = spiking_workload()
    web = replace(web, capacity_rps=steps({0: 0}), spikes=(replace(web.spikes[0], outcome="never"),))
    totals = msgspec.json.decode(render_json(study_of(run_of(web))))["variants"][0]["runs"][0]["totals"]
    assert (totals["time_to_capacity_s"], totals["peak_saturation"]) == (None, 10)


def test_control_characters_are_escaped_and_decode_to_the_original() -> None:
    text = render_json(hostile_study()).decode()
    assert text.replace("\n", "").isprintable()
    assert json.loads(text)["variants"][0]["name"] == HOSTILE

"""Test the report in the terminal."""

import io

import pytest
from msgspec.structs import replace
from rich.console import Console

from argosy._faults.simulation.report.terminal import print_report
from argosy._faults.simulation.result import Note, Result, Study
from tests.page.studies import comparison, hostile_study, run_of, spiking_workload, study_of


def report(study: Study, width: int = 118, encoding: str = "utf-8") -> str:
    file = io.TextIOWrapper(io.BytesIO(), encoding)
    print_report(study, Console(file=file, width=width, force_terminal=False))
    return file.buffer.getvalue().decode()


def test_a_comparison_shows_variants_side_by_side_and_ends_with_the_assertions() -> None:
    lines = [" ".join(line.split()) for line in report(comparison()).splitlines()]
    assert lines[0].startswith("spare lost the fewest")
    assert "Lost share 4.44% (4.17% to 4.72%) 1.67%" in lines
    assert any(line.startswith("Pod hours 5.61 (5.59 to") and line.endswith(" 5.80") for line in lines)
    assert "new pods were waiting for nodes to boot 36,000 0" in lines
    phases = "2m30s (Metrics 20s, HPA 10s, Scheduling 0s, Node boot 1m30s, Readiness 30s)"
    assert f"- base, web at 10m: {phases}" in " ".join(lines)
    assert "- web: A request takes 5ms of CPU time. Change this with --cpu-per-request." in lines
    assert lines[-2:] == ["base FAILED lost<2% 4.72% with seed 3", "spare passed lost<2% 1.67% with seed 1"]


def test_many_workloads_are_cut_to_the_worst_but_every_ignored_object_is_named() -> None:
    workloads = [spiking_workload(f"web-{number}", boot_s=number) for number in range(40)]
    ignored = tuple(Note(f"Ingress/site{number}", "It has no effect.") for number in range(40))
    text = report(study_of(run_of(*workloads, ignored=ignored)), width=80)
    assert "\nweb-39 " in text and "web-1 " not in text and "and 28 more" in text
    assert set(text.replace(",", " ").replace(":", " ").split()) >= {note.subject for note in ignored}
    assert max(map(len, text.splitlines())) <= 80


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
def test_markup_and_control_characters_are_shown_as_text(encoding: str) -> None:
    text = report(hostile_study(), width=500, encoding=encoding)
    assert text.replace("\n", "").isprintable()
    assert r"[bold]{{7*7}}\x1b]0;title\x07\x9b\u202e" in text


def test_a_wait_at_a_limit_is_not_split_into_phases() -> None:
    web = spiking_workload()
    spikes = tuple(replace(web.spikes[0], outcome="never", limit=limit) for limit in ("max_replicas", "node_boot"))
    text = report(study_of(run_of(replace(web, spikes=spikes))), width=500)
    assert (text.count("never caught up."), text.count("never caught up (Metrics 20s")) == (1, 1)


def test_a_narrow_terminal_does_not_split_numbers() -> None:
    assert report(comparison(), width=24).count("1,440,000") == 2


def test_an_empty_run_has_a_report() -> None:
    assert report(study_of(Result(seed=1, duration_s=60))).startswith("No load was simulated.")

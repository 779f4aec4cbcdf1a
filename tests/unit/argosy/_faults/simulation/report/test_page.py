"""Test the HTML report as a file. tests/page/test_simulation.py opens it in a browser."""

import re

from argosy._faults.simulation.report.page import render_html
from argosy._faults.simulation.result import Note, Result
from tests.page.studies import comparison, hostile_study, study_of


def test_the_same_study_gives_the_same_small_page_which_can_be_read_without_scripts() -> None:
    page = render_html(comparison())
    assert page == render_html(comparison())
    assert len(page) < 120_000
    assert re.search(r"Includes uPlot.*MIT License.*Copyright", page, re.DOTALL)
    text = " ".join(re.sub(r"<[^>]*>", " ", page[page.index("<main>") : page.index("</main>")]).split())
    for expected in (
        "spare lost the fewest",
        "base FAILED lost&lt;2%",
        "Metrics 20s HPA 10s Scheduling 0s Node boot 1m30s Readiness 30s",
        "A request takes 5ms of CPU time. Change this with --cpu-per-request.",
        "Ingress shop/web: Ingresses do not affect scaling.",
    ):
        assert expected in text


def test_users_text_adds_no_element_and_no_control_character() -> None:
    page = render_html(hostile_study())
    assert (page.count("<img"), page.count("</script")) == (0, 2)
    assert page[page.index("<main>") : page.index("</main>")].replace("\n", "").isprintable()


def test_an_empty_run_has_a_page() -> None:
    assert "<h1>No load was simulated." in render_html(study_of(Result(seed=1, duration_s=60)))


def test_folded_warnings_and_subjects_are_still_in_the_page() -> None:
    warnings = tuple(Note(f"workload-{number}.", f"Problem {number % 8}.") for number in range(40))
    page = render_html(study_of(Result(seed=1, duration_s=60, warnings=warnings)))
    assert not [note for note in warnings if note.subject not in page or note.text not in page]

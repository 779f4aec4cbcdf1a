"""Test that notes are merged without losing any, whichever run they come from."""

from argosy.simulation.report.notes import NoteGroup, group_notes
from argosy.simulation.result import Note, Study, Variant
from tests.page.studies import run_of


def test_notes_are_grouped_by_text_and_say_which_runs_had_them() -> None:
    common, rare = (Note("web", "Slow."), Note("api", "Slow.")), Note("db", "Slow.")
    base = Variant("base", (run_of(seed=1, warnings=common), run_of(seed=2, warnings=(*common, rare))))
    other = Variant("other", (run_of(seed=1, warnings=common), run_of(seed=2, warnings=common)))
    assert group_notes(Study((base, other)), "warnings") == [
        NoteGroup("Slow.", ["web", "api"]),
        NoteGroup("Slow.", ["db"], scope="only base with seed 2"),
    ]

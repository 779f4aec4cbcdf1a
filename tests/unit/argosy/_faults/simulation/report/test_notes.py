"""Test that notes are merged without losing any, whichever run they come from."""

from argosy._faults.simulation.report.notes import NoteGroup, group_notes, list_events
from argosy._faults.simulation.result import Marker, Note, Study, Variant
from tests.page.studies import run_of


def test_notes_are_grouped_by_text_and_say_which_runs_had_them() -> None:
    common, rare = (Note("web", "Slow."), Note("api", "Slow.")), Note("db", "Slow.")
    base = Variant("base", (run_of(seed=1, warnings=common), run_of(seed=2, warnings=(*common, rare))))
    other = Variant("other", (run_of(seed=1, warnings=common), run_of(seed=2, warnings=common)))
    assert group_notes(Study((base, other)), "warnings") == [
        NoteGroup("Slow.", ["web", "api"]),
        NoteGroup("Slow.", ["db"], scope="only base with seed 2"),
    ]


def test_an_event_that_ends_at_different_times_is_listed_for_each_variant() -> None:
    outage = Marker(0, "Outage")
    slow, fast = (run_of(events=(Marker(300, "Upgrade", end_s), outage)) for end_s in (900, 360))
    assert [*list_events(Study((Variant("slow", (slow,)), Variant("fast", (fast,))))).values()] == [
        NoteGroup("Outage", ["0s"]),
        NoteGroup("Upgrade", ["5m to 15m"], "only slow"),
        NoteGroup("Upgrade", ["5m to 6m"], "only fast"),
    ]

"""An operator's own writes cause just enough further runs, and merge with those of others."""

import pytest

from argosy._kube.objects import errors
from argosy._sdk.operators.field_ownership import without_string_data
from argosy._sdk.operators.object_writer import is_transient
from argosy._sdk.operators.own_writes import MAX_CHANGES, Change, FollowUps, OwnWrites, Progress
from argosy._sdk.operators.watches import generation_changed


@pytest.mark.parametrize(
    ("progress", "wants_to_wait", "delays_s"),
    [
        (Progress.NONE, False, [None]),
        (Progress.TIMES, True, [None]),
        (Progress.STATE, False, [0] * 30),
        (Progress.STATE, True, [0] * 20 + [None] * 2),
        (Progress.TIMES, False, [0, 30, 60, 120, 240, 480, 960, 1920, 3600, 3600]),
    ],
)
def test_follow_ups_slow_down_unless_they_make_progress(
    progress: Progress, wants_to_wait: bool, delays_s: list
) -> None:
    follow_ups = FollowUps()
    assert [follow_ups.delay_s("a", progress, wants_to_wait=wants_to_wait) for _ in delays_s] == delays_s


def test_late_events_of_own_writes_are_ignored_once_except_the_one_let_through() -> None:
    queued = []
    writes = OwnWrites(queued.append)
    changes = [Change("uid", str(version), str(version + 1)) for version in (8, 9, 10)]
    writes.begin("a")
    for change in (*changes, Change("uid", "11", "11")):
        writes.wrote("a", change)
    writes.let_through("a")
    writes.end("a", failed=False)
    for change, count in zip([*changes, changes[0]], [0, 0, 1, 2], strict=True):
        writes.saw("a", change)
        assert len(queued) == count


def test_changes_that_a_run_cannot_remember_are_queued_at_once() -> None:
    queued = []
    writes = OwnWrites(queued.append)
    writes.begin("a")
    for version in range(MAX_CHANGES + 1):
        writes.saw("a", Change("uid", "", str(version)))
    assert queued == ["a"]


def test_a_status_write_is_worth_repeating_after_these_codes() -> None:
    assert [code for code in range(400, 502) if is_transient(errors.status_error(code, "", ""))] == [
        401,
        408,
        409,
        429,
        500,
        501,
    ]


def test_only_a_secrets_string_data_is_applied_as_data() -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "data": {"a": "eA==", "b": "eA=="}}
    assert without_string_data(secret | {"stringData": {"a": "a"}}) == secret | {"data": {"a": "YQ==", "b": "eA=="}}
    for other in (
        {"stringData": {"a": 1}},
        *({"kind": kind, "stringData": {"a": "a"}} for kind in ("App", "Widget")),
    ):
        assert without_string_data(secret | other) == secret | other


@pytest.mark.parametrize(("old", "new", "passes"), [(0, 0, True), (1, 1, False), (1, 2, True), (2, 1, True)])
def test_the_generation_filter_passes_kinds_without_a_generation(old: int, new: int, passes: bool) -> None:
    assert generation_changed({"metadata": {"generation": old}}, {"metadata": {"generation": new}}) == passes

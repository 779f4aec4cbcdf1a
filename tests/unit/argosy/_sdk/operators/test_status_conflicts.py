"""A status write that keeps failing is bounded, and a merge keeps what either side added."""

import pytest

from argosy import ApiError, Watch
from argosy._kube.objects import errors
from argosy._sdk.operators import status_merge
from argosy._sdk.operators.caches import OperatorInformers
from argosy._sdk.operators.object_writer import ObjectWriter, UnsavedStatus
from argosy._sdk.operators.own_writes import OwnWrites
from argosy._sdk.operators.resource_types import resolve
from tests.e2e.operators.widgets import Widget
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


@pytest.mark.parametrize(
    ("code", "attempts", "is_kept"),
    [(403, 1, True), (404, 1, True), (409, 6, True), (413, 1, False), (422, 1, False), (500, 1, True)],
)
@scene(virtual_time)
async def test_a_status_is_kept_unless_it_can_never_be_stored(
    *, code: int, attempts: int, is_kept: bool, caplog
) -> None:
    world = World()
    informers = OperatorInformers(
        await world.connect(), world.host, (), {("operators.test", "widgets"): resolve(Widget)}
    )
    writer = ObjectWriter(informers.cache(Watch(Widget)), OwnWrites(world.runs.append))
    writer.unsaved["ns/a"] = UnsavedStatus(world.widget, {"text": "new", "observedGeneration": 1}, {})
    world.reject(errors.status_error(code, "", "no"))
    with pytest.raises(ApiError) as caught:
        await writer.save_status("ns/a")
    assert (len(world.calls), bool(writer.unsaved)) == (attempts, is_kept)
    assert ("has the status subresource" in caught.value.message, "will retry" in caplog.text) == (
        code == 404,
        code == 409,
    )


@pytest.mark.parametrize(
    ("base", "ours", "theirs", "merged"),
    [
        (None, [1], [2], [2, 1]),
        ([2], [2, 3, 4], [4], [4, 3]),
        ([2], [1], [4], None),
        ([2], [3], [4], None),
        (1, {"b": 1}, {"c": 1}, None),
        (1, [1], [2], None),
        (None, [1], {"b": 1}, None),
        ([], [{"id": "a"}, {"id": "a", "b": 1}], [{"id": "c"}], [{"id": "c"}, {"id": "a"}, {"id": "a", "b": 1}]),
    ],
)
def test_appended_items_merge_and_other_changes_yield(
    base: object, ours: object, theirs: object, merged: list | None
) -> None:
    result = status_merge.merge({"a": base}, {"a": ours}, {"a": theirs})
    assert (result.status["a"], result.conflicts) == ((merged, []) if merged else (theirs, ["status.a"]))

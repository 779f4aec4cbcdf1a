"""Tests that the memoization cache has a bounded size."""

from argosy.control_plane.apiserver.types.memo import BoundedCache


def test_full_memo_is_cleared() -> None:
    memo = BoundedCache[int, str](2)
    assert [memo.put(number, str(number)) for number in range(3)] == ["0", "1", "2"]
    assert memo == {2: "2"}

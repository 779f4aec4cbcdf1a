"""Tests that the memoization cache has a bounded size."""

from argosy.control_plane.apiserver.types.memo import Memo


def test_full_memo_is_cleared() -> None:
    memo = Memo[int, str](2)
    assert [memo.keep(number, str(number)) for number in range(3)] == ["0", "1", "2"]
    assert memo == {2: "2"}

"""Tests that objects shared between tests cannot carry a change from one test to the next."""

from tests.unit.shared_objects import SharedObjects

RAW = b'{"metadata":{"name":"a"}}'


def test_object_is_shared_until_it_is_modified() -> None:
    shared = SharedObjects()
    first = shared.decode(RAW)
    assert shared.drop_modified() == []
    assert shared.decode(RAW) is first
    first["metadata"]["name"] = "b"
    assert shared.drop_modified() == [first]
    assert shared.decode(RAW) == {"metadata": {"name": "a"}}

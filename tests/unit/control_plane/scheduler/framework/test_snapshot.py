"""Tests that the snapshot reuses freed node rows and grows as needed."""

from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from tests.unit.control_plane.scheduler.framework.test_plugins import ZONE
from tests.unit.control_plane.scheduler.world import node


def test_rows_are_reused_and_columns_grow() -> None:
    snapshot = Snapshot()
    for number in range(200):
        snapshot.put_node(node(f"n{number}", labels={ZONE: f"z{number % 3}"}))
    assert snapshot.labels.value_count(ZONE) == 3
    for number in range(100):
        snapshot.remove_node(f"n{number}")
    for number in range(200, 300):
        snapshot.put_node(node(f"n{number}", cpu="8"))
    assert len(snapshot) == 200
    assert len(snapshot.names) == 200
    assert int(snapshot.node_mask.sum()) == 200
    assert int((snapshot.allocatable("cpu") == 8000).sum()) == 100
    assert int((snapshot.labels.value_ids(ZONE) >= 0).sum()) == 100

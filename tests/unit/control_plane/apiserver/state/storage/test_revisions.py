"""Tests for which of etcd's revisions reveal a restore."""

from argosy.control_plane.apiserver.state.storage.revisions import RevisionTracker


def test_only_a_linearizable_response_with_a_lower_revision_reveals_a_restore() -> None:
    revisions = RevisionTracker()
    for watched in (10, 4, 0):  # A watch may lag, or send a response without a header.
        revisions.observe(watched)
    revisions.observe(9, at_least=9)  # This call was overtaken by the one that reported 10.
    assert (revisions.highest, revisions.restore_count) == (10, 0)
    for _ in range(2):
        revisions.observe(4, at_least=10)
    assert (revisions.highest, revisions.highest_lost, revisions.restore_count) == (4, 10, 1)

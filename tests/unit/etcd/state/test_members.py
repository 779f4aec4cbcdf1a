"""Tests for validating membership changes, with etcd's codes and messages."""

from __future__ import annotations

import pytest

from argosy.etcd.errors import StoreError
from argosy.etcd.state.machine import Machine
from argosy.etcd.state.members import ADD, PROMOTE, REMOVE, UPDATE, MemberChange, Row, Table, check_urls

FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND = 9, 3, 5
URL = "http://h:1"
FIRST = Table((Row(1, "a", "a", ("http://a:1",)),))


@pytest.mark.parametrize(
    ("change", "code", "message"),
    [
        (MemberChange(ADD, 1, (URL,)), FAILED_PRECONDITION, "etcdserver: member ID already exist"),
        (MemberChange(ADD, 2, ("http://a:1",)), FAILED_PRECONDITION, "etcdserver: Peer URLs already exists"),
        (
            MemberChange(ADD, 2, (URL,), is_learner=True),
            FAILED_PRECONDITION,
            "etcdserver: too many learner members in cluster",
        ),
        (MemberChange(REMOVE, 7), NOT_FOUND, "etcdserver: member not found"),
        (MemberChange(UPDATE, 7, (URL,)), NOT_FOUND, "etcdserver: member not found"),
        (MemberChange(UPDATE, 9, ("http://a:1",)), FAILED_PRECONDITION, "etcdserver: Peer URLs already exists"),
        (MemberChange(PROMOTE, 1), FAILED_PRECONDITION, "etcdserver: can only promote a learner member"),
    ],
)
def test_invalid_membership_changes_are_rejected_with_etcd_errors(
    change: MemberChange, code: int, message: str
) -> None:
    table = FIRST.changed(MemberChange(ADD, 9, ("http://l:1",), is_learner=True))
    with pytest.raises(StoreError) as caught:
        table.changed(change)
    assert (caught.value.code, caught.value.message) == (code, message)


@pytest.mark.parametrize("urls", [(), ("h:1",), ("ftp://h:1",), ("http://h",), ("http://h:1/path",), ("http://:1",)])
def test_bad_urls_are_refused_as_by_etcd(urls: tuple[str, ...]) -> None:
    with pytest.raises(StoreError) as caught:
        check_urls(urls)
    assert (caught.value.code, caught.value.message) == (
        INVALID_ARGUMENT,
        "etcdserver: given member URLs are invalid",
    )


def test_removing_a_member_retires_its_id_and_clears_its_alarms() -> None:
    machine = Machine()
    machine.alarms = {(1, 1): None, (2, 1): None}
    machine.change_members(MemberChange(ADD, 2, (URL,), founders=FIRST.rows))
    machine.change_members(MemberChange(REMOVE, 1))
    assert machine.members is not None
    assert [row.id for row in machine.members.rows] == [2]
    assert machine.members.removed == ((1, "a"),)
    assert machine.alarms == {(2, 1): None}
    with pytest.raises(StoreError, match="member not found"):
        machine.change_members(MemberChange(ADD, 1, ("http://a:1",)))

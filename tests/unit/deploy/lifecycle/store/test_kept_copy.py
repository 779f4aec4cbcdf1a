"""`argosy store keep` discards only members whose copy differs from the named one."""

from __future__ import annotations

import pytest

from argosy.deploy.lifecycle.store.kept_copy import _choose_discarded
from argosy.deploy.lifecycle.store.store_health import MemberCopy
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError

FULL, EMPTY = MemberCopy(1_000_000_393, 7, 500), MemberCopy(393, 8, 200)


def choose(*copies: MemberCopy | None, kept: str = "etcd-1", force: bool = False) -> list[str]:
    named = {f"etcd-{number}": copy for number, copy in enumerate(copies, 1)}
    return _choose_discarded(ClusterConfig("c"), named, kept, force=force)


def test_members_with_the_kept_copy_stay_even_if_they_are_the_minority() -> None:
    assert choose(FULL, EMPTY, EMPTY) == ["etcd-2", "etcd-3"]
    assert choose(FULL, EMPTY, EMPTY, kept="etcd-3") == ["etcd-1"]


def test_copies_are_compared_by_revision_and_hash() -> None:
    of_older_release, with_other_value = MemberCopy(393, 8, None), MemberCopy(393, 9, 200)
    assert choose(EMPTY, of_older_release, with_other_value) == ["etcd-3"]


def test_silent_member_is_discarded_only_by_force_and_first() -> None:
    with pytest.raises(ConfigError, match="etcd-3 cannot be compared or backed up"):
        choose(FULL, EMPTY, None)
    assert choose(FULL, EMPTY, None, force=True) == ["etcd-3", "etcd-2"]
    with pytest.raises(ConfigError, match="etcd-3 does not respond"):
        choose(FULL, EMPTY, None, kept="etcd-3", force=True)

"""Tests that records of who may use a cached image survive a kubelet restart."""

import asyncio
import json
import os
from pathlib import Path

import pytest

from argosy.node_agent.pod.images.keyring import Credential, CredentialOwner
from argosy.node_agent.pod.images.pull_records import (
    ALWAYS_VERIFY,
    NEVER_VERIFY,
    NEVER_VERIFY_ALLOWLISTED,
    NEVER_VERIFY_PRELOADED,
    PULLED_KIND,
    FileCheckpointStore,
    PullRecords,
)
from argosy.node_agent.runtime.interface import Image, RegistryAuth

PRIVATE = "reg.test/team/app:1"


def image(identity: str = "sha256:1", *tags: str) -> Image:
    return Image(identity, tags or ("reg.test/team/app:1",), (), 1)


def credential(uid: str = "s1", password: str = "p") -> Credential:
    return Credential(RegistryAuth("u", password), uid, "default", uid)


def record_pull(records: PullRecords, opened: Credential | None, what: Image | None = None) -> None:
    records.record_pull_start(PRIVATE, None)
    records.record_pull_end(PRIVATE, what or image(), opened)


def test_pull_records_survive_a_kubelet_restart(tmp_path: Path) -> None:
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    assert records.is_usable_by_all(image(), PRIVATE), "it was loaded"
    record_pull(records, credential())
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    assert not records.is_usable_by_all(image(), PRIVATE) and not records.was_pulled_with(image(), PRIVATE, [])
    assert records.was_pulled_with(image(), PRIVATE, [credential("other"), credential("s1", "new")])
    assert not records.was_pulled_with(image(), PRIVATE, [credential("third", "x")])
    both = image("sha256:1", "reg.test/team/app:1", "docker.io/library/app:1")
    assert records.is_usable_by_all(both, "app:1") and not records.is_usable_by_all(both, "reg.test/team/app:1")
    assert not records.is_usable_by_all(both, "sha256:1"), "its id names no registry that could be asked"
    (file,) = (tmp_path / PULLED_KIND).iterdir()
    assert "p" not in json.loads(file.read_text())["names"]["reg.test/team/app"]["secrets"][0].values()
    file.write_text("")
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    assert not records.is_usable_by_all(image(), PRIVATE), "what cannot be read is not for all"
    record_pull(records, None)
    assert records.is_usable_by_all(image(), PRIVATE)
    records.forget(["sha256:1"])
    assert records.image_ids() == [] and os.listdir(tmp_path / PULLED_KIND) == []


@pytest.mark.parametrize(
    ("policy", "loaded", "private"),
    [(NEVER_VERIFY, True, True), (NEVER_VERIFY_PRELOADED, True, False), (ALWAYS_VERIFY, False, False)],
)
def test_policies(tmp_path: Path, policy: str, loaded: bool, private: bool) -> None:
    records = PullRecords(FileCheckpointStore(str(tmp_path)), policy)
    record_pull(records, credential())
    assert (records.is_usable_by_all(image("sha256:2"), PRIVATE), records.is_usable_by_all(image(), PRIVATE)) == (
        loaded,
        private,
    )
    with pytest.raises(ValueError, match="unknown policy 'Sometimes'"):
        PullRecords(FileCheckpointStore(str(tmp_path)), "Sometimes")


def test_image_from_an_interrupted_pull_requires_credentials(tmp_path: Path) -> None:
    class Runtime:
        async def image_status(self, reference: str) -> Image:
            return image()

    PullRecords(FileCheckpointStore(str(tmp_path))).record_pull_start(PRIVATE, None)
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    asyncio.run(records.recover_unfinished_pulls(Runtime()))  # type: ignore[arg-type]
    assert not records.is_usable_by_all(image(), PRIVATE)
    records.forget(["sha256:1"])
    records.record_pull_start(PRIVATE, image())
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    asyncio.run(records.recover_unfinished_pulls(Runtime()))  # type: ignore[arg-type]
    assert records.is_usable_by_all(image(), PRIVATE), "it was there before"


def test_service_account_pulls_are_private_and_node_pulls_are_shared(tmp_path: Path) -> None:
    own, namesake = (
        Credential(RegistryAuth("u", "p"), uid, "default", "builder", CredentialOwner.ACCOUNT) for uid in "12"
    )
    record_pull(PullRecords(FileCheckpointStore(str(tmp_path))), own)
    records = PullRecords(FileCheckpointStore(str(tmp_path)))
    assert records.was_pulled_with(image(), PRIVATE, [own]) and not records.is_usable_by_all(image(), PRIVATE)
    assert not records.was_pulled_with(image(), PRIVATE, [namesake, credential()])
    record_pull(records, Credential(RegistryAuth("u", "p"), owner=CredentialOwner.NODE))
    assert records.is_usable_by_all(image(), PRIVATE)


def test_allowlist_exempts_only_preloaded_images(tmp_path: Path) -> None:
    records = PullRecords(
        FileCheckpointStore(str(tmp_path)), NEVER_VERIFY_ALLOWLISTED, ["reg.test/team/*", "busybox", "a.test:5000/b"]
    )
    names = (PRIVATE, "busybox:1", "a.test:5000/b:1", "reg.test/teams/app:1", "busybox2:1")
    assert [records.is_usable_by_all(image(), name) for name in names] == [True, True, True, False, False]
    record_pull(records, credential())
    assert not records.is_usable_by_all(image(), PRIVATE)
    for policy, name in (
        (NEVER_VERIFY_ALLOWLISTED, "busybox:1"),
        (NEVER_VERIFY_ALLOWLISTED, "*"),
        (NEVER_VERIFY_ALLOWLISTED, "a/b*"),
        (NEVER_VERIFY_PRELOADED, "a"),
    ):
        with pytest.raises(ValueError, match="allowlist"):
            PullRecords(FileCheckpointStore(str(tmp_path)), policy, [name])

"""Tests that records of who may use a cached image survive a kubelet restart."""

import asyncio
import json
import os
from pathlib import Path

import pytest

from argosy.node_agent.pod.images.keyring import Credential, Holder
from argosy.node_agent.pod.images.pull_records import (
    ALLOWLISTED,
    ALWAYS,
    NEVER,
    PRELOADED,
    PULLED,
    FileStore,
    PullRecords,
)
from argosy.node_agent.runtime.interface import Auth, Image

PRIVATE = "reg.test/team/app:1"


def image(identity: str = "sha256:1", *tags: str) -> Image:
    return Image(identity, tags or ("reg.test/team/app:1",), (), 1)


def credential(uid: str = "s1", password: str = "p") -> Credential:
    return Credential(Auth("u", password), uid, "default", uid)


def pulled(records: PullRecords, opened: Credential | None, what: Image | None = None) -> None:
    records.begin(PRIVATE, None)
    records.end(PRIVATE, what or image(), opened)


def test_pull_records_survive_a_kubelet_restart(tmp_path: Path) -> None:
    records = PullRecords(FileStore(str(tmp_path)))
    assert records.is_free(image(), PRIVATE), "it was loaded"
    pulled(records, credential())
    records = PullRecords(FileStore(str(tmp_path)))
    assert not records.is_free(image(), PRIVATE) and not records.is_for(image(), PRIVATE, [])
    assert records.is_for(image(), PRIVATE, [credential("other"), credential("s1", "new")])
    assert not records.is_for(image(), PRIVATE, [credential("third", "x")])
    both = image("sha256:1", "reg.test/team/app:1", "docker.io/library/app:1")
    assert records.is_free(both, "app:1") and not records.is_free(both, "reg.test/team/app:1")
    assert not records.is_free(both, "sha256:1"), "its id names no registry that could be asked"
    (file,) = (tmp_path / PULLED).iterdir()
    assert "p" not in json.loads(file.read_text())["names"]["reg.test/team/app"]["secrets"][0].values()
    file.write_text("")
    records = PullRecords(FileStore(str(tmp_path)))
    assert not records.is_free(image(), PRIVATE), "what cannot be read is not for all"
    pulled(records, None)
    assert records.is_free(image(), PRIVATE)
    records.forget(["sha256:1"])
    assert records.ids() == [] and os.listdir(tmp_path / PULLED) == []


@pytest.mark.parametrize(
    ("policy", "loaded", "private"), [(NEVER, True, True), (PRELOADED, True, False), (ALWAYS, False, False)]
)
def test_policies(tmp_path: Path, policy: str, loaded: bool, private: bool) -> None:
    records = PullRecords(FileStore(str(tmp_path)), policy)
    pulled(records, credential())
    assert (records.is_free(image("sha256:2"), PRIVATE), records.is_free(image(), PRIVATE)) == (loaded, private)
    with pytest.raises(ValueError, match="unknown policy 'Sometimes'"):
        PullRecords(FileStore(str(tmp_path)), "Sometimes")


def test_image_from_an_interrupted_pull_requires_credentials(tmp_path: Path) -> None:
    class Runtime:
        async def image_status(self, reference: str) -> Image:
            return image()

    PullRecords(FileStore(str(tmp_path))).begin(PRIVATE, None)
    records = PullRecords(FileStore(str(tmp_path)))
    asyncio.run(records.settle(Runtime()))  # type: ignore[arg-type]
    assert not records.is_free(image(), PRIVATE)
    records.forget(["sha256:1"])
    records.begin(PRIVATE, image())
    records = PullRecords(FileStore(str(tmp_path)))
    asyncio.run(records.settle(Runtime()))  # type: ignore[arg-type]
    assert records.is_free(image(), PRIVATE), "it was there before"


def test_service_account_pulls_are_private_and_node_pulls_are_shared(tmp_path: Path) -> None:
    own, namesake = (Credential(Auth("u", "p"), uid, "default", "builder", Holder.ACCOUNT) for uid in "12")
    pulled(PullRecords(FileStore(str(tmp_path))), own)
    records = PullRecords(FileStore(str(tmp_path)))
    assert records.is_for(image(), PRIVATE, [own]) and not records.is_free(image(), PRIVATE)
    assert not records.is_for(image(), PRIVATE, [namesake, credential()])
    pulled(records, Credential(Auth("u", "p"), holder=Holder.NODE))
    assert records.is_free(image(), PRIVATE)


def test_allowlist_exempts_only_preloaded_images(tmp_path: Path) -> None:
    records = PullRecords(FileStore(str(tmp_path)), ALLOWLISTED, ["reg.test/team/*", "busybox", "a.test:5000/b"])
    names = (PRIVATE, "busybox:1", "a.test:5000/b:1", "reg.test/teams/app:1", "busybox2:1")
    assert [records.is_free(image(), name) for name in names] == [True, True, True, False, False]
    pulled(records, credential())
    assert not records.is_free(image(), PRIVATE)
    for policy, name in ((ALLOWLISTED, "busybox:1"), (ALLOWLISTED, "*"), (ALLOWLISTED, "a/b*"), (PRELOADED, "a")):
        with pytest.raises(ValueError, match="allowlist"):
            PullRecords(FileStore(str(tmp_path)), policy, [name])

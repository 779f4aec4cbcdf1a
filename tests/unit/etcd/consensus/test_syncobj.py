"""Tests that the pysyncobj internals the adapter relies on still exist, since a new version may rename them."""

import inspect
import re
from pathlib import Path

import pysyncobj.syncobj as library
import pytest
from pysyncobj import SERIALIZER_STATE, SyncObj
from pysyncobj.fast_queue import FastQueue

from argosy.etcd.consensus import syncobj
from argosy.etcd.storage import snapshot

ADAPTER = Path(syncobj.__file__).read_text()
NAMES = sorted(set(re.findall(r"_(SyncObj|FastQueue)(__\w+)", ADAPTER)))


def test_the_private_names_are_found() -> None:
    assert len(NAMES) > 15


@pytest.mark.parametrize(("owner", "name"), NAMES)
def test_the_library_has_each_private_name(owner: str, name: str) -> None:
    source = inspect.getsource({"SyncObj": SyncObj, "FastQueue": FastQueue}[owner])
    assert re.search(rf"(def |self\.){name}\b", source)


@pytest.mark.parametrize("name", ["_onTick", "_applyCommand", "_checkCommandsToApply", "_poller"])
def test_the_library_uses_each_step_that_is_called_or_replaced(name: str) -> None:
    assert re.search(rf"self\.{name}\b", inspect.getsource(SyncObj))


@pytest.mark.parametrize("name", re.findall(r"^    library\.(\w+) = ", ADAPTER, re.MULTILINE))
def test_the_library_looks_up_each_exchanged_global(name: str) -> None:
    assert re.search(rf"(?<![\w.]){name}\b", inspect.getsource(library.SyncObj))


def test_snapshot_state_constants_match_pysyncobj() -> None:
    states = (snapshot._NOT_SERIALIZING, snapshot._SERIALIZING, snapshot._SUCCESS, snapshot._FAILED)
    library_s = (
        SERIALIZER_STATE.NOT_SERIALIZING,
        SERIALIZER_STATE.SERIALIZING,
        SERIALIZER_STATE.SUCCESS,
        SERIALIZER_STATE.FAILED,
    )
    assert states == library_s

"""Tests that no release is left out of the soak tests, and that they fail without the Git history."""

import pytest

from argosy._kube.versions import RELEASE
from argosy.testing import run
from tests.released import history
from tests.root import ROOT


def test_the_last_release_has_a_snapshot_and_a_commit() -> None:
    assert {path.stem for path in ROOT.glob("tests/released/*.txt")} - {RELEASE} == {history.LAST}


def test_a_clone_without_the_release_is_an_error(tmp_path) -> None:
    run(["git", "init", str(tmp_path)])
    with pytest.raises(LookupError, match=r"release 0\.4\.0.*git fetch --unshallow"):
        history.export_release("0.4.0", tmp_path, repository=tmp_path)

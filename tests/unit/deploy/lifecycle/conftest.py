"""Fixtures for the tests of commands that create and delete a cluster's files."""

from pathlib import Path

import pytest

from argosy._base.host import RealRng
from argosy.deploy.spec import cluster
from argosy.deploy.spec import layout as layout_module
from argosy.deploy.spec.layout import Layout


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Layout:
    """Return the layout of a cluster that does not exist yet, whose state root is a link to a path with a space."""
    (tmp_path / "bïg disk").mkdir()
    (tmp_path / "STATE_ROOT").symlink_to("bïg disk")
    for name in ("STATE_ROOT", "RUN_ROOT", "LOGS_ROOT"):
        monkeypatch.setattr(layout_module, name, str(tmp_path / name))
        monkeypatch.setattr(cluster, name, str(tmp_path / name), raising=False)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    return Layout("unit-" + RealRng().token(3).hex())

"""Test what is removed from a running node when its registry configuration changes."""

from __future__ import annotations

from pathlib import Path

import pytest

from argosy.deploy.config.registry_hosts import CERTS
from argosy.deploy.lifecycle import registry_update
from argosy.deploy.spec.cluster import Mount


@pytest.mark.parametrize(
    ("target", "kept"),
    [("/data", []), (f"{CERTS}/a/hosts.toml", ["a"]), (f"{CERTS}/", ["a", "b"]), ("/etc/containerd", ["a", "b"])],
)
def test_mounted_registry_files_are_not_removed(tmp_path: Path, target: str, kept: list[str]) -> None:
    folder = Path(f"{tmp_path}{CERTS}")
    for name in "ab":
        (folder / name).mkdir(parents=True)
        (folder / name / "hosts.toml").touch()
    registry_update._forget(str(tmp_path), CERTS, [Mount("/home/me/hosts", target)])
    assert sorted(path.parent.name for path in folder.glob("*/hosts.toml")) == kept

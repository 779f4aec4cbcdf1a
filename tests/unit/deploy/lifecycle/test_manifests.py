"""Tests when `argosy up` applies its manifests again."""

from pathlib import Path

import pytest

from argosy._sdk.manifests import reading
from argosy.deploy.lifecycle import manifests
from argosy.deploy.spec.layout import Layout

NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"


def test_only_what_changed_is_applied_again(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(Layout, "state_dir", property(lambda _self: str(tmp_path / "state")))
    layout, file = Layout("unit"), tmp_path / "a.yaml"
    file.write_text(NAMESPACE)
    found = reading.read([str(file)])
    assert manifests.are_applied(layout, []) and not manifests.are_applied(layout, found)
    (tmp_path / "state").mkdir()
    (tmp_path / "state" / "manifests.sha256").write_text(manifests.digest(found))
    assert manifests.are_applied(layout, found)
    file.write_text(NAMESPACE.replace("shop", "other"))
    assert not manifests.are_applied(layout, reading.read([str(file)]))

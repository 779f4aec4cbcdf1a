"""Test that rendering a kustomization leaves the user's directory as it is."""

import os
from pathlib import Path

import pytest

from argosy._faults.errors import SetupError
from argosy._faults.manifests import rendering

HELM = """#!/bin/sh
case $1 in
version) echo v3.16.0;;
pull) while [ "$1" != --untardir ]; do shift; done; mkdir -p "$2/db"; echo '{}' >"$2/db/values.yaml";;
template) echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: db}}';;
esac
"""
"""Stands in for Helm, whose download needs a repository."""


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


@pytest.mark.parametrize("base", ["../base", "../link"])
def test_charts_are_downloaded_into_a_copy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, base: str) -> None:
    files = {
        "bin/helm": HELM,
        "own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: own}}",
        "base/kustomization.yaml": "helmCharts: [{name: db, repo: 'https://charts.example'}]",
        "base/charts/notes.txt": "",
        "overlay/kustomization.yaml": f"resources: [{base}, ../own.yaml]",
    }
    write(tmp_path, files)
    (tmp_path / "bin/helm").chmod(0o755)
    (tmp_path / "link").symlink_to(tmp_path / "base")
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    before = set(tmp_path.rglob("*"))
    assert {each.obj["metadata"]["name"] for each in rendering.render(tmp_path / "overlay")} == {"db", "own"}
    assert set(tmp_path.rglob("*")) == before
    (tmp_path / "own.yaml").unlink()
    with pytest.raises(SetupError, match=f"{tmp_path}/own.yaml") as raised:
        rendering.render(tmp_path / "overlay")
    assert "argosy-kustomize-" not in str(raised.value)

"""Test that `argosy envtest-assets` fills the directory that envtest searches."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from typer.testing import CliRunner

from argosy.cli.app import build_app


def test_assets_directory_is_created_and_refreshed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder, tools = tmp_path / "bin" / "argosy", tmp_path / "tools"
    tools.mkdir()
    monkeypatch.setenv("PATH", str(tools))
    done = CliRunner().invoke(build_app(["envtest-assets"]), ["envtest-assets", str(folder)])
    assert (done.exit_code, "kubectl was left out" in done.output) == (0, True)
    assert sorted(os.listdir(folder)) == ["etcd", "kube-apiserver"]
    (tools / "kubectl").write_text("#!/bin/sh\n")
    (tools / "kubectl").chmod(0o755)
    done = CliRunner().invoke(build_app(["envtest-assets"]), ["envtest-assets", str(folder)])
    assert done.output == f"export KUBEBUILDER_ASSETS={folder}\n"
    assert all(os.access(folder / name, os.X_OK) for name in ("etcd", "kube-apiserver", "kubectl"))

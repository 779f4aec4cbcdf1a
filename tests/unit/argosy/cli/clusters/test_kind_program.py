"""The executable from `argosy kind-shim` has kind's output and exit codes, and leaves a real kind alone."""

import os
import subprocess
from pathlib import Path
from unittest import mock

import pytest

from argosy._base import yaml_io
from argosy._base.config_file import documents
from argosy._base.errors import UserError
from argosy.cli.clusters import kind_program
from argosy.cli.machines.kind_shim import kind_shim
from argosy.deploy.config import node_image
from argosy.deploy.lifecycle import cleanup
from argosy.deploy.lifecycle.credentials import kubeconfig, user_kubeconfigs
from argosy.deploy.spec.ownership import Contents
from tests.unit.deploy.lifecycle.kubeconfig_content import OWN, build_kubeconfig


def test_a_real_kind_is_replaced_only_on_request(tmp_path: Path) -> None:
    program = tmp_path / "kind"
    program.write_bytes(b"\x7fELF")
    with pytest.raises(ValueError, match="pass --force"):
        kind_shim(tmp_path)
    assert program.read_bytes() == b"\x7fELF"
    kind_shim(tmp_path, force=True)
    kind_shim(tmp_path, kind_version="v0.20.1")
    assert subprocess.check_output([program, "version"], text=True).startswith("kind v0.20.1 ")


def test_sudo_gets_the_callers_variables_and_arguments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (python := tmp_path / "python").write_text('#!/bin/sh\nprintenv\nprintf "%s\\n" "$@"\n')
    python.chmod(0o755)
    monkeypatch.setattr("sys.executable", str(python))
    kind_shim(tmp_path, sudo=True)
    (tmp_path / "sudo").write_text('#!/bin/sh\nexec env -i "$@"\n')
    (tmp_path / "sudo").chmod(0o755)
    variables = {"PATH": f"{tmp_path}:{os.defpath}", "KUBECONFIG": "/a b:/c", "ARGOSY_WAIT": "9m"}
    words = subprocess.check_output([tmp_path / "kind", "x y"], env=variables, text=True).splitlines()
    assert {"ARGOSY_KUBECONFIG=/a b", "ARGOSY_WAIT=9m"} <= set(words) and words[-1] == "x y"


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("get nodes", 0, 'No kind nodes found for cluster "absent".'),
        ("-v 3 get --name=absent2 nodes", 0, 'No kind nodes found for cluster "absent2".'),
        ("-q get nodes", 0, ""),
        ("delete clusters", 1, "ERROR: no cluster names provided"),
        ("export logs", 1, 'ERROR: unknown cluster "absent"'),
        ("load docker-image app:1 -n absent3", 1, 'ERROR: no nodes found for cluster "absent3"'),
        ("create cluster --config /absent.yaml", 1, "ERROR: /absent.yaml: No such file or directory"),
        ("get clusters --bad", 1, "ERROR: unrecognized arguments: --bad"),
    ],
)
def test_messages_go_to_standard_error(
    line: str, code: int, message: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KIND_CLUSTER_NAME", "absent")
    assert kind_program.main(line.split()) == code
    printed = capsys.readouterr()
    assert (printed.out, printed.err.strip()) == ("", message)


@pytest.mark.parametrize(
    ("source", "version"), [("1.35.4", "1.35"), ("--type release v1.34.0", "1.34"), ("v1.20.0", ""), ("./k8s", "")]
)
def test_only_an_emulated_release_needs_no_build(source: str, version: str, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    code = kind_program.main(f"build node-image {source} --image=localhost:5000/mine".split())
    assert (code, node_image.image_version("localhost:5000/mine:latest")) == (0 if version else 1, version)
    assert node_image.image_version("localhost:5000/mine:other") == ""


def test_an_emptied_kubeconfig_stays_as_with_kind(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "config"
    for name in ("argosy-a", "kind-a"):
        kubeconfig.merge(str(file), build_kubeconfig(name))
    monkeypatch.setattr(cleanup, "classify", lambda _layout: Contents.CLUSTER)
    monkeypatch.setattr(user_kubeconfigs, "identify", lambda _layout: OWN)
    monkeypatch.setenv("KUBECONFIG", str(file))
    monkeypatch.delenv("SUDO_USER", raising=False)
    monkeypatch.setattr(
        kind_program, "_run_argosy", lambda *_, **__: kubeconfig.remove_cluster_entries(str(file), "a", OWN)
    )
    assert kind_program.main(["delete", "cluster", "--name=a"]) == 0
    assert yaml_io.load_kubeconfig(file.read_bytes())["clusters"] == []


@pytest.mark.parametrize(("authority", "left"), [("ca", ["other"]), ("theirs", ["kind-a", "other"])])
def test_a_kind_context_is_removed_only_with_its_own_cluster(tmp_path: Path, authority: str, left: list[str]) -> None:
    file = tmp_path / "config"
    for name, ca in {"argosy-a": "ca", "kind-a": authority, "other": "ca"}.items():
        kubeconfig.merge(str(file), build_kubeconfig(name, ca=ca))
    kubeconfig.remove_cluster_entries(str(file), "a", OWN)
    assert [item["name"] for item in yaml_io.load_kubeconfig(file.read_bytes())["clusters"]] == left


def test_an_exported_kubeconfig_has_only_kinds_context(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(file := tmp_path / "config"))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr("argosy.deploy.spec.layout.STATE_ROOT", str(tmp_path))
    (tmp_path / "a/pki").mkdir(parents=True)
    for name in ("ca.crt", "admin.crt", "admin.key"):
        (tmp_path / "a/pki" / name).write_text(name)
    monkeypatch.setattr(kind_program, "_run_argosy", lambda *_, **__: yaml_io.dump(build_kubeconfig("argosy-a")))
    assert kind_program.main(["export", "kubeconfig", "--name=a"]) == 0
    assert [item["name"] for item in yaml_io.load_kubeconfig(file.read_bytes())["contexts"]] == ["kind-a"]


def test_quiet_hides_progress_but_not_notes(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(kind_program.NETWORK_VARIABLE, "mine")
    done = subprocess.CompletedProcess([], 0, b"3 nodes are Ready\nNote: this is Kubernetes 1.36.\n")
    with mock.patch("subprocess.run", return_value=done), mock.patch.object(kind_program, "_export_kubeconfig"):
        assert kind_program.main(["create", "cluster", "-q", "--name=absent"]) == 0
    ignored = f"Note: {kind_program.NETWORK_VARIABLE} is ignored, because clusters share the network kind.\n"
    assert tuple(capsys.readouterr()) == ("", ignored + "Note: this is Kubernetes 1.36.\n")


def test_a_variable_skips_unsupported_settings_for_a_script_that_cannot_be_edited(capsys, monkeypatch) -> None:
    text = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nruntimeConfig: {nope.io/v1: 'true'}\n"
    monkeypatch.setattr(documents, "read_text", lambda path: text)
    monkeypatch.setattr(kind_program, "_run_argosy", run := mock.Mock(side_effect=UserError("not started")))
    line = ["create", "cluster", "--name=absent", "--config=-"]
    assert kind_program.main(line) == 1
    message = capsys.readouterr().err
    assert message.startswith("ERROR: standard input line 3")
    assert "set ARGOSY_SKIP_UNSUPPORTED=1 to start without it" in message

    monkeypatch.setenv("ARGOSY_SKIP_UNSUPPORTED", "1")
    kind_program.main(line)
    assert "--skip-unsupported" in run.call_args_list[0].args
    # With a copy in a file, the notes about skipped settings would name that file.
    assert "--config=-" in run.call_args_list[0].args and run.call_args_list[0].kwargs["text"] == text

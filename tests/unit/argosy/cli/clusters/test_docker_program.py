"""The `docker` from `argosy kind-shim --docker` takes the commands for nodes, and leaves all others to Docker."""

from __future__ import annotations

import os
import shlex
import subprocess
from pathlib import Path

import pytest

from argosy.cli.clusters import docker_program
from argosy.cli.machines.kind_shim import kind_shim


def write_program(path: Path, script: str) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("exec n ls -i -- x", "exec n -- ls -i -- x"),
        ("exec -it --privileged -u root n sh", "exec n -- sh"),
        ("exec -e A=1 --env=SET -e UNSET -w /etc n ls", "exec n -- env --chdir=/etc A=1 SET=2 ls"),
        ("cp -q ./a:b n:/etc", "cp ./a:b n:/etc"),
        ("cp n:/etc/hosts here", "cp n:/etc/hosts here"),
    ],
)
def test_commands_are_translated(line: str, expected: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SET", "2")
    command = docker_program.translate(line.split())
    assert (command.node, [command.subcommand, *command.arguments], command.unsupported) == (
        "n",
        expected.split(),
        [],
    )


@pytest.mark.parametrize("line", ["", "exec", "exec --help", "cp a", "build -t exec ."])
def test_other_commands_are_not_translated(line: str) -> None:
    assert docker_program.translate(line.split()) is None


@pytest.mark.parametrize(
    ("line", "code", "printed"),
    [
        ("exec -i a.b-worker2 cat", 0, "node exec --name=a.b a.b-worker2 -- cat\ninput"),
        ("container exec a.b-worker2 cat", 0, "node exec --name=a.b a.b-worker2 -- cat\n"),
        ("exec -d -u web a.b-worker2 cat", 1, "does not support --detach, --user\n"),
        ("cp - a.b-worker2:/", 1, "does not support -\n"),
        ("exec a.b-worker cat", 3, "real exec a.b-worker cat\n"),
        ("ps -qf name=a.b", 3, "real ps -qf name=a.b\na.b-worker2\n"),
        ("""inspect -f '{{ index .Config.Labels "io.x-k8s.kind.role"}}' a.b-worker2""", 0, "worker\n"),
        ("inspect a.b-worker2", 3, "real inspect a.b-worker2\n"),
        ("build 'a b'", 3, "real build a b\n"),
    ],
)
def test_only_commands_for_nodes_reach_argosy(line: str, code: int, printed: str, tmp_path: Path) -> None:
    kind_shim(tmp_path / "shim", sudo=True, docker=True)
    write_program(tmp_path / "real/docker", 'echo real "$@"; exit 3')
    write_program(
        tmp_path / "real/sudo", 'shift 6; case $2 in list | nodes) echo a.b-worker2 ;; *) echo "$@"; cat ;; esac'
    )
    done = subprocess.run(
        ["docker", *shlex.split(line)],
        env={"PATH": f"{tmp_path}/shim:{tmp_path}/real:{os.defpath}"},
        input="input",
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, (done.stdout + done.stderr).endswith(printed)) == (code, True), done


def test_a_real_docker_is_never_replaced(tmp_path: Path) -> None:
    write_program(tmp_path / "docker", "true")
    with pytest.raises(ValueError, match="write elsewhere"):
        kind_shim(tmp_path, docker=True, force=True)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["#!/bin/sh\ntrue\n"]

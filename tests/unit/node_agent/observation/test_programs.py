"""Test what is found wrong with a program in stacked layers and mounts, and that nothing outside them is read."""

import os
import platform
import struct
from pathlib import Path

import pytest

from argosy._diagnosis.exec_problem import ExecProblem
from argosy._diagnosis.pod_facts import ContainerFacts
from argosy.node_agent.observation.container_files import ContainerFiles
from argosy.node_agent.observation.inspector import inspect_files
from argosy.node_agent.runtime.containerd_images import ContainerSetup

OWN_MACHINE, OTHER_MACHINE = (62, 183) if platform.machine() == "x86_64" else (183, 62)


def build_elf(loader: bytes = b"", machine: int = OWN_MACHINE) -> bytes:
    header = struct.pack("<6s12xH12xQ14xHH6x", b"\x7fELF\x02\x01", machine, 64, 56, bool(loader))
    return header + struct.pack("<IIQQQQ16x", 3, 0, 120, 0, 0, len(loader) + 1) + loader + b"\0"


def write(path: Path, content: bytes = b"") -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    path.chmod(0o755)
    return path


@pytest.fixture
def setup(tmp_path: Path) -> ContainerSetup:
    """An image whose /bin and /lib are links, as in Debian, with a volume at /app. It runs `run` from its PATH."""
    for name in ("usr/bin/sh", "usr/bin/env", "usr/lib/ld.so", "app/index.html"):
        write(tmp_path / "lower" / name, build_elf())
    (tmp_path / "lower/bin").symlink_to("usr/bin")
    (tmp_path / "lower/lib").symlink_to("/usr/lib")
    for name in ("upper", "volume"):
        (tmp_path / name).mkdir()
    layers, mounts = (f"{tmp_path}/upper", f"{tmp_path}/lower"), (("/app", f"{tmp_path}/volume"),)
    return ContainerSetup(layers, mounts, "run", "/", "/bin:/app", frozenset({"CHOWN"}))


def find_problem(setup: ContainerSetup) -> ExecProblem | None:
    return inspect_files(setup, (), checks_program=True).exec_problem


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"#!/bin/sh\nexit 1\r\n", None),
        (b"#! /usr/bin/env  python\n", None),
        (build_elf(b"/lib/ld.so"), None),
        (b"PK\3\4\0", None),
        (build_elf(b"/lib/ld.so")[:80], None),
        (b"#!/bin/sh\r\n", ExecProblem("crlf", "/app/run")),
        (b"#!/usr/bin/env sh\r\n", ExecProblem("crlf", "/app/run")),
        (b"#!/bin/sh -e\r\n", ExecProblem("crlf", "/app/run", is_certain=False)),
        (b"#!/bin/bash -e\n", ExecProblem("no interpreter", "/app/run", "/bin/bash")),
        (b"#!/\xff\n", ExecProblem("no interpreter", "/app/run", "/\\xff")),
        (b"\n#!/bin/sh\n", ExecProblem("no shebang", "/app/run")),
        (b"\xef\xbb\xbf#!/bin/sh\n", ExecProblem("byte order mark", "/app/run")),
        (build_elf(b"/lib/ld-musl.so"), ExecProblem("no loader", "/app/run", "/lib/ld-musl.so")),
    ],
)
def test_only_what_execve_would_reject_is_a_problem(
    setup: ContainerSetup, tmp_path: Path, content: bytes, problem: ExecProblem | None
) -> None:
    write(tmp_path / "volume/run", content)
    assert find_problem(setup) == problem


@pytest.mark.parametrize(
    ("content", "machine"),
    [
        (build_elf(machine=OTHER_MACHINE), "aarch64" if OTHER_MACHINE == 183 else "x86_64"),
        (build_elf(machine=999), "ELF machine 999"),
        (struct.pack(">6s12xH44x", b"\x7fELF\x02\x02", 22), "s390x"),
        (struct.pack("<6s12xH32x", b"\x7fELF\x01\x01", 8), "mips"),
    ],
    ids=["common", "unknown", "big-endian", "32-bit"],
)
def test_another_architecture_is_named(setup: ContainerSetup, tmp_path: Path, content: bytes, machine: str) -> None:
    write(tmp_path / "volume/run", content)
    assert (find_problem(setup).defect, find_problem(setup).detail) == ("architecture", machine)


def test_another_architecture_is_certain_only_if_the_kernel_has_no_emulator(
    setup: ContainerSetup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(tmp_path / "volume/run", build_elf(machine=999))
    assert find_problem(setup).is_certain
    monkeypatch.setattr("subprocess.run", lambda *_, **__: None)  # An emulator starts, and rejects the header.
    assert not find_problem(setup).is_certain


@pytest.mark.parametrize(
    ("flags", "permitted", "lacking"), [(1, 1 << 10 | 1, "NET_BIND_SERVICE"), (1, 1, ""), (0, 2, "")]
)
def test_a_file_capability_matters_if_it_is_effective_and_lacking(
    setup: ContainerSetup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flags: int, permitted: int, lacking: str
) -> None:
    write(tmp_path / "volume/run", build_elf())
    # Only root can set this attribute, and the temporary directory may be mounted with nosuid.
    monkeypatch.setattr(os, "getxattr", lambda *_: struct.pack("<5I", 0x02000000 | flags, permitted, 0, 0, 0))
    monkeypatch.setattr(os, "ST_NOSUID", 0)
    assert find_problem(setup) == (ExecProblem("capabilities", "/app/run", lacking) if lacking else None)


def test_a_volume_hides_the_files_that_it_lacks(setup: ContainerSetup, tmp_path: Path) -> None:
    hidden = ContainerFacts(hidden_files={"/app": ("index.html",)})
    assert inspect_files(setup, ("/app", "/data"), checks_program=True) == hidden
    write(tmp_path / "volume/index.html")
    assert inspect_files(setup, ("/app",), checks_program=True) == ContainerFacts()


def test_links_never_lead_out_of_the_container(setup: ContainerSetup, tmp_path: Path) -> None:
    outside = write(tmp_path / "outside/file")
    (tmp_path / "volume/absolute").symlink_to(outside)
    (tmp_path / "volume/relative").symlink_to("../outside")
    (tmp_path / "lower/covered").symlink_to(outside.parent)
    (tmp_path / "upper/covered").mkdir()
    files = ContainerFiles(setup.layers, setup.mounts)
    paths = ("/app/absolute", "/app/relative/file", "/../outside/file", "/covered/file")
    assert [files.find(each) for each in paths] == [None] * 4
    (tmp_path / "volume/loop").symlink_to("loop")
    with pytest.raises(OSError, match="Too many levels"):
        files.find("/app/loop")


def test_a_volume_that_is_gone_does_not_pass_for_a_missing_interpreter(setup: ContainerSetup, tmp_path: Path) -> None:
    write(tmp_path / "upper/usr/bin/run", b"#!/app/python\n")
    assert find_problem(setup).detail == "/app/python"
    (tmp_path / "volume").rmdir()
    with pytest.raises(FileNotFoundError):
        find_problem(setup)

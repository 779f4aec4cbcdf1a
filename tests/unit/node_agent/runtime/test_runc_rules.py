"""Tests for which containers are kept from starting because runc would reject them."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from argosy.node_agent.runtime import runc_rules
from argosy.node_agent.runtime.interface import START_ERROR_ANNOTATION, ContainerConfig, Mount


def start_error(**fields: Any) -> str:
    config = ContainerConfig("main", 0, "sha256:1", "busybox", **fields)
    checked = asyncio.run(runc_rules.enforce(config))
    error = checked.annotations.get(START_ERROR_ANNOTATION, "")
    assert (checked.command, checked.mounts) == ([runc_rules.IMPOSSIBLE_COMMAND], []) if error else checked is config
    return error


def test_a_nul_byte_is_rejected_without_showing_the_value() -> None:
    assert start_error(env=[("A", "line\nbreak")], args=["x"]) == ""
    error = start_error(env=[("A", "ok"), ("SEED", "left\0right")])
    assert '"SEED"' in error and "left" not in error
    assert "nul byte" in start_error(args=["a\0b"])


@pytest.mark.parametrize(
    ("outer", "read_only", "inner", "rejected"),
    [
        ("/v", True, ["/v/missing"], "/v/missing"),
        ("/v/", True, ["/v/there/missing/"], "/v/there/missing"),
        ("/etc", True, [], "/etc/hostname"),
        ("/v", False, ["/v/missing"], ""),
        ("/v", True, ["/v/there", "/v/there/missing"], ""),
        ("/v", True, ["/v/link/missing"], ""),
        ("/v", True, ["/v2/missing"], ""),
    ],
)
def test_a_mount_point_cannot_be_created_in_a_read_only_mount(
    tmp_path: Path, outer: str, read_only: bool, inner: list[str], rejected: str
) -> None:
    (tmp_path / "there").mkdir()
    (tmp_path / "link").symlink_to("/run")
    error = start_error(mounts=[*(Mount(path, "/source") for path in inner), Mount(outer, str(tmp_path), read_only)])
    assert f'at "{rejected}": create mountpoint: read-only file system' in error if rejected else not error

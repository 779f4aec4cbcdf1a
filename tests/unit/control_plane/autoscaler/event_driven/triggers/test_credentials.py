"""Tests for reading trigger credentials from a file on the autoscaler's host."""

from pathlib import Path

import pytest

from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import (
    REDIS,
    authentication,
    get_condition,
    scaled_object,
    start_controllers,
)
from tests.unit.control_plane.controllers.world import World, run

OF_CLUSTER = "ClusterTriggerAuthentication"


@pytest.mark.parametrize(
    ("kind", "path", "has_folder", "message"),
    [
        (OF_CLUSTER, "redis.json", True, "ready for scaling"),
        (OF_CLUSTER, "redis.json", False, "needs the autoscaler's flag --filepath-auth-root-path"),
        (OF_CLUSTER, "../redis.json", True, "must be relative"),
        (OF_CLUSTER, "missing.json", True, "missing.json: No such file"),
        (OF_CLUSTER, "plain", True, "must be a JSON object of strings"),
        ("TriggerAuthentication", "redis.json", True, "only supported for ClusterTriggerAuthentication"),
    ],
)
@scene(run)
async def test_trigger_credentials_are_read_from_files(
    world: World, *, tmp_path: Path, kind: str, path: str, has_folder: bool, message: str
) -> None:
    (tmp_path / "redis.json").write_text('{"password": "hush"}\r\n', encoding="utf-8-sig")
    (tmp_path / "plain").write_text("hush")
    queues = await start_controllers(world, filepath_auth_root_path=str(tmp_path) if has_folder else "")
    world.api.put("triggerauthentications", authentication("file", filePath=path))
    world.api.put("clustertriggerauthentications", {"metadata": {"name": "file"}, "spec": {"filePath": path}})
    await world.settle(1)
    world.api.put(
        "scaledobjects", scaled_object(triggers=[{**REDIS, "authenticationRef": {"name": "file", "kind": kind}}])
    )
    await world.settle(3)
    assert message in get_condition(world, "Ready")[2]
    assert queues.password == ("hush" if message == "ready for scaling" else "")

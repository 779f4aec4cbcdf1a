"""Tests for which pods may use a cached image, and for stalled pulls."""

import asyncio
import base64
import json

import pytest

from argosy.node_agent.pod.images.image_manager import with_tag
from argosy.node_agent.runtime.interface import Auth, RuntimeFailure
from argosy.objects.types import JsonObject
from tests.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, play

PRIVATE = "reg.test/team/app:1"


def login(world: World, name: str, server: str = "reg.test", user: str = "u", password: str = "p") -> None:
    auths = {"auths": {server: {"username": user, "password": password}}}
    data = {".dockerconfigjson": base64.b64encode(json.dumps(auths).encode()).decode()}
    world.api.put("secrets", {"kind": "Secret", "metadata": {"name": name, "namespace": "default"}, "data": data})


def using(name: str, *secrets: str, image: str = PRIVATE, policy: str = "IfNotPresent") -> JsonObject:
    container = {"name": "main", "image": image, "imagePullPolicy": policy}
    return make_pod(name, containers=[container], imagePullSecrets=[{"name": secret} for secret in secrets])


def waits(world: World, name: str) -> str:
    return str(world.container(f"default/{name}").get("state", {}).get("waiting", {}).get("reason", ""))


@scene(play)
async def test_cached_private_image_requires_valid_credentials(world: World) -> None:
    """`imagePullCredentialsVerificationPolicy: NeverVerifyPreloadedImages` is upstream's default since 1.35."""
    world.runtime.private[PRIVATE] = Auth("u", "p")
    login(world, "good")
    login(world, "same", "*.test")
    login(world, "wrong", password="x")
    world.api.put("pods", using("owner", "good"))
    await world.running("default/owner")
    world.api.put("pods", using("stranger"))
    world.api.put("pods", using("liar", "wrong"))
    world.api.put("pods", using("never", policy="Never"))
    await world.until(lambda: waits(world, "stranger") == waits(world, "liar") == "ImagePullBackOff")
    await world.until(lambda: waits(world, "never") == "ErrImageNeverPull")
    pulls = len(world.events("Pulling"))
    world.api.put("pods", using("friend", "same"))
    await world.running("default/friend")
    assert len(world.events("Pulling")) == pulls, "the same login was good before"
    present = f'Container image "{PRIVATE}" already present on machine and can be accessed by the pod'
    assert world.events("Pulled")[-1] == present
    world.api.put("pods", using("loaded", image="busybox:1"))
    await world.running("default/loaded")
    world.runtime.private.clear()
    await world.running("default/stranger")
    world.api.put("pods", using("anybody"))
    await world.running("default/anybody")
    assert world.events("Pulled")[-1] == present, "it was pulled by nobody, so it is public"


@scene(play)
async def test_stalled_pulls_block_only_their_own_pods(world: World) -> None:
    for number in range(4):
        world.runtime.stalled.append(f"slow.test/{number}:1")
        world.api.put("pods", using(f"slow-{number}", image=f"slow.test/{number}:1"))
    await world.until(lambda: len(world.events("Pulling")) == 4)
    world.api.put("pods", using("quick", image="quick.test/a:1"))
    await asyncio.sleep(5)
    assert world.condition("default/quick", "Ready") == "False", "four are pulled at a time"
    await world.until(lambda: world.condition("default/quick", "Ready") == "True", limit_s=10)
    await asyncio.sleep(60)
    assert len(world.events("PullStalled")) == 4
    assert 'Pulling image "slow.test/0:1" has made no progress for 60 s' in world.events("PullStalled")
    await world.delete("slow-0")
    await world.until(lambda: world.pod("default/slow-0") is None, limit_s=5)


def test_image_names() -> None:
    assert with_tag("busybox") == "busybox:latest"
    assert with_tag("localhost:5000/a/b") == "localhost:5000/a/b:latest"
    assert with_tag("a@sha256:" + "0" * 64) == "a@sha256:" + "0" * 64
    for bad in ("", "UPPER", "a b", "a:", "http://x/y"):
        with pytest.raises(ValueError, match="invalid reference format"):
            with_tag(bad)


@scene(play)
async def test_failed_pull_of_a_present_image_suggests_if_not_present(world: World) -> None:
    world.api.put("pods", using("loaded", image="app"))
    await world.running("default/loaded")
    world.runtime.private |= dict.fromkeys(("app:latest", "absent:latest"), Auth("u", "p"))
    world.api.put("pods", using("absent", image="absent", policy="Always"))
    await world.until(lambda: waits(world, "absent") == "ImagePullBackOff")
    assert "IfNotPresent" not in world.container("default/absent")["state"]["waiting"]["message"]
    assert not world.events("PresentButPulled")
    world.api.put("pods", using("always", image="app", policy="Always"))
    await world.until(lambda: waits(world, "always") == "ImagePullBackOff")
    message = world.container("default/always")["state"]["waiting"]["message"]
    assert message.startswith('Back-off pulling image "app": ErrImagePull: failed to resolve')
    assert "set imagePullPolicy: IfNotPresent" in message
    assert "set imagePullPolicy: IfNotPresent" in world.events("PresentButPulled")[0]


@scene(play)
async def test_missing_pull_secrets_emit_an_event(world: World) -> None:
    login(world, "good")
    world.api.put("pods", using("web", "first", "good", "", "second", image="busybox:1"))
    await world.running("default/web")
    assert world.events("FailedToRetrieveImagePullSecret") == [
        "Unable to retrieve some image pull secrets (first, second); attempting to pull the image may not succeed."
    ]


@pytest.mark.parametrize(
    ("reason", "because"),
    [
        ("RegistryUnavailable", "the registry is unavailable"),
        ("SignatureValidationFailed", "the signature validation failed"),
    ],
)
@scene(play)
async def test_runtime_pull_failure_reason_appears_in_container_status(
    world: World, *, reason: str, because: str
) -> None:
    async def fails(*_: object) -> str:
        raise RuntimeFailure(f"{reason}: no")

    setattr(world.runtime, "pull_image", fails)  # noqa: B010
    world.api.put("pods", using("web"))
    await world.until(lambda: waits(world, "web") == reason)
    message = world.container("default/web")["state"]["waiting"]["message"]
    assert message == f"image pull failed for {PRIVATE} because {because}: no"

"""Tests for service accounts, their tokens and the published root CA."""

import base64
from pathlib import Path

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, run


def namespace(name: str) -> JsonObject:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}, "status": {"phase": "Active"}}


@scene(run)
async def test_every_namespace_has_a_default_account_and_the_root_ca(world: World, *, tmp_path: Path) -> None:
    file = tmp_path / "ca.crt"
    file.write_text("PEM")
    world.start_controllers(
        "serviceaccount-controller", "root-ca-certificate-publisher-controller", root_ca=str(file)
    )
    for name in ("default", "prod"):
        world.api.put("namespaces", namespace(name))
    await world.settle()
    for name in ("default", "prod"):
        assert world.api.one("serviceaccounts", f"{name}/default") is not None
        published = world.api.one("configmaps", f"{name}/kube-root-ca.crt")
        assert published is not None and published["data"] == {"ca.crt": "PEM"}
    world.api.remove("serviceaccounts", "prod/default")
    world.api.change("configmaps", "prod/kube-root-ca.crt", {"data": {"ca.crt": "forged"}})
    world.api.remove("configmaps", "default/kube-root-ca.crt")
    await world.settle()
    assert world.api.one("serviceaccounts", "prod/default") is not None
    assert [each["data"] for each in world.api.all("configmaps")] == [{"ca.crt": "PEM"}] * 2
    world.api.change("namespaces", "prod", {"status": {"phase": "Terminating"}})
    world.api.remove("serviceaccounts", "prod/default")
    world.api.remove("configmaps", "prod/kube-root-ca.crt")
    await world.settle()
    assert world.api.one("serviceaccounts", "prod/default") is None
    assert world.api.one("configmaps", "prod/kube-root-ca.crt") is None


@scene(run)
async def test_token_secrets_are_populated_and_deleted_with_their_account(world: World, *, tmp_path: Path) -> None:
    file = tmp_path / "ca.crt"
    file.write_text("PEM")
    account = {"kind": "ServiceAccount", "metadata": {"name": "robot", "namespace": "default"}}
    uid = meta.uid(world.api.put("serviceaccounts", account))
    world.start_controllers("serviceaccount-token-controller", root_ca=str(file))
    annotations = {"kubernetes.io/service-account.name": "robot"}
    metadata = {"name": "robot-token", "namespace": "default", "annotations": annotations}
    kind = "kubernetes.io/service-account-token"
    world.api.put("secrets", {"kind": "Secret", "metadata": metadata, "type": kind})
    stale = {**metadata, "name": "stale"}
    stale["annotations"] = {**annotations, "kubernetes.io/service-account.uid": "another"}
    world.api.put("secrets", {"kind": "Secret", "metadata": stale, "type": kind})
    await world.settle()
    assert world.names("secrets") == ["robot-token"]
    secret = world.api.one("secrets", "default/robot-token")
    assert secret is not None
    assert {key: base64.b64decode(text) for key, text in secret["data"].items()} == {
        "token": b"t", "ca.crt": b"PEM", "namespace": b"default",
    }  # fmt: skip
    assert meta.annotations(secret)["kubernetes.io/service-account.uid"] == uid
    calls = [call for call in world.api.calls if call[3] == "token"]
    await world.settle(3000)
    assert len([call for call in world.api.calls if call[3] == "token"]) == len(calls), "the token is never replaced"
    assert meta.annotations(secret).keys() == {*annotations, "kubernetes.io/service-account.uid"}
    expiring = {"annotations": {"argosy.dev/renew-token-at": "2099-01-01T00:00:00Z"}}
    world.api.change("secrets", "default/robot-token", {"metadata": expiring, "data": {"token": "b2xk"}})
    await world.settle()
    (converted,) = world.api.all("secrets")
    assert (converted["data"], meta.annotations(converted)) == (secret["data"], meta.annotations(secret))
    world.api.remove("serviceaccounts", "default/robot")
    await world.settle()
    assert world.api.all("secrets") == []

"""Tests for the volume and pod information passed to a CSI driver."""

import asyncio
import base64
import json
import os
from unittest import mock

import pytest

from argosy._base.pb import csi_pb2 as pb
from argosy.node_agent.volumes.csi import mount_spec
from tests.support.csi_driver import NAME
from tests.support.scene import scene
from tests.unit.node_agent.volumes.csi.csi_world import run_with_driver
from tests.unit.node_agent.volumes.volume_cases import needs_root

TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"
LEVEL = {"seLinuxOptions": {"level": "s0:c1,c2"}}


def secret(world, name: str, value: bytes, namespace: str = "default") -> dict[str, str]:
    reference = {"name": name, "namespace": namespace}
    world.api.put("secrets", {"metadata": reference, "data": {"key": base64.b64encode(value).decode()}})
    return reference


@scene(run_with_driver)
async def test_options_attributes_and_secrets_reach_the_driver(world):
    source = {"fsType": "ext4", "volumeAttributes": {"a": "b"}}
    source["nodeStageSecretRef"] = secret(world, "stage", "grüß\r\n".encode(), "vault")
    source["nodePublishSecretRef"] = {"name": "publish", "namespace": "vault"}
    world.claim(source, mountOptions=["noatime"])
    world.add_pod(source={"persistentVolumeClaim": {"claimName": "data", "readOnly": True}})
    await world.told("FailedMount", 'fetching NodePublishSecretRef vault/publish failed: secrets "publish" not found')
    secret(world, "publish", b"\xff", "vault")
    await world.told("FailedMount", 'the value of "key" is not UTF-8')
    secret(world, "publish", b"two", "vault")
    await world.wait_for_ready("default/web")
    (stage,), (publish,) = world.driver.asked("StageVolume"), world.driver.asked("PublishVolume")
    assert (stage.secrets, publish.secrets, publish.readonly) == ({"key": "grüß\r\n"}, {"key": "two"}, True)
    for request in (stage, publish):
        assert request.volume_context == {"a": "b"}
        assert request.volume_capability.mount == pb.VolumeCapability.MountVolume(
            fs_type="ext4", mount_flags=["noatime"]
        )


@pytest.mark.parametrize(
    ("mode", "knows_pods", "told"),
    [
        ("ReadWriteOnce", False, "SINGLE_NODE_WRITER"),
        ("ReadWriteOnce", True, "SINGLE_NODE_MULTI_WRITER"),
        ("ReadWriteOncePod", True, "SINGLE_NODE_SINGLE_WRITER"),
        ("ReadWriteMany", False, "MULTI_NODE_MULTI_WRITER"),
    ],
)
@scene(run_with_driver)
async def test_access_modes_are_those_that_the_driver_knows(world, *, mode, knows_pods, told):
    world.driver.abilities = {"SINGLE_NODE_MULTI_WRITER"} if knows_pods else set()
    world.claim(accessModes=[mode])
    await world.run_pod()
    found = world.driver.asked("PublishVolume")[0].volume_capability.access_mode
    assert found.Mode.Name(found.mode) == told


@pytest.mark.parametrize("in_secrets", [False, True])
@scene(run_with_driver)
async def test_tokens_are_renewed_by_publishing_again(world, *, in_secrets):
    requests = [{"audience": "vault", "expirationSeconds": 600}]
    world.describe(tokenRequests=requests, requiresRepublish=True, serviceAccountTokenInSecrets=in_secrets)
    world.claim()
    await world.run_pod()

    def ends() -> set[str]:
        asked = world.driver.asked("PublishVolume")
        assert not any(item.volume_context if in_secrets else item.secrets for item in asked)
        texts = [(item.secrets if in_secrets else item.volume_context)[TOKENS] for item in asked]
        return {json.loads(text)["vault"]["expirationTimestamp"] for text in texts}

    await asyncio.sleep(500)
    assert len(ends()) == 2
    assert len(world.driver.asked("StageVolume")) == 1


@scene(run_with_driver)
async def test_inline_volume_is_only_published_and_needs_driver_support(world):
    source = {"driver": NAME, "readOnly": True, "nodePublishSecretRef": {"name": secret(world, "s", b"x")["name"]}}
    uid = world.add_pod(source={"csi": source}, serviceAccountName="sa")
    await world.told("FailedMount", f'volume mode "Ephemeral" not supported by driver {NAME} (only supports ["Pers')
    world.describe(volumeLifecycleModes=["Ephemeral"], podInfoOnMount=True, attachRequired=True)
    await world.wait_for_ready("default/web")
    (request,) = world.driver.asked("PublishVolume")
    assert (request.secrets, request.readonly, request.volume_id[:4]) == ({"key": "x"}, True, "csi-")
    assert request.target_path.endswith("/kubernetes.io~csi/v/mount")
    assert {key.partition("/")[2]: value for key, value in request.volume_context.items()} == {
        "pod.name": "web",
        "pod.namespace": "default",
        "pod.uid": uid,
        "serviceAccount.name": "sa",
        "ephemeral": "true",
    }
    await world.end_pod()
    assert (world.driver.history(), world.left()) == (["Publish", "Unpublish"], [])


@needs_root
@pytest.mark.parametrize(
    ("policy", "fs_type", "mode", "by_driver", "owned"),
    [
        ("ReadWriteOnceWithFSType", "ext4", "ReadWriteOnce", False, True),
        ("ReadWriteOnceWithFSType", "", "ReadWriteOnce", False, False),
        ("ReadWriteOnceWithFSType", "ext4", "ReadWriteMany", False, False),
        ("File", "", "ReadWriteMany", False, True),
        ("None", "ext4", "ReadWriteOnce", False, False),
        ("File", "ext4", "ReadWriteOnce", True, False),
    ],
)
@scene(run_with_driver)
async def test_fs_group_is_applied_by_kubelet_or_driver_according_to_policy(
    world, *, policy, fs_type, mode, by_driver, owned
):
    world.driver.abilities |= {"VOLUME_MOUNT_GROUP"} if by_driver else set()
    world.describe(fsGroupPolicy=policy)
    world.claim({"fsType": fs_type}, accessModes=[mode])
    await world.run_pod(securityContext={"fsGroup": 1234})
    (target,) = world.driver.published
    assert (os.stat(target).st_gid == 1234) == owned
    for call in ("StageVolume", "PublishVolume"):
        assert world.driver.asked(call)[0].volume_capability.mount.volume_mount_group == ("1234" if by_driver else "")


@needs_root
@scene(run_with_driver)
async def test_the_agents_restart_leaves_the_modes_that_a_running_pod_has_chosen(world):
    world.describe(fsGroupPolicy="File")
    world.claim()
    await world.run_pod(securityContext={"fsGroup": 1234})
    (target,) = world.driver.published
    os.chmod(target, 0o700)
    await world.stop()
    world.start()
    await world.register()
    await asyncio.sleep(100)
    assert (len(world.driver.asked("PublishVolume")), os.stat(target).st_mode & 0o7777) == (2, 0o700)


@scene(run_with_driver)
async def test_an_selinux_mount_is_refused_by_name(world):
    world.describe(seLinuxMount=True)
    world.claim(accessModes=["ReadWriteOncePod"])
    with mock.patch.object(mount_spec, "SELINUX_FILE", os.devnull):
        world.add_pod(securityContext=LEVEL)
        await world.told("FailedMount", "mounting with an SELinux context is not supported on this node")
        await world.run_pod("other", securityContext={**LEVEL, "seLinuxChangePolicy": "Recursive"})


@scene(run_with_driver)
async def test_a_node_without_selinux_ignores_the_pods_label(world):
    world.describe(seLinuxMount=True)
    world.claim(accessModes=["ReadWriteOncePod"])
    with mock.patch.object(mount_spec, "SELINUX_FILE", "/missing"):
        await world.run_pod(securityContext=LEVEL)
    assert not world.driver.asked("PublishVolume")[0].volume_capability.mount.mount_flags

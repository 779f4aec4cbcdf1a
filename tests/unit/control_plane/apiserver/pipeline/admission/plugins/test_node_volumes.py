"""Tests that a node may only create the PersistentVolumes that its own PVCs need."""

import pytest

from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.volumes.local_path import build_persistent_volume
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import make_pvc


async def assert_forbidden(awaitable, word: str = "") -> None:
    with pytest.raises(ApiError) as caught:
        await awaitable
    assert caught.value.code == 403, caught.value.status
    assert word in caught.value.message


@scene("with_api")
async def test_node_may_create_only_the_pvs_that_its_pvcs_request(api) -> None:
    claims = api.client().resource("", "v1", "persistentvolumeclaims")
    classes = api.client().resource("storage.k8s.io", "v1", "storageclasses")
    mine = await claims.create(make_pvc("mine", "n1"))
    theirs = await claims.create(make_pvc("theirs", "n2"))
    local = await classes.get("local-path")
    volumes = api.client("system:node:n1", "system:nodes").resource("", "v1", "persistentvolumes")
    good = build_persistent_volume(mine, local, "n1", "/var/lib/local-path/x")

    def changed(**spec: object) -> JsonObject:
        return {**good, "spec": {**good["spec"], **spec}}

    for wrong, word in (
        (build_persistent_volume(theirs, local, "n1", "/x"), "for PVCs that are scheduled to it"),
        (build_persistent_volume(theirs, local, "n2", "/x"), "on its own disk"),
        (changed(nodeAffinity=storage.local_node_affinity("n2")), "on its own disk"),
        (changed(claimRef={**good["spec"]["claimRef"], "uid": "other"}), "for PVCs that are scheduled to it"),
        (changed(storageClassName="other"), "storage class match its PVC"),
        ({**good, "metadata": {**good["metadata"], "name": "other"}}, "storage class match its PVC"),
        ({**good, "metadata": {**good["metadata"], "annotations": {}}}, "on its own disk"),
        ({**good, "spec": {**changed(hostPath={"path": "/"})["spec"], "local": None}}, "on its own disk"),
    ):
        await assert_forbidden(volumes.create(wrong), word)
    made = await volumes.create(good)
    assert storage.PV_PROTECTION_FINALIZER in meta.finalizers(made)
    await assert_forbidden(
        volumes.update({**made, "spec": {**made["spec"], "persistentVolumeReclaimPolicy": "Retain"}})
    )
    fewer = {**made, "metadata": {**made["metadata"], "finalizers": []}}
    other = api.client("system:node:n2", "system:nodes").resource("", "v1", "persistentvolumes")
    await assert_forbidden(other.update(fewer))
    await assert_forbidden(other.delete(meta.name(made)))
    await assert_forbidden(other.get(meta.name(made)), "no relationship found")
    await volumes.update(fewer)
    await volumes.delete(meta.name(made))
    assert (await api.client().resource("", "v1", "persistentvolumes").list()).items == []


@scene("with_api")
async def test_a_shared_pv_has_a_fixed_path_and_any_node_reclaims_it_once_it_is_released(api) -> None:
    admin, wanted = api.client(), make_pvc("many", "n1")
    wanted["spec"]["accessModes"] = ["ReadWriteMany"]
    many = await admin.persistentvolumeclaims.create(wanted)
    once = await admin.persistentvolumeclaims.create(make_pvc("once", "n1"))
    local = await admin.storageclasses.get("local-path")
    maker, other = (api.client(f"system:node:{node}", "system:nodes").persistentvolumes for node in ("n1", "n2"))

    def build(claim: JsonObject) -> JsonObject:
        path = f"{storage.SHARED_VOLUMES_DIR}/{storage.local_path_directory_name(claim)}"
        return build_persistent_volume({**claim, "spec": many["spec"]}, local, "n1", path)

    await assert_forbidden(maker.create(build_persistent_volume(many, local, "n1", "/etc")), "of a shared PVC")
    await assert_forbidden(maker.create(build(once)), "of a shared PVC")
    await assert_forbidden(other.create(build(many)), "scheduled to it")
    name = meta.name(await maker.create(build(many)))
    await admin.persistentvolumes.patch(name, {"status": {"phase": "Bound"}}, subresource="status")
    assert [meta.name(each) for each in (await other.list(fields=f"{storage.PV_SHARED_FIELD}=true")).items] == [name]
    await assert_forbidden(other.list(fields=f"{storage.PV_SHARED_FIELD}=false"))
    await assert_forbidden(other.delete(name))
    await admin.persistentvolumes.patch(name, {"status": {"phase": "Released"}}, subresource="status")
    assert meta.is_deleting(await other.delete(name))

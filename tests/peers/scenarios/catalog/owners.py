"""Owner references, right and wrong, and what the garbage collector does with them."""

from tests.peers.scenarios.objects import HOLD, config_map, deployment, owned_by, pod, rbac, secret
from tests.peers.scenarios.session import Session, correct, is_gone, mistake


@correct()
async def background_deletion(s: Session) -> None:
    web = await s.create(deployment("web"))
    await s.create(config_map("settings", owned_by(web)))
    await s.step("created")
    await s.delete(web)
    await s.step("deleted")


@correct()
async def foreground_deletion(s: Session) -> None:
    web = await s.create(deployment("web"))
    await s.step("created")
    await s.delete(web, "Foreground")
    await s.step("deleted", until=is_gone("Deployment", "web"))


@correct()
async def orphan_and_adopt(s: Session) -> None:
    web = await s.create(deployment("web"))
    await s.step("created")
    await s.delete(web, "Orphan")
    await s.step("orphaned")
    await s.create(deployment("web"))
    await s.step("adopted")


@correct()
async def two_owners(s: Session) -> None:
    first, second = await s.create(config_map("first")), await s.create(rbac("ClusterRole", s.namespace))
    references = [owned_by(each, controller=False)["ownerReferences"][0] for each in (first, second)]
    await s.create(config_map("shared", {"ownerReferences": references}))
    await s.delete(first)
    await s.step("one-deleted")
    await s.delete(second)
    await s.step("both-deleted")


@mistake()
async def namespaced_owner_of_cluster_role(s: Session) -> None:
    owner = await s.create(config_map("owner"))
    await s.step("owner-created")
    await s.create(rbac("ClusterRole", s.namespace, owned_by(owner)))
    await s.step("created", cause="cluster-scoped, but its owner")
    await s.delete(owner)
    await s.step("leaked", cause="cluster-scoped, but its owner")


@mistake()
async def owner_in_wrong_group(s: Session) -> None:
    owner = await s.create(config_map("owner"))
    await s.create(config_map("dependent", owned_by(owner, apiVersion="core/v1")))
    await s.step("created", cause="names core/v1, which does not serve")
    await s.delete(owner)
    await s.step("leaked", cause="names core/v1, which does not serve")


@mistake()
async def owner_with_misspelled_kind(s: Session) -> None:
    owner = await s.create(config_map("owner"))
    await s.create(config_map("dependent", owned_by(owner, kind="Configmap")))
    await s.step("created", cause="Configmap owner names v1, which does not serve")
    await s.delete(owner)
    await s.step("leaked", cause="Configmap owner names v1, which does not serve")


@mistake()
async def owner_in_removed_version(s: Session) -> None:
    owner = await s.create(deployment("web", replicas=0))
    await s.create(config_map("dependent", owned_by(owner, apiVersion="extensions/v1beta1")))
    await s.step("created", cause="names extensions/v1beta1, which does not serve")
    await s.delete(owner)
    await s.step("leaked", cause="names extensions/v1beta1, which does not serve")


@mistake()
async def unserved_owner_blocks_foreground(s: Session) -> None:
    owner = await s.create(deployment("web", replicas=0))
    await s.create(config_map("dependent", owned_by(owner, apiVersion="apps/v1beta2")))
    await s.step("created", cause="names apps/v1beta2, which does not serve")
    await s.delete(owner, "Foreground")
    await s.step("stuck", cause="names apps/v1beta2, which does not serve")


@mistake()
async def owner_in_other_namespace(s: Session) -> None:
    await s.create(config_map("dependent"))
    owner = await s.client.serviceaccounts.get("default", namespace="kube-system")
    await s.patch(config_map("dependent", {"namespace": s.namespace}), metadata=owned_by(owner))
    await s.step("collected", cause="its owner is not in its namespace")


@mistake()
async def owner_restored_with_new_uid(s: Session) -> None:
    """A restored backup keeps the old UID in its references, so the collector deletes the pod's ConfigMap."""
    old = await s.create(secret("owner"))
    await s.delete(old)
    await s.create(secret("owner"))
    await s.create(config_map("settings", owned_by(old), key="value"))
    await s.step("collected")
    await s.create(pod("web", {"envFrom": [{"configMapRef": {"name": "settings"}}]}))
    await s.step("needed", cause="ConfigMap settings does not exist")


@mistake()
async def finalizer_blocks_foreground(s: Session) -> None:
    owner = await s.create(config_map("owner"))
    dependent = await s.create(config_map("dependent", owned_by(owner) | {"finalizers": [HOLD]}))
    await s.step("created")
    await s.delete(owner, "Foreground")
    await s.step("stuck", cause="configmap/dependent: finalizer example.com/cleanup")
    await s.patch(dependent, metadata={"finalizers": None})
    await s.step("released")

"""Scenarios whose outcome depends on what waits for what. None depends on the length of a period."""

from argosy._kube.objects import meta
from tests.peers.scenarios.catalog.pod_stages import is_in
from tests.peers.scenarios.objects import build, config_map, crd, mounting, owned_by, pod, service, serving
from tests.peers.scenarios.session import Session, correct, has_event, is_gone


@correct()
async def pod_is_deleted_during_post_start(s: Session) -> None:
    hook = {"postStart": {"exec": {"command": ["sleep", "60"]}}}
    peers = await s.create(service("web", "web", clusterIP="None", publishNotReadyAddresses=True))
    web = await s.create(pod("web", {"lifecycle": hook}, terminationGracePeriodSeconds=2))
    await s.step_while_held("in-hook", has_event("Started"))
    await s.delete(web)
    await s.step_while_held("deleted", has_event("Started"))
    await s.delete(peers)
    await s.step("gone", until=is_gone("Pod", "web"))


@correct()
async def pod_is_deleted_twice(s: Session) -> None:
    web = await s.create(pod("web", {"command": ["sleep", "3000"]}, terminationGracePeriodSeconds=50))
    await s.step_while_held("running", is_in("ready", "main"))
    await s.delete(web)
    await s.step_while_held("stopping", has_event("Killing"))
    await s.client.pods.delete("web", namespace=s.namespace, grace_period_s=1)
    await s.step_while_held("hurried", has_event("Killing"))
    await s.step("gone", until=is_gone("Pod", "web"))


@correct()
async def endpoints_are_edited(s: Session) -> None:
    await s.create(pod("web", serving()))
    web = await s.create(service("web", "web"))
    await s.step("published")
    await s.patch(build("v1", "Endpoints", "web", {"namespace": s.namespace}), subsets=None)
    await s.step_while_held("edited", is_in("ready", "main"))
    await s.patch(web, metadata={"labels": {"changed": "yes"}})
    await s.step("repaired")


@correct()
async def annotation_updates_mounted_files(s: Session) -> None:
    items = [{"path": "round", "fieldRef": {"fieldPath": "metadata.annotations['round']"}}]
    mounts = mounting(("/settings", {"configMap": {"name": "settings"}}), ("/own", {"downwardAPI": {"items": items}}))
    settings = await s.create(config_map("settings", round="1"))
    web = await s.create(pod("web", **mounts))
    await s.step("mounted")
    await s.patch(settings, data={"round": "2"})
    await s.step("changed")
    await s.patch(web, metadata={"annotations": {"round": "2"}})
    await s.look(web, "files", "sleep 3; echo settings $(cat /settings/round); echo own $(cat /own/round)")
    await s.step("synced")


@correct()
async def owner_of_a_new_crd_is_deleted(s: Session) -> None:
    group = f"{s.namespace}.example.com"
    definition = await s.create(crd(group))
    await s.client.customresourcedefinitions.wait(meta.name(definition), condition="Established")
    widget = await s.create(build(f"{group}/v1", "Widget", "top"))
    await s.create(config_map("owned", owned_by(widget)))
    await s.delete(widget)
    await s.step("collected", until=is_gone("ConfigMap", "owned"))

"""Test which denied requests an API server remembers for a pod, and that other servers learn of them."""

import asyncio
from dataclasses import replace

from argosy._base.host import SeededRng
from argosy._diagnosis.refusals import Permission
from argosy.control_plane.apiserver.access.auth import refusals
from argosy.control_plane.apiserver.access.auth.attributes import NO_OPINION, AuthzAttributes
from argosy.control_plane.apiserver.access.auth.refusals import RefusalLog
from argosy.control_plane.apiserver.access.auth.tokens import POD_UID_KEY, service_account_user
from argosy.control_plane.apiserver.state.storage.keys import REFUSALS_PREFIX
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import RBAC, assert_rejected, make_object, pod

LIST_SECRETS = Permission("list", "", "secrets", "", "default")


async def create_pod_with_client(api, name: str):
    uid = (await api.pods.create(pod(name)))["metadata"]["uid"]
    spec = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid}}
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
    accounts = api.client().resource("", "v1", "serviceaccounts")
    created = await accounts.create(request, namespace="default", name="default", subresource="token")
    return uid, api.token_client(created["status"]["token"])


async def count_refusals(api, uid: str, log: RefusalLog | None = None) -> dict[Permission, int]:
    parts = api.server.components
    found = await (log or parts.refusals).report(uid, "default", "default", parts.authorization.authorize)
    return {each.permission: each.count for each in found}


def list_secrets_as(uid: str, namespace: str = "default") -> AuthzAttributes:
    user = service_account_user("default", "default", extra={POD_UID_KEY: (uid,)})
    return AuthzAttributes(user, "list", "", "secrets", namespace=namespace)


@scene("with_api")
async def test_a_pod_gets_only_its_own_refusals_until_it_has_the_permission(api) -> None:
    await api.account()
    (uid, client), (other, _) = [await create_pod_with_client(api, name) for name in ("operator", "bystander")]
    for _ in range(2):
        await assert_rejected(client.resource("", "v1", "secrets").list(namespace="default"))
    review = {"spec": {"resourceAttributes": {"verb": "list", "resource": "nodes"}}}
    review |= {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview"}
    await client.resource("authorization.k8s.io", "v1", "selfsubjectaccessreviews").create(review)
    assert (await count_refusals(api, uid), await count_refusals(api, other)) == ({LIST_SECRETS: 2}, {})

    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"}
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": "default"}]
    bindings = api.client().resource(RBAC, "v1", "clusterrolebindings")
    await bindings.create(make_object("ClusterRoleBinding", "all", RBAC, roleRef=role, subjects=subjects))
    await bindings.list()
    assert await count_refusals(api, uid) == {}


@scene("with_api")
async def test_the_refusals_of_several_servers_add_up(api) -> None:
    parts = api.server.components
    other = RefusalLog(parts.store, replace(api.host, rng=SeededRng(99)))
    written = asyncio.Event()
    parts.store.on_write = lambda _: written.set()
    other.add(list_secrets_as("a"))
    for _ in range(500):
        parts.refusals.add(list_secrets_as("a"))
    while not [item async for page in parts.store.iter_pages(REFUSALS_PREFIX) for item in page.items]:
        await written.wait()
    assert await count_refusals(api, "a", other) == {LIST_SECRETS: 501}
    assert await count_refusals(api, "a") == {LIST_SECRETS: 500}, "a server must not count its own copy again"


@scene("with_api")
async def test_a_noisy_pod_displaces_only_its_own_refusals_and_all_are_bounded(api) -> None:
    log = RefusalLog(api.server.components.store, api.host)
    log.add(list_secrets_as("quiet"))
    for number in range(1000):
        log.add(list_secrets_as("noisy", f"{number}-{'x' * 9000}"))
    found = await log.report("noisy", "default", "default", lambda _: NO_OPINION)
    assert [len(each.permission.namespace) for each in found] == [refusals.MAX_FIELD_CHARS] * refusals.MAX_PER_POD
    assert await count_refusals(api, "quiet", log) == {LIST_SECRETS: 1}
    for number in range(refusals.MAX_REMEMBERED):
        log.add(list_secrets_as(str(number)))
    assert await count_refusals(api, "quiet", log) == {}

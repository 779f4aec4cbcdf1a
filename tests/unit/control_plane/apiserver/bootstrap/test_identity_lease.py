"""Tests for the Leases that identify API servers."""

from dataclasses import replace

from argosy._kube.objects import meta
from argosy.control_plane.apiserver.bootstrap.identity_lease import IdentityLease
from argosy.control_plane.apiserver.state.identity import server_id
from tests.support.scene import scene


@scene("with_api")
async def test_a_restarted_server_keeps_its_lease_and_deletes_only_expired_identities(api) -> None:
    leases, pipeline = api.client().resource("coordination.k8s.io", "v1", "leases"), api.server.pipeline

    async def holders() -> dict[str, str]:
        listed = await leases.list(namespace="kube-system")
        return {meta.name(item): item["spec"].get("holderIdentity") for item in listed.items}

    own, alive, gone = (replace(api.server.config, advertise_address=ip) for ip in ("10.0.0.1", "::2", "10.0.0.3"))
    for config in (own, alive, gone):
        await IdentityLease(pipeline, config, pipeline.context.host).renew()
    expired = {"spec": {"renewTime": "2001-01-01T00:00:00.000000Z"}}
    await leases.patch(server_id(gone), expired, namespace="kube-system")
    await leases.create({"metadata": {"name": "other", "namespace": "kube-system"}, **expired})
    before = await holders()
    restarted = IdentityLease(pipeline, own, pipeline.context.host)
    await restarted.renew()
    await restarted.delete_expired()
    after = await holders()
    assert set(after) == {server_id(own), server_id(alive), "other"}
    assert after[server_id(own)] != before[server_id(own)]

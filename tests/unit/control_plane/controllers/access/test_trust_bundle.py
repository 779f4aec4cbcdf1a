"""Tests that the CA of the API server is published as a ClusterTrustBundle."""

from pathlib import Path

from argosy._kube.objects import meta
from argosy.control_plane.controllers.access.trust_bundle import SIGNER, TrustBundlePublisher
from tests.support.pod_signer import new_ca, trust_bundle
from tests.unit.control_plane.controllers.cluster import Cluster, run

BUNDLES = "clustertrustbundles.certificates.k8s.io"


def test_signer_keeps_exactly_one_bundle(emulate, tmp_path: Path) -> None:
    emulate("1.37")
    ca, other = new_ca(), new_ca()
    (tmp_path / "ca.crt").write_text(ca)

    async def body(cluster: Cluster) -> None:
        async def published() -> dict[str, str]:
            await cluster.settle(1)
            return {meta.name(each): meta.spec(each)["trustBundle"] for each in await cluster.list(BUNDLES)}

        await cluster.create(BUNDLES, trust_bundle("earlier", other, SIGNER))
        await cluster.create(BUNDLES, trust_bundle("unrelated", other))
        cluster.start_controllers(TrustBundlePublisher.name, root_ca=str(tmp_path / "ca.crt"))
        wanted = await published()
        name = min(wanted)
        assert wanted == {name: ca, "unrelated": other}
        await cluster.patch(BUNDLES, name, {"spec": {"trustBundle": other}})
        assert await published() == wanted
        await cluster.delete(BUNDLES, name)
        assert await published() == wanted

    run(body)

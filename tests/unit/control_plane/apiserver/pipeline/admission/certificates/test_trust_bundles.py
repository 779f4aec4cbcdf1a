"""Tests for writing and reading ClusterTrustBundles through the API server."""

import pytest

from argosy._base import pem
from tests.support.pod_signer import SIGNER, new_ca, trust_bundle
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import assert_rejected, client_with_rules, register_node

GROUP = "certificates.k8s.io"
WRITE_BUNDLES = {"apiGroups": [GROUP], "resources": ["clustertrustbundles"], "verbs": ["*"]}


@pytest.fixture(autouse=True)
def _kubernetes_1_37(emulate) -> None:
    emulate("1.37")


@scene("with_api")
async def test_bundle_must_hold_distinct_ca_certificates_under_its_signers_name(api) -> None:
    bundles, ca = api.client().clustertrustbundles, new_ca()
    for text, problem in (
        ("no certificate", "at least one trust anchor must be provided"),
        (ca + new_ca() + ca, "duplicate trust anchor (indices [0 2])"),
        (ca + pem.encode_block("PRIVATE KEY", b"k"), "entry 1 has bad block type: PRIVATE KEY"),
        (ca.replace("-----\n", "-----\nName: a\n\n", 1), "entry 0 has PEM block headers"),
        (pem.encode_block("CERTIFICATE", b"k"), "entry 0 does not parse as X.509"),
        (api.authority.issue("leaf").certificate.decode(), "entry 0 does not have the CA bit set"),
        (ca + " " * (1 << 20), "Too long"),
    ):
        assert problem in (await assert_rejected(bundles.create(trust_bundle("a", text)), 422)).message
    assert 'must not have ":"' in (await assert_rejected(bundles.create(trust_bundle("a:b", ca)), 422)).message
    misnamed = trust_bundle("a", ca, SIGNER) | {"metadata": {"name": "a"}}
    assert "with prefix example.com:pods:" in (await assert_rejected(bundles.create(misnamed), 422)).message

    await bundles.create(trust_bundle("plain", "# A comment\r\n" + ca.replace("\n", "\r\n")))
    await bundles.create(trust_bundle("a", ca, SIGNER))
    [found] = (await bundles.list(fields=f"spec.signerName={SIGNER}")).items
    change = bundles.patch(found["metadata"]["name"], {"spec": {"signerName": "example.com/other"}})
    assert "field is immutable" in (await assert_rejected(change, 422)).message
    await assert_rejected(bundles.patch("plain", {"spec": {"trustBundle": ""}}), 422)


@scene("with_api")
async def test_writing_a_signers_bundle_needs_the_attest_permission(api) -> None:
    attest = {"apiGroups": [GROUP], "resources": ["signers"], "verbs": ["attest"], "resourceNames": ["example.com/*"]}
    writer = (await client_with_rules(api, "writer", WRITE_BUNDLES)).clustertrustbundles
    owner = (await client_with_rules(api, "owner", WRITE_BUNDLES, attest)).clustertrustbundles
    bundle, name = trust_bundle("a", new_ca(), SIGNER), "example.com:pods:a"
    assert f'attest for signerName "{SIGNER}"' in (await assert_rejected(writer.create(bundle))).message
    await writer.create(trust_bundle("plain", new_ca()))
    await owner.create(bundle)
    await assert_rejected(owner.create(trust_bundle("a", new_ca(), "example.org/pods")))
    await assert_rejected(writer.patch(name, {"metadata": {"labels": {"live": "true"}}}))
    await writer.patch(name, {"metadata": {"finalizers": ["example.com/keep"]}})


@scene("with_api")
async def test_nodes_and_service_accounts_may_only_read_bundles(api) -> None:
    node, _ = await register_node(api)
    for client in (node, api.client("system:serviceaccount:a:b", "system:serviceaccounts")):
        assert (await client.clustertrustbundles.list()).items == []
        await assert_rejected(client.clustertrustbundles.create(trust_bundle("a", new_ca())))
    await assert_rejected(api.client("someone").clustertrustbundles.list())

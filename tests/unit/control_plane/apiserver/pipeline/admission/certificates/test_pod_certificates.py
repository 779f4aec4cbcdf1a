"""Tests for the rules that the API server applies to PodCertificateRequests from kubelets and signers."""

import time

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from argosy._base import pem
from argosy._kube.objects import meta
from argosy.node_agent.volumes.certificates.keys import generate_key_and_request
from tests.support.pod_signer import SIGNER, PodSigner, certificate_request, certificate_source, outcome
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import assert_rejected, client_with_rules, pod, register_node

GROUP = "certificates.k8s.io"
STUB = generate_key_and_request("ED25519")[1]


@pytest.fixture(autouse=True)
def _kubernetes_1_37(emulate) -> None:
    emulate("1.37")


def stub_of(key) -> bytes:
    request = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(key, hashes.SHA256())
    return request.public_bytes(serialization.Encoding.DER)


@scene("with_api")
async def test_request_needs_a_strong_key_and_is_immutable(api) -> None:
    requests = api.client().podcertificaterequests
    for request, problem in (
        (certificate_request(b""), "must be a valid PKCS#10 CSR"),
        (certificate_request(STUB[:-1] + bytes([STUB[-1] ^ 1])), "invalid signature"),
        (certificate_request(stub_of(rsa.generate_private_key(65537, 2048))), '"2048-bit modulus"'),
        (certificate_request(stub_of(ec.generate_private_key(ec.SECP224R1()))), '"curve P-224"'),
        (certificate_request(STUB, podUID=""), "spec.podUID"),
        (certificate_request(STUB, maxExpirationSeconds=3599), "must be in the range [3600, 7862400]"),
    ):
        assert problem in (await assert_rejected(requests.create(request), 422)).message
    created = await requests.create(certificate_request(STUB) | {"status": outcome("Denied", 0)})
    assert (created["spec"]["maxExpirationSeconds"], created["status"]) == (86400, {})
    await assert_rejected(requests.patch("request", {"spec": {"podName": "other"}}, namespace="default"), 422)
    for field, value in (("podName", "p"), ("nodeName", "node-1"), ("signerName", SIGNER)):
        assert len((await requests.list(fields=f"spec.{field}={value}")).items) == 1


@scene("with_api")
async def test_status_changes_once_to_a_certificate_that_matches_the_request(api) -> None:
    requests, signer, now = api.client().podcertificaterequests, PodSigner(), time.time()
    request = await requests.create(certificate_request(STUB))
    other = certificate_request(generate_key_and_request("ECDSAP256")[1], maxExpirationSeconds=3600)
    issued = signer.issue(request, now)
    both = {"conditions": issued["conditions"] + outcome("Denied", now)["conditions"]}
    for status, problem in (
        (outcome("Approved", now), 'conditions.[0].type: Unsupported value: "Approved"'),
        (both, "at most one condition"),
        (issued | {"conditions": []}, "immutable unless transitioning"),
        (issued | outcome("Failed", now), "non-condition status fields must be empty"),
        (outcome("Issued", now), "must contain at least one certificate"),
        (signer.issue(other, now), "not issued to the requested public key"),
        (signer.issue(request, now, dns_name="a..b"), "should not contain '..'"),
        (issued | {"notAfter": None}, "status.notAfter: Required value"),
        (issued | {"notAfter": issued["beginRefreshAt"]}, "must be set to the NotAfter time"),
        (signer.issue(request, now - 300), "within 5 minutes"),
        (signer.issue(request, now, 3599), "must be >= 1 hour"),
        (signer.issue(request, now, 86401), "must be <= spec.maxExpirationSeconds (86400)"),
        (issued | {"beginRefreshAt": issued["notBefore"]}, "10 minutes after status.notBefore"),
        (issued | {"beginRefreshAt": issued["notAfter"]}, "10 minutes before status.notAfter"),
        (
            issued | {"certificateChain": issued["certificateChain"] + pem.encode_block("CERTIFICATE", b"k")},
            "intermediate certificate does not parse",
        ),
    ):
        assert problem in (await assert_rejected(requests.update_status(request | {"status": status}), 422)).message
    stored = await requests.update_status(request | {"status": issued})
    await requests.update_status(stored)
    denial = requests.update_status(stored | {"status": outcome("Denied", now)})
    assert "immutable after" in (await assert_rejected(denial, 422)).message


@scene("with_api")
async def test_response_needs_the_sign_permission(api) -> None:
    write = {"apiGroups": [GROUP], "resources": ["podcertificaterequests/status"], "verbs": ["update"]}
    sign = {"apiGroups": [GROUP], "resources": ["signers"], "verbs": ["sign"], "resourceNames": [SIGNER]}
    request = await api.client().podcertificaterequests.create(certificate_request(STUB))
    denied = request | {"status": outcome("Denied", time.time())}
    writer = (await client_with_rules(api, "writer", write)).podcertificaterequests
    assert 'is not permitted to "sign"' in (await assert_rejected(writer.update_status(denied), 422)).message
    await (await client_with_rules(api, "signer", write, sign)).podcertificaterequests.update_status(denied)


@scene("with_api")
async def test_node_requests_and_reads_only_the_certificates_of_its_pods(api) -> None:
    admin, (node, registered) = api.client(), await register_node(api)
    name, requests = meta.name(registered), node.podcertificaterequests
    account = await admin.serviceaccounts.create({"metadata": {"name": "web", "namespace": "default"}})
    uids = {}
    for pod_name, node_name in (("p", name), ("elsewhere", "other")):
        wanted = pod(pod_name, node_name, [{"name": "v", "projected": {"sources": [certificate_source()]}}])
        wanted["spec"]["serviceAccountName"] = "web"
        uids[pod_name] = meta.uid(await admin.pods.create(wanted))
    await api.server.components.feeder.wait_until_consistent()
    own = {"nodeName": name, "nodeUID": meta.uid(registered), "podUID": uids["p"]}
    own |= {"serviceAccountName": "web", "serviceAccountUID": meta.uid(account)}
    for change, code, problem in (
        ({"nodeName": "other"}, 403, "not the requesting node"),
        ({"nodeUID": "old"}, 500, "inconsistent with the running node"),
        ({"podName": "absent"}, 404, "not found"),
        ({"podUID": "old"}, 500, "differs from running pod"),
        ({"podName": "elsewhere", "podUID": uids["elsewhere"]}, 403, "is not running on node"),
        ({"serviceAccountName": "default"}, 403, "contains serviceAccountName"),
        ({"serviceAccountUID": "old"}, 500, "differs from the running service account"),
        ({"signerName": "example.com/other"}, 403, "does not mount a podCertificate projected volume"),
    ):
        error = await assert_rejected(requests.create(certificate_request(STUB, **own | change)), code)
        assert problem in error.message
    created = await requests.create(certificate_request(STUB, **own))
    await admin.podcertificaterequests.create(certificate_request(STUB, "foreign", nodeName="other"))
    verb = "request-serviceaccounts-podcertificate-signer"
    rule = {"apiGroups": [GROUP], "resources": ["example.com:other"], "verbs": [verb], "resourceNames": ["web"]}
    await client_with_rules(api, f"system:node:{name}", rule)
    await requests.create(certificate_request(STUB, "granted", **own, signerName="example.com/other"))

    assert len((await requests.list(fields=f"spec.nodeName={name}")).items) == 2
    await requests.get("request", namespace="default")
    await assert_rejected(requests.get("foreign", namespace="default"))
    await assert_rejected(requests.list())
    await assert_rejected(requests.update_status(created))
    await assert_rejected(requests.delete("request", namespace="default"))

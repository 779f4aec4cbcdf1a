"""Tests for the validation of `clusterTrustBundle` and `podCertificate` sources."""

import pytest

from argosy._kube.objects.types import JsonObject
from tests.support.pod_signer import SIGNER, certificate_source
from tests.unit.argosy._kube.kinds.rules import create_errors


def bundle(**fields: object) -> JsonObject:
    return {"clusterTrustBundle": {"path": "ca.pem", **fields}}


@pytest.mark.parametrize(
    ("source", "error"),
    [
        (bundle(name="example.com:pods:a"), ""),
        (bundle(signerName=SIGNER, labelSelector={}), ""),
        (bundle(), "clusterTrustBundle: Required value: either name or signerName"),
        (bundle(name="a", signerName=SIGNER), "only one of name and signerName"),
        (bundle(name="a", labelSelector={}), "labelSelector must be unset"),
        (bundle(name="example.com:pods:A"), "not a valid clustertrustbundlename"),
        (bundle(signerName="pods"), "must be a fully qualified domain and path"),
        (bundle(signerName="example.com/Pods"), 'validating label "Pods"'),
        (bundle(name="a", path=""), "clusterTrustBundle.path: Required value"),
        (bundle(name="a", path="../ca.pem"), "must not contain '..'"),
        (bundle(name="a", path="taken"), "conflicting duplicate paths"),
        (certificate_source(maxExpirationSeconds=7862400, userAnnotations={"Example.com/A": "b"}), ""),
        (certificate_source("RSA2048"), 'keyType: Unsupported value: "RSA2048"'),
        (certificate_source(maxExpirationSeconds=0), "must be >= 3600"),
        (certificate_source(signerName="a.kubernetes.io/b", maxExpirationSeconds=86401), "must be <= 86400"),
        (certificate_source(userAnnotations={"a": "b"}), "must be a domain-prefixed key"),
        (certificate_source(credentialBundlePath=""), "specify at least one of credentialBundlePath"),
        (certificate_source(keyPath="id.pem"), "conflicting duplicate paths"),
    ],
)
def test_source_is_validated(emulate, source: JsonObject, error: str) -> None:
    emulate("1.37")
    other = {"configMap": {"name": "c", "items": [{"key": "k", "path": "taken"}]}}
    volume = {"name": "v", "projected": {"sources": [other, source]}}
    found = create_errors("Pod", {"spec": {"containers": [{"name": "c", "image": "i"}], "volumes": [volume]}})
    assert [error in each for each in found] == ([True] if error else []), found

"""Test validation of a webhook's `clientConfig`."""

import base64

import pytest

from argosy._kube.kinds import KINDS, webhook_client_config

PEM = base64.b64encode(b"-----BEGIN CERTIFICATE-----\nMII=\n-----END CERTIFICATE-----\n").decode()
SERVICE = {"namespace": "a", "name": "b"}


def validation_errors(config):
    return [str(item) for item in webhook_client_config.validate(config, "cc")]


def test_the_port_is_443_unless_said_otherwise():
    config = {"service": dict(SERVICE)}
    webhook_client_config.default(config)
    assert config["service"]["port"] == 443
    config = {"service": {**SERVICE, "port": 8443}}
    webhook_client_config.default(config)
    assert config["service"]["port"] == 8443


@pytest.mark.parametrize(
    "config",
    [
        {"url": "https://example.org"},
        {"url": "https://[::1]:8443/path", "caBundle": PEM},
        {"service": SERVICE},
        {"service": {**SERVICE, "port": 1, "path": "/a/b-c.d/"}, "caBundle": PEM},
        {"service": {**SERVICE, "path": "/"}},
        {"service": SERVICE, "caBundle": "Cg=="},
        {"url": "https://example.org", "caBundle": "eA=="},
    ],
)
def test_valid_client_configs_are_accepted(config):
    assert validation_errors(config) == []


@pytest.mark.parametrize(
    ("config", "said"),
    [
        ({}, "cc: Required value: exactly one of url or service is required"),
        ({"url": "https://a", "service": SERVICE}, "exactly one of url or service is required"),
        ({"url": "http://a"}, 'cc.url: Invalid value: "http": \'https\' is the only allowed URL scheme'),
        ({"url": "https:///p"}, "cc.url: Invalid value: \"\": host must be specified"),
        ({"url": "https://u:p@a/"}, 'cc.url: Invalid value: "u:p": user information is not permitted in the URL'),
        ({"url": "https://a/#f"}, 'cc.url: Invalid value: "f": fragments are not permitted in the URL'),
        ({"url": "https://a/?q"}, 'cc.url: Invalid value: "q": query parameters are not permitted in the URL'),
        ({"url": "https://a:99999/"}, "cc.url: Required value: url must be a valid URL: "),
        ({"url": "https://[::1/"}, "cc.url: Required value: url must be a valid URL: "),
        ({"url": "https://a b/c"}, "control characters and spaces are not permitted"),
        ({"service": {"name": "b"}}, "cc.service.namespace: Required value"),
        ({"service": {"namespace": "b"}}, "cc.service.name: Required value"),
        ({"service": {**SERVICE, "port": 0}}, "cc.service.port: Invalid value: 0: port is not valid: "),
        ({"service": {**SERVICE, "path": "x"}}, "cc.service.path: Invalid value: \"x\": must start with a '/'"),
        ({"service": {**SERVICE, "path": "//"}}, "segment[0] may not be empty"),
        ({"service": {**SERVICE, "path": "/a//b"}}, "segment[1] may not be empty"),
        ({"service": {**SERVICE, "path": "/A"}}, "segment[0]: a lowercase RFC 1123 subdomain"),
    ],
)  # fmt: skip
def test_invalid_client_configs_are_rejected(config, said):
    assert any(said in text for text in validation_errors(config)), validation_errors(config)


def test_api_service_accepts_a_placeholder_ca_bundle():
    """Release manifests contain a placeholder until cert-manager injects the real bundle."""
    spec = {"group": "a.b", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 10, "caBundle": "Cg=="}
    made = {"metadata": {"name": "v1.a.b"}, "spec": {**spec, "service": {"namespace": "a", "name": "b", "port": 443}}}
    assert KINDS.get_by_resource("apiregistration.k8s.io", "apiservices").validate(made) == []

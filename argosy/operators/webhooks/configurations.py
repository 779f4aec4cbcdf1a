"""Builds the objects that tell the API server about an operator's webhooks, for manifests and for registration."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy.objects.types import JsonObject
from argosy.operators.options import join_address
from argosy.operators.webhooks.handlers import CONVERT_PATH, AdmissionHook, Webhooks, label_selector

GROUP: Final = "admissionregistration.k8s.io"
SERVICE_PORT: Final = 443
NAMESPACE_LABEL: Final = "kubernetes.io/metadata.name"


@dataclass(frozen=True)
class Endpoint:
    """Where the API server calls the webhooks: a Service, or else a host and port."""

    service: str = ""
    namespace: str = ""
    host: str = ""
    port: int = 0

    @property
    def server_name(self) -> str:
        """The name that the API server expects in the certificate."""
        return f"{self.service}.{self.namespace}.svc" if self.service else self.host

    def client_config(self, path: str) -> JsonObject:
        """Return the `clientConfig` that tells the API server how to call the webhook at `path`: by Service or
        URL.
        """
        if self.service:
            return {
                "service": {"name": self.service, "namespace": self.namespace, "path": path, "port": SERVICE_PORT}
            }
        return {"url": f"https://{join_address(self.host, self.port)}{path}"}


def secret_name(operator_name: str) -> str:
    """Return the name of the Secret that holds the CA of an operator's webhooks."""
    return f"{operator_name}-webhook-ca"


def plural_of(configuration: JsonObject) -> str:
    """Return the plural resource name for a MutatingWebhookConfiguration or ValidatingWebhookConfiguration."""
    return f"{configuration['kind'].lower()}s"


def admission(name: str, webhooks: Webhooks, endpoint: Endpoint, watched: Sequence[str]) -> list[JsonObject]:
    """Return the operator's mutating and validating webhook configurations, without a caBundle."""
    found = []
    for kind, is_mutating in (("MutatingWebhookConfiguration", True), ("ValidatingWebhookConfiguration", False)):
        if hooks := [
            _entry(name, each, endpoint, watched) for each in webhooks.hooks if each.is_mutating == is_mutating
        ]:
            found.append({"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {"name": name}, "webhooks": hooks})
    return found


def _entry(name: str, hook: AdmissionHook, endpoint: Endpoint, watched: Sequence[str]) -> JsonObject:
    resource = hook.type.name
    rule = {"apiGroups": [resource.group], "apiVersions": [resource.version], "resources": [resource.plural]}
    namespaces = []
    if watched:
        namespaces.append({"key": NAMESPACE_LABEL, "operator": "In", "values": list(watched)})
    elif hook.type.is_builtin:
        # If the webhook is down, it must not block its own pods or the cluster's.
        exempt = ["kube-system", *([endpoint.namespace] if endpoint.service else [])]
        namespaces.append({"key": NAMESPACE_LABEL, "operator": "NotIn", "values": exempt})
    return {
        "name": f"{hook.name}.{name}.argosy.dev",
        "admissionReviewVersions": ["v1"],
        "clientConfig": endpoint.client_config(f"/{hook.name}"),
        "rules": [{**rule, "operations": list(hook.operations), "scope": "*"}],
        "namespaceSelector": {"matchExpressions": namespaces} if namespaces else {},
        "objectSelector": label_selector(hook.labels),
        "failurePolicy": hook.failure_policy,
        "sideEffects": "NoneOnDryRun",
    }


def conversion(endpoint: Endpoint) -> JsonObject:
    """Return `spec.conversion` for a CRD, without a caBundle."""
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": endpoint.client_config(CONVERT_PATH)}
    return {"strategy": "Webhook", "webhook": webhook}

"""Register the VPA's mutating admission webhook with the API server."""

from __future__ import annotations

import asyncio
import base64
from typing import Final

from argosy import logs
from argosy.client import Client
from argosy.control_plane.autoscaler.registration.crd_installer import MAX_RETRY_S, create_or_patch
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.registration.webhook_configuration")

WEBHOOK_CONFIG_NAME: Final = "vpa-webhook-config"
TIMEOUT_S: Final = 5


async def register_webhook(client: Client, url: str, ca_pem: str) -> None:
    """Register the webhook at `url`, retrying until that succeeds. `ca_pem` is the PEM of its CA."""
    wanted = build_webhook_configuration(url, ca_pem)
    resource = ("admissionregistration.k8s.io", "v1", "mutatingwebhookconfigurations")
    while True:
        try:
            await create_or_patch(client, resource, wanted)
            return
        except ApiError as error:
            log.warning("the webhook cannot be registered yet", error=error.message)
        await asyncio.sleep(MAX_RETRY_S)


def build_webhook_configuration(url: str, ca_pem: str) -> JsonObject:
    """Build the MutatingWebhookConfiguration. Its failurePolicy is Ignore, so it never blocks a pod."""
    return {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": WEBHOOK_CONFIG_NAME},
        "webhooks": [
            {
                "name": "vpa.k8s.io",
                "admissionReviewVersions": ["v1"],
                "clientConfig": {"url": url, "caBundle": base64.b64encode(ca_pem.encode()).decode()},
                "failurePolicy": "Ignore",
                "matchPolicy": "Equivalent",
                "sideEffects": "None",
                "timeoutSeconds": TIMEOUT_S,
                "rules": [
                    {
                        "apiGroups": [""],
                        "apiVersions": ["v1"],
                        "operations": ["CREATE"],
                        "resources": ["pods"],
                        "scope": "Namespaced",
                    }
                ],
            }
        ],
    }

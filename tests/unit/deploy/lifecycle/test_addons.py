"""Test which clusters can have add-ons, and what remains when one is removed."""

from __future__ import annotations

import pytest

from argosy.deploy.lifecycle import addons as lifecycle
from argosy.deploy.lifecycle.addons import AddonError
from argosy.deploy.spec import addon_list, addon_objects
from argosy.deploy.spec.cluster import ClusterConfig


@pytest.mark.parametrize(
    ("config", "complaint"),
    [
        (ClusterConfig("demo", api_only=True, address="127.0.0.1"), "is API-only"),
        (ClusterConfig("demo", apiservers=0, address="192.0.2.2"), "its control plane on another machine"),
        (ClusterConfig("demo", address="192.0.2.1"), "spans several machines"),
    ],
    ids=["api-only", "joined", "server"],
)
def test_addon_is_rejected_on_unsupported_clusters(config: ClusterConfig, complaint: str) -> None:
    with pytest.raises(AddonError, match=f"add-on ingress: cluster 'demo' .*{complaint}"):
        lifecycle.check_supported(addon_list.INGRESS_ADDON, config)


def test_objects_written_by_others_are_not_removed() -> None:
    def written(*entries: tuple[str, str]) -> bool:
        fields = [{"manager": manager, "fieldsV1": {"f:metadata": {}, field: {}}} for manager, field in entries]
        return addon_objects.is_managed_by_argosy({"metadata": {"managedFields": fields}})

    assert written(("argosy-up", "f:spec"), ("kubectl-annotate", "f:metadata"))
    assert written(("argosy-autoscaler", "f:metadata"), ("kubectl", "f:status")), "a definition that nobody owns"
    assert not written(("argosy-autoscaler", "f:metadata"), ("helm", "f:spec"))

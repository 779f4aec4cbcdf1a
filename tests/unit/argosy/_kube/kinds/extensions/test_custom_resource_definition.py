"""CustomResourceDefinitions: versions and conversion."""

from argosy._kube.kinds import KINDS


def test_stored_versions_must_include_the_storage_version() -> None:
    kind = KINDS.get_by_resource("apiextensions.k8s.io", "customresourcedefinitions")
    assert kind is not None
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "e.com", "scope": "Cluster", "names": {"plural": "as", "kind": "A"}}
    found: list[list[str]] = []
    for versions in ([version], [version, version]):
        crd = {"metadata": {"name": "as.e.com"}, "spec": {**spec, "versions": [dict(each) for each in versions]}}
        kind.default(crd)
        kind.prepare_create(crd)
        found.append([str(error) for error in kind.validate(crd) if error.field == "status.storedVersions"])
    assert found == [[], ['status.storedVersions: Invalid value: ["v1"]: must have the storage version v1']]


def test_ca_bundle_is_validated_only_for_webhook_conversion() -> None:
    kind = KINDS.get_by_resource("apiextensions.k8s.io", "customresourcedefinitions")
    assert kind is not None
    old = {"spec": {"group": "e.com", "names": {"plural": "as"}}}
    webhook = {"clientConfig": {"caBundle": "YQ==", "url": "https://e.com"}}
    found = {
        strategy: [
            error.field
            for error in kind.validate_update(
                {"spec": {**old["spec"], "conversion": {"strategy": strategy, "webhook": webhook}}}, old
            )
        ]
        for strategy in ("None", "Webhook")
    }
    assert found == {"None": [], "Webhook": ["spec.conversion.webhookClientConfig.caBundle"]}

"""Test validation of a pod's generic ephemeral volumes."""

from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import create_errors


def test_ephemeral_volumes_of_a_pod() -> None:
    def errors(template: JsonObject | None, name: str = "p") -> list[str]:
        pod = {
            "metadata": {"name": name},
            "spec": {
                "containers": [{"name": "c", "image": "i", "terminationMessagePolicy": "File"}],
                "volumes": [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": template}}],
            },
        }
        return create_errors("Pod", pod)

    template = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
    assert errors(template) == []
    assert errors(None) == ["spec.volumes[0].ephemeral.volumeClaimTemplate: Required value"]
    where = "spec.volumes[0].ephemeral.volumeClaimTemplate"
    assert errors({"metadata": {"name": "n"}, "spec": {}}) == [
        f"{where}.metadata.name: Forbidden: cannot be set",
        f"{where}.spec.accessModes: Required value: at least 1 access mode is required",
        f"{where}.spec.resources[storage]: Required value",
    ]
    assert 'PVC name "' in errors(template, "p" * 250)[0]

"""Test Namespace defaults, finalizers and table columns."""

from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import kind_of, prepare_for_create


def test_namespace() -> None:
    obj = prepare_for_create("Namespace", {"metadata": {"name": "production"}})
    assert obj["metadata"]["labels"] == {"kubernetes.io/metadata.name": "production"}
    assert obj["spec"]["finalizers"] == ["kubernetes"]
    assert obj["status"] == {"phase": "Active"}
    new: JsonObject = {
        "metadata": {"name": "production"},
        "spec": {"finalizers": []},
        "status": {"phase": "Terminating"},
    }
    kind_of("Namespace").prepare_update(new, obj)
    assert (new["spec"], new["status"]) == (obj["spec"], obj["status"])
    assert kind_of("Namespace").name_validator is not None

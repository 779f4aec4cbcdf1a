"""Test that the cache mutation detector, which all unit tests use, finds deliberate mutations."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy._sdk.listing.cache import Cache
from tests.support import mutation_detector as module
from tests.support.mutation_detector import MutationDetector


def pod() -> JsonObject:
    return {"metadata": {"name": "web", "labels": {"app": "web"}}, "spec": {"containers": [{"image": "a"}]}}


def test_an_untouched_object_is_fine(mutation_detector: MutationDetector) -> None:
    cache, obj = Cache(), pod()
    cache.put("default/web", obj)
    cache.put("default/web", {**obj, "status": {}})
    cache.pop("default/web")
    assert mutation_detector.mutations() == []


def test_mutated_cache_object_is_reported(mutation_detector: MutationDetector) -> None:
    cache = Cache()
    cache.put("default/web", pod())
    cached = cache.get("default/web")
    assert cached is not None
    cached["spec"]["containers"][0]["image"] = "b"
    assert mutation_detector.mutations() == ["default/web: .spec.containers[0].image was 'a', is 'b'"]


def test_mutation_of_a_replaced_object_is_reported(mutation_detector: MutationDetector) -> None:
    """A reader that got the old object from the cache may still be using it."""
    cache, obj = Cache(), pod()
    cache.put("default/web", obj)
    cache.put("default/web", pod())
    del obj["metadata"]["labels"]
    assert mutation_detector.mutations() == ["default/web: .metadata.labels was {'app': 'web'}, is None"]


def test_number_of_tracked_objects_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "MAX_HELD", 1)
    detector, first = MutationDetector(), pod()
    detector.hold("default/first", first)
    first["spec"] = {}
    detector.hold("default/second", pod())
    first["spec"] = pod()["spec"]
    assert [text.split(":")[0] for text in detector.mutations()] == ["default/first"]

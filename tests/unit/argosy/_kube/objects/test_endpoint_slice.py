"""Test which Service an EndpointSlice belongs to and which endpoints are ready."""

from argosy._kube.objects import endpoint_slice


def test_service_key_and_endpoint_readiness() -> None:
    slice_ = {"metadata": {"namespace": "a", "name": "web-1", "labels": {endpoint_slice.SERVICE_NAME_LABEL: "web"}}}
    assert endpoint_slice.service_key(slice_) == "a/web"
    assert endpoint_slice.service_key({"metadata": {"namespace": "a", "name": "web-1"}}) == ""
    assert endpoint_slice.is_ready({"conditions": {"ready": True}})
    assert endpoint_slice.is_ready({"addresses": ["10.0.0.1"]})
    assert not endpoint_slice.is_ready({"conditions": {"ready": False, "serving": True}})

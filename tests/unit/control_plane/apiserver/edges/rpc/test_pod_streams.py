"""Tests for pod logs over gRPC."""

from __future__ import annotations

from tests.scene import scene
from tests.unit.control_plane.apiserver.api_cases import assert_rejected, pod


@scene("with_api", kubelet_certificate="node.crt", kubelet_key="node.key")
async def test_logs_over_grpc_are_authorised_and_answered(api):
    from argosy.pb import api_pb2 as pb

    async def log(client, name):
        target = client.resource("", "v1", "pods").target(name, "default")
        request = pb.LogRequest(target=target, options_json=b'{"follow":true,"tailLines":5}')
        return [chunk async for chunk in client.stream("Log", request.SerializeToString())]

    await api.account()
    await api.pods.create(pod())
    await assert_rejected(log(api.client("alice"), "p"))
    await assert_rejected(log(api.client(), "absent"), 404)
    assert await log(api.client(), "p") == [], "nothing ran yet"

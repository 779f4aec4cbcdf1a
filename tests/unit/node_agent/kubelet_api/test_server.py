"""Tests for access to the kubelet API and the certificates involved."""

from __future__ import annotations

from typing import Any

import pytest

from argosy.control_plane.apiserver.edges.streaming.dial import build_certificate_verifier
from argosy.streaming import http1
from argosy.streaming.http1 import Target
from tests.scene import scene
from tests.unit.stream_path import stream_path


@scene(stream_path)
async def test_only_the_api_server_and_administrators_reach_a_node(path: Any) -> None:
    host, port = path.kubelet.address
    context = path.dialer.tls_context
    answer = await http1.send(Target(host, port, context), "GET", "/healthz")
    assert (answer.status, await answer.error_text()) == (200, "ok")
    answer.close()
    other = type(path.dialer)(path.pki.ca, *path.pki.issue("system:node:node-2", "system:nodes"))
    answer = await http1.send(Target(host, port, other.tls_context), "GET", "/pods")
    assert answer.status == 403
    answer.close()
    answer = await http1.send(Target(host, port, path.context), "GET", "/healthz")
    assert (answer.status, await answer.error_text()) == (401, "Unauthorized\n")
    answer.close()
    somebody = {"metadata": {"name": "node-9"}, "status": {}}
    check = build_certificate_verifier(somebody, "10.77.3.9")
    with pytest.raises(http1.HttpFailure, match=r"certificate is valid for .*, not 10\.77\.3\.9"):
        await http1.send(Target(host, port, context, check), "GET", "/healthz")
    with pytest.raises(http1.HttpFailure, match="certificate is valid for"):
        await http1.send(Target(host, port, context, build_certificate_verifier(somebody, host)), "GET", "/healthz")

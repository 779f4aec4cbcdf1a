"""Tests for serving OpenAPI documents and their ETags."""

from __future__ import annotations

import gzip
import json

from tests.scene import scene


@scene("with_rest")
async def test_openapi_documents_are_served_immutable_at_their_hashed_urls(api, http) -> None:
    _, root = await http.call("GET", "/openapi/v3")
    url = root["paths"]["apis/apps/v1"]["serverRelativeURL"]
    async with http.open("GET", url, headers={"Accept-Encoding": "gzip"}) as response:
        assert response.headers["Cache-Control"] == "public, immutable"
        document = json.loads(gzip.decompress(await response.read()))
    assert "/apis/apps/v1/namespaces/{namespace}/deployments/{name}" in document["paths"]

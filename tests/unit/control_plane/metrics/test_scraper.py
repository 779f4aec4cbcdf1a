"""Tests for what the metrics scraper remembers about nodes whose kubelet does not respond."""

import pytest

from argosy._base.host import real_host
from argosy._wire.http import MemoryHttpClient
from argosy.control_plane.metrics import scraper
from argosy.control_plane.metrics.scrape_window import UsageWindow
from tests.support.scene import scene, virtual_time

NODE = {
    "metadata": {"name": "n"},
    "status": {
        "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
    },
}


@scene(virtual_time)
async def test_failures_of_a_deleted_node_are_forgotten(*, monkeypatch: pytest.MonkeyPatch) -> None:
    warned: list[str] = []
    monkeypatch.setattr(type(scraper.log), "warning", lambda *_, node, **_more: warned.append(node))
    scraping = scraper.Scraper(MemoryHttpClient(), None, real_host().clock, UsageWindow(), 1.0)
    for nodes in ([NODE], [NODE], [], [NODE]):
        await scraping.scrape_nodes(nodes)
    assert warned == ["n", "n"], "one warning for each node that had the name"

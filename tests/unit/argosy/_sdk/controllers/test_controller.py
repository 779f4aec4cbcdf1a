"""Tests how a controller tells that its caches lack its own writes."""

from unittest.mock import Mock

import pytest

from argosy._sdk.controllers.controller import Controller
from argosy._servers.lookup.resource_names import PODS


class PodController(Controller):
    name = "pods"
    watches = writes = (PODS,)

    async def reconcile(self, key: str) -> None:
        """Do nothing."""


@pytest.mark.parametrize(("cached", "is_behind"), [("500", True), ("509", True), ("510", False), ("20", False)])
def test_controller_waits_for_its_write_unless_etcd_was_restored(cached: str, is_behind: bool) -> None:
    controller = PodController(Mock())
    controller.informer(PODS).resource_version = "500"
    controller.wrote("key", PODS, {"metadata": {"resourceVersion": "510"}})
    controller.informer(PODS).resource_version = cached
    assert controller.is_behind("key") == is_behind

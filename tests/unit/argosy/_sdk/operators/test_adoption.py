"""A reconciler decides on current objects, and takes fields from other managers only when it adopts an object."""

from unittest.mock import AsyncMock

import pytest

from argosy import Reconciler, Resource
from argosy._base.pb import api_pb2 as pb
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


class ListRecorder(World):
    def _list(self, body: bytes) -> bytes:
        self.runs.append(pb.ListRequest.FromString(body).resource_version)
        return super()._list(body)


@pytest.mark.parametrize(("adopt", "managers"), [(True, ["op"]), (False, ["op", "helm"])])
@scene(virtual_time)
async def test_only_adoption_ends_shared_ownership(*, adopt: bool, managers: list, monkeypatch) -> None:
    class Applying(Reconciler):
        resource = Widget
        owns = ("configmaps",)

        async def reconcile(self, widget: Widget) -> None:
            await self.apply(widget, config_map("c"), adopt=adopt)

    shared = [{"manager": name, "operation": "Apply", "fieldsV1": {"f:data": {}}} for name in ("op", "helm")]
    existing = config_map("c", "ns")
    existing["metadata"] |= {"labels": {"app.kubernetes.io/managed-by": "op"}, "managedFields": shared}
    world = ListRecorder()
    monkeypatch.setattr(Resource, "apply", AsyncMock(return_value=world.put("configmaps", existing)))
    async with world.running(Applying):
        assert [each["manager"] for each in world.one("configmaps", "ns/c")["metadata"]["managedFields"]] == managers
    assert set(world.runs) == {""}, "a list with a resourceVersion may be stale"

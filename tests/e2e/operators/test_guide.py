"""Runs the examples in the operator guide."""

import base64
import re
import sys
import types

import pytest

from argosy import Operator, SyncClient, meta
from argosy.testing import Cluster
from tests.e2e.operators.widgets import config_map, install, running
from tests.root import ROOT


class Cloud:
    def __init__(self) -> None:
        self.calls: list[str] = []
        self.tags: dict[str, str] = {}

    def find(self, tag: str) -> str | None:
        return next((name for name, each in self.tags.items() if each == tag), None)

    def order(self, tag: str) -> str:
        self.calls.append("order")
        self.tags["db-1"] = tag
        raise ConnectionError("the response was lost")

    def resize(self, name: str, _size_gb: int) -> bool:
        return name in self.tags

    def delete(self, name: str) -> None:
        del self.tags[name]

    def log_in(self) -> None:
        self.calls.append("log in")

    def log_out(self) -> None:
        self.calls.append("log out")


def examples(page: str) -> list[str]:
    return re.findall(r"```python\n(.*?)```", (ROOT / "docs/sdk" / page).read_text(), re.DOTALL)


@pytest.fixture
def api(proxied: Cluster) -> Cluster:
    return proxied


@pytest.fixture
def guide(api: Cluster, monkeypatch: pytest.MonkeyPatch) -> types.ModuleType:
    module = types.ModuleType("guide")
    monkeypatch.setitem(sys.modules, "guide", module)
    for source in (*examples("external-resources.md"), examples("operators.md")[1], *examples("kopf.md")):
        exec(source, vars(module))
    install(api, module.Database.crd())
    return module


def test_a_database_is_ordered_once_and_deleted_after_an_upgrade(
    api: Cluster, space: str, guide: types.ModuleType
) -> None:
    cloud = Cloud()
    api.apply(config_map("provider", space, domain="example.test"))
    with SyncClient.connect(api.kubeconfig, namespace=space) as client:
        databases = guide.Database.resource(client)
        databases.create(guide.Database(metadata={"name": "a"}, spec=guide.DatabaseSpec()).to_dict())
        with running(Operator("credentials", [guide.Credentials]), api, space):
            with running(Operator("databases", [guide.Databases], config=cloud), api, space):
                databases.wait("a", condition="Ready")
            with running(guide.build(cloud), api, space):
                assert meta.finalizers(databases.wait("a", condition="HasCredentials")) == [
                    "guide.example.com/cleanup"
                ]
                assert base64.b64decode(client.secrets.get("a")["data"]["host"]) == b"db-1.example.test"
                databases.delete("a")
                api.eventually(lambda: not databases.list(namespace=space).items)
    assert (cloud.calls, cloud.tags) == (["order", "log in", "log out"], {})


def test_the_ported_kopf_operator_takes_over(api: Cluster, space: str, guide: types.ModuleType) -> None:
    metadata = {"name": "a", "finalizers": ["kopf.zalando.org/KopfFinalizerMarker"]}
    with SyncClient.connect(api.kubeconfig, namespace=space) as client:
        databases = guide.Database.resource(client)
        databases.create(guide.Database(metadata=metadata, spec=guide.DatabaseSpec()).to_dict())
        with running(Operator("settings", [guide.Settings]), api, space):
            assert not meta.finalizers(databases.wait("a", until=lambda db: meta.status(db).get("id")))
        assert client.configmaps.get("a")["data"] == {"size": "10"}

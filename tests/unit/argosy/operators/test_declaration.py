"""The manifests install only an operator's own CRDs, and warn wherever they have to guess."""

import asyncio

import pytest
from aiohttp import web

from argosy import CustomResource, Operator, Watch
from tests.scene import scene
from tests.unit.argosy.operators.test_manifests import Base, grants
from tests.unit.argosy.sdk.kubeconfigs import encoded, kubeconfig, write
from tests.unit.argosy.sdk.transport.conftest import server as server

pytestmark = pytest.mark.filterwarnings("error::UserWarning")


class Unsaid(CustomResource, group="their.test", version="v1"): ...


class Theirs(CustomResource, group="their.test", version="v1", owns_crd=False): ...


class Ours(CustomResource, group="our.test", version="v1", owns_crd=True): ...


def installed(resource: type, *watches: type, crds: list | None = None) -> list[str]:
    objects = Operator(
        "op", [type("Things", (Base,), {"resource": resource, "watches": watches})], crds=crds
    ).manifests()
    return [each["spec"]["names"]["kind"] for each in objects if each["kind"] == "CustomResourceDefinition"]


def test_a_class_says_whether_its_crd_is_installed() -> None:
    assert installed(Theirs, Ours, Unsaid) == ["Ours"]
    assert installed(Ours, crds=[Unsaid]) == ["Unsaid"]
    with pytest.warns(UserWarning, match="Unsaid does not say who owns the CRD unsaids.their.test"):
        assert installed(Unsaid, Theirs) == ["Unsaid"]


def test_the_crd_of_other_software_cannot_be_generated() -> None:
    with pytest.raises(ValueError, match="owns_crd=False"):
        installed(Ours, crds=[Theirs])
    with pytest.raises(TypeError, match="belongs to other software"):
        Theirs.crd()
    with pytest.raises(TypeError, match="must be True or False"):

        class Vague(Ours, owns_crd="no"): ...


def issuer_grants(owned: object, *namespaces: str) -> set[str]:
    operator = Operator("op", [type("Things", (Base,), {"resource": Ours, "owns": (owned,)})])
    return {each for each in grants(operator.manifests(watch_namespaces=namespaces)) if "issuers" in each}


def test_the_rules_for_a_resource_named_by_a_string_follow_its_scope() -> None:
    name, full = "issuers.v1.their.test", "issuers: get list watch create patch delete"
    assert issuer_grants(name) == issuer_grants(f"{name}:Cluster", "shop") == {f"* {full}"}
    assert issuer_grants(f"{name}:namespaced", "shop") == {f"shop {full}"}
    assert issuer_grants(Watch(name, namespace="pki"), "shop") == {f"pki {full}"}
    with pytest.raises(ValueError, match=":Namespaced or :Cluster"):
        issuer_grants(f"{name}:global")


@scene("server.run")
async def test_an_unstated_scope_is_cluster_wide_only_if_the_cluster_says_so(
    server, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def granted_in() -> list[str]:
        with pytest.warns(UserWarning, match="'issuers.v1.their.test:Cluster'"):
            return [
                each.split()[0] for each in await asyncio.to_thread(issuer_grants, "issuers.v1.their.test", "shop")
            ]

    cluster = {
        "server": f"https://127.0.0.1:{server.port}",
        "certificate-authority-data": encoded(server.ca.certificate),
    }
    monkeypatch.setenv("KUBECONFIG", str(write(server.directory, kubeconfig(cluster, None))))
    server.queued += [
        web.json_response({"resources": [{"name": "issuers", "kind": "Issuer", "namespaced": each}]})
        for each in (False, True)
    ]
    server.queued.append(web.Response(status=404))
    assert [await granted_in() for _ in range(3)] == [["*"], ["shop"], ["shop"]]
    write(server.directory, kubeconfig(cluster, None) | {"current-context": "absent"})
    assert await granted_in() == ["shop"]

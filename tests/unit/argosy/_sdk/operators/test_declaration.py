"""The manifests install only an operator's own CRDs, and warn wherever they have to guess."""

import asyncio

import pytest
from aiohttp import web

from argosy import CustomResource, Operator, Watch
from argosy._sdk.operators import manifests
from argosy._sdk.operators.operator import declaration_of
from tests.support.scene import scene
from tests.unit.argosy._sdk.kubeconfigs import encoded, kubeconfig, write
from tests.unit.argosy._sdk.operators.test_manifests import Base, grants
from tests.unit.argosy._sdk.transport.conftest import server as server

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
    with pytest.raises(ValueError, match=r"Unsaid does not say who owns the CRD unsaids\.their\.test"):
        installed(Unsaid, Theirs)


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


class Sibling(CustomResource, group="their.test", version="v1"): ...


class Disowned(Ours, version="v2", kind="Ours", owns_crd=False): ...


@pytest.mark.parametrize(
    ("reconciled", "admitted", "kinds"),
    [
        (None, Unsaid, ["Unsaid"]),
        (Ours, Unsaid, ["Ours"]),
        (Unsaid, Sibling, ["Unsaid", "Sibling"]),
        ("pods", Ours, ["Ours"]),
    ],
)
def test_a_class_with_a_webhook_is_installed_if_its_group_is_the_operators(reconciled, admitted, kinds: list) -> None:
    operator = Operator("op", [type("Things", (Base,), {"resource": reconciled})] if reconciled else [])
    operator.validate(admitted)(print)
    assert [model.definition.kind for model in declaration_of(operator).own_models()] == kinds


def test_the_versions_of_a_resource_must_agree_on_who_owns_it() -> None:
    with pytest.raises(ValueError, match="Ours would install the CRD"):
        installed(Ours, Disowned)


def test_a_warning_points_at_the_call_for_manifests_and_says_where_access_is_allowed(monkeypatch) -> None:
    monkeypatch.setattr(manifests, "_discover_scopes", lambda _: {"wides.a.test": False, "narrows.a.test": True})
    watches = ("wides.v1.a.test", "narrows.v1.a.test", "others.v1.a.test")
    operator = Operator("op", [type("Things", (Base,), {"resource": Ours, "watches": watches})], namespaces=["shop"])
    with pytest.warns(UserWarning) as caught:
        operator.manifests()
    assert {each.filename for each in caught} == {__file__}
    assert [str(each.message).partition(".test ")[2].partition(". ")[0] for each in caught] == [
        "was read from the current cluster, so these manifests allow it cluster-wide",
        "was read from the current cluster, so these manifests allow it only in the watched namespaces",
        "is unknown, so these manifests allow it only in the watched namespaces",
    ]

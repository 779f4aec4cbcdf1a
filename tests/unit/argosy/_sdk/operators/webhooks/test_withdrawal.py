"""An operator that runs outside the cluster borrows the deployed webhooks and gives them back."""

import asyncio
import contextlib
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import ApiError, CustomResource, Operator, meta
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.webhooks import leftovers
from argosy._sdk.operators.webhooks.certificates import ServingCertificate
from argosy._sdk.operators.webhooks.configurations import Endpoint, plural_of
from argosy._sdk.operators.webhooks.registration import Registrar
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World

VALIDATING = "validatingwebhookconfigurations"


class NoteV1(CustomResource, group="operators.test", version="v1", owns_crd=True):
    spec: dict


class NoteV2(NoteV1, version="v2"):
    pass


OPERATOR = Operator("op")
OPERATOR.validate(NoteV1)(lambda note: None)
OPERATOR.convert(NoteV1, NoteV2)(lambda note: NoteV2(spec=note.spec))
OPERATOR.convert(NoteV2, NoteV1)(lambda note: NoteV1(spec=note.spec))
MANIFESTS = OPERATOR.manifests()


def install() -> World:
    world = World()
    for obj in MANIFESTS:
        world.put(plural_of(obj), obj)
    return world


def client_configs(world: World) -> list[dict]:
    (crd,) = world.all("customresourcedefinitions")
    return [
        each["clientConfig"]
        for each in (*world.one(VALIDATING, "op")["webhooks"], crd["spec"]["conversion"]["webhook"])
    ]


@pytest.mark.parametrize(
    ("codes", "is_restored", "is_logged"),
    [
        ([], True, False),
        ([500, 503], True, False),
        ([404], False, False),
        ([403], False, True),
        ([409], False, True),
        ([500] * 55, False, True),
    ],
)
@scene(virtual_time)
async def test_the_service_is_restored_despite_brief_errors(
    *, codes: list, is_restored: bool, is_logged: bool, caplog
) -> None:
    world = install()
    client = await world.connect()
    deployed = client_configs(world)
    server = SimpleNamespace(
        endpoint=Endpoint(host="127.0.0.1", port=1),
        webhooks=declaration_of(OPERATOR).webhooks,
        is_serving=False,
        use_certificate=lambda *_: None,
    )
    registrar = Registrar(client, world.host, "op", "op-system", (), server)
    tasks = [
        asyncio.create_task(each.run())
        for each in (registrar, ServingCertificate(client, world.host, "op", "op-system", server))
    ]
    await asyncio.sleep(1)
    assert (client_configs(world), registrar.is_done) == (deployed, False)
    server.is_serving = True
    await asyncio.sleep(0.5)
    assert [each["url"] for each in client_configs(world)] == [
        "https://127.0.0.1:1/validate-notes",
        "https://127.0.0.1:1/convert",
    ]
    assert registrar.is_done and all(each.keys() == {"url", "caBundle"} for each in client_configs(world))
    await background.cancel_and_wait(*tasks)
    failures = (errors.status_error(code, "", "no") for code in codes)
    world.fail = lambda *_: next(failures, None)
    await registrar.withdraw()
    assert [now == before for now, before in zip(client_configs(world), deployed, strict=True)] == [is_restored, True]
    assert ("cannot remove the webhook's URL" in caplog.text) == is_logged


@scene(virtual_time)
async def test_leftovers_are_removed_only_from_the_own_installation_and_only_if_permitted() -> None:
    world = install()
    client = await world.connect()
    for namespace in "az":
        await leftovers.clear(client, VALIDATING, "op", namespace)
    assert world.calls == []
    codes = [403, 404, 409]
    world.fail = lambda *_: errors.status_error(codes.pop(0), "", "no")
    for _ in range(2):
        await leftovers.clear(client, VALIDATING, "op", "op-system")
    with pytest.raises(ApiError):
        await leftovers.clear(client, VALIDATING, "op", "op-system")


def test_the_manifests_let_the_operator_patch_the_crd_that_it_converts() -> None:
    rules = [
        rule for obj in MANIFESTS for rule in obj.get("rules", ()) if "customresourcedefinitions" in rule["resources"]
    ]
    assert [rule["resourceNames"] for rule in rules] == [[meta.name(NoteV1.crd())]]


@scene(virtual_time)
async def test_another_version_is_neither_reviewed_nor_converted() -> None:
    operator = Operator("op")
    for policy in ("Fail", "Ignore"):
        operator.validate(NoteV1, failure_policy=policy)(lambda note: None)
    note = NoteV2(spec={}).to_dict()
    failed, ignored = [await hook.review({"object": note}) for hook in declaration_of(operator).webhooks.hooks]
    assert (failed["allowed"], failed["status"]["code"], ignored["allowed"], len(ignored["warnings"])) == (
        False,
        503,
        True,
        1,
    )
    for version in ("v0", "v3"):
        response = await declaration_of(OPERATOR).webhooks.review_at("/convert")(
            {"objects": [note], "desiredAPIVersion": f"operators.test/{version}"}
        )
        assert "there is no conversion for Note" in response["result"]["message"]


@pytest.mark.parametrize("data", [{}, {"ca.crt": "YQ=="}])
@scene(virtual_time)
async def test_a_ca_that_may_only_be_applied_never_replaces_another_replicas(*, data: dict) -> None:
    secrets = Mock(
        plural="secrets",
        client=None,
        create=AsyncMock(side_effect=errors.status_error(403, "", "")),
        apply=AsyncMock(return_value={"data": data}),
        update=AsyncMock(return_value={}),
    )
    server = Mock(endpoint=Endpoint("hooks", "ns"))
    with pytest.raises(ApiError, check=lambda error: error.code == 409) if data else contextlib.nullcontext():
        await ServingCertificate(Mock(secrets=secrets), World().host, "op", "ns", server).keep()
    assert "data" not in secrets.apply.call_args.args[0]
    assert secrets.update.called == server.use_certificate.called == (not data)

"""When the webhooks' certificate and registration are written, and the rarer cases of a review."""

import asyncio
import dataclasses
import json
from unittest.mock import AsyncMock, Mock

import pytest
from cryptography import x509

from argosy import ApiError, CustomResource, Operator, meta
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.webhooks import certificates, configurations, takeover
from argosy._sdk.operators.webhooks.configurations import Endpoint
from argosy._sdk.operators.webhooks.object_keeper import ObjectKeeper
from argosy._sdk.operators.webhooks.registration import REPLACED, Registrar
from argosy._wire import pki
from tests.e2e.operators.widgets import Widget, WidgetSpec
from tests.support.clock import ManualClock
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, World
from tests.unit.argosy._sdk.operators.webhooks.test_handlers import STORED, Two, convert, deny, respond
from tests.unit.argosy._sdk.operators.webhooks.test_takeover import leading, manifest, version
from tests.unit.argosy._sdk.operators.webhooks.test_withdrawal import OPERATOR, VALIDATING, client_configs, install

DAY_S = 86400


@scene(virtual_time)
async def test_a_ca_is_renewed_after_two_thirds_of_its_life_and_signs_a_day_later() -> None:
    async def keep_at(time_s: float) -> tuple[int, int]:
        clock.time_s = time_s
        assert await keeper.keep() == 3600
        await asyncio.sleep(1)
        trusted = certificates.authorities(world.one("secrets", "ns/op-webhook-ca"), host)
        names = [x509.load_pem_x509_certificate(each.certificate).subject for each in trusted]
        return len(names), names.index(
            x509.load_pem_x509_certificate(server.use_certificate.call_args.args[0]).issuer
        )

    def newest() -> tuple[float, float]:
        return pki.validity(certificates.authorities(world.one("secrets", "ns/op-webhook-ca"), host)[0].certificate)

    world = World()
    clock = ManualClock()
    host = dataclasses.replace(world.host, clock=clock)
    broken = {"ca.crt": "YQ==", "ca.key": "YQ==", "previous-ca.crt": None}
    world.put("secrets", {"metadata": {"name": "op-webhook-ca", "namespace": "ns"}, "data": broken})
    server = Mock(endpoint=Endpoint("hooks", "ns"))
    keeper = certificates.ServingCertificate(await world.connect(), host, "op", "ns", server)
    watching = asyncio.create_task(keeper._secrets.run())
    await asyncio.sleep(1)
    assert [await keep_at(clock.time_s + 1) for _ in range(2)] == [(1, 0)] * 2
    (issued,) = (x509.load_pem_x509_certificate(call.args[0]) for call in server.use_certificate.call_args_list)
    assert list(issued.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value) == [
        x509.ExtendedKeyUsageOID.SERVER_AUTH
    ]
    start_s, end_s = newest()
    due_s = start_s + (end_s - start_s) * 2 / 3
    assert [await keep_at(due_s + offset_s) for offset_s in (-1, 1)] == [(1, 0), (2, 1)]
    assert [await keep_at(newest()[0] + DAY_S + offset_s) for offset_s in (0, 1)] == [(2, 1), (2, 0)]
    assert [await keep_at(end_s + offset_s) for offset_s in (-1, 0)] == [(2, 0), (1, 0)]
    await background.cancel_and_wait(watching)


@pytest.mark.parametrize("code", [401, 409])
@scene(virtual_time)
async def test_a_ca_is_applied_only_if_creating_it_is_forbidden(*, code: int) -> None:
    world = World()
    world.fail = lambda *_: errors.status_error(code, "", "no")
    with pytest.raises(ApiError, match=r"^no$"):
        await certificates.ServingCertificate(await world.connect(), world.host, "op", "ns", Mock()).keep()
    assert [verb for verb, *_ in world.calls] == ["create"]


@pytest.mark.parametrize(
    ("outcome", "first_s", "last_s"), [(errors.unauthorized(), 0.1, 10), (0, 0, 1)], ids=["failing", "busy"]
)
@scene(virtual_time)
async def test_a_keeper_backs_off_to_ten_seconds_and_runs_at_most_once_a_second(
    *, outcome: object, first_s: float, last_s: float, caplog: pytest.LogCaptureFixture
) -> None:
    async def keep() -> object:
        world.runs.append(world.host.clock.monotonic())
        return await AsyncMock(side_effect=[outcome])()

    caplog.set_level("WARNING")
    world = World()
    client = await world.connect()
    client.reports_warnings = True
    keeper = ObjectKeeper(client, world.host, "keeper")
    keeper.keep = keep
    await background.wait_first(keeper.run(), asyncio.sleep(40))
    assert (world.runs[1] - world.runs[0], world.runs[-1] - world.runs[-2]) == pytest.approx((first_s, last_s))
    assert "reconcile failed" not in caplog.text


@pytest.mark.parametrize(("effect", "writes"), [("none", 2), ("seen", 2), ("unseen", 1)])
@scene(virtual_time)
async def test_a_write_is_skipped_only_while_the_cache_lacks_the_last(*, effect: str, writes: int) -> None:
    async def request() -> dict:
        if effect == "unseen":
            world.flowing.clear()
        if effect != "none":
            await world.edit(spec={"copies": len(world.runs) + 2})
        world.runs.append(effect)
        return world.widget

    world = World()
    client = await world.connect()
    keeper = ObjectKeeper(client, world.host, "keeper")
    informer = keeper.follow(Widget.resource(client), "a", "ns")
    watching = asyncio.create_task(informer.run())
    await informer.wait_synced()
    for _ in range(2):
        await keeper.write(informer, request)
    assert len(world.runs) == writes
    await background.cancel_and_wait(watching)


@scene(virtual_time)
async def test_another_versions_manifests_get_ten_minutes_and_nothing_is_written_twice() -> None:
    world = World()
    async with leading(await world.connect(), version("pods")):
        world.put(VALIDATING, manifest(version("secrets")))
        world.calls.clear()
        for pause_s, resource, writes in [(599.5, "secrets", 1), (1, "pods", 2), (999, "pods", 2)]:
            await asyncio.sleep(pause_s)
            (hook,) = world.one(VALIDATING, "op")["webhooks"]
            assert (hook["rules"][0]["resources"], len(world.calls)) == ([resource], writes)
        world.change(VALIDATING, "op", {"webhooks": None})
        await asyncio.sleep(1)
        assert len(world.one(VALIDATING, "op")["webhooks"]) == 1


@scene(virtual_time)
async def test_a_developers_second_run_restores_what_a_crashed_one_replaced() -> None:
    async def register(port: int) -> Registrar:
        webhooks = declaration_of(OPERATOR).webhooks
        server = Mock(endpoint=Endpoint(host="127.0.0.1", port=port), webhooks=webhooks, is_serving=True)
        registrar = Registrar(client, world.host, "op", "op-system", (), server)
        certificate = certificates.ServingCertificate(client, world.host, "op", "op-system", server)
        await background.wait_first(registrar.run(), certificate.run(), asyncio.sleep(9))
        return registrar

    world = install()
    client = await world.connect()
    deployed = world.one(VALIDATING, "op")
    await register(1)
    await (await register(2)).withdraw()
    restored = world.one(VALIDATING, "op")
    assert (restored["webhooks"], REPLACED in meta.annotations(restored)) == (deployed["webhooks"], False)
    assert client_configs(world)[1]["url"] == "https://127.0.0.1:2/convert"
    world.remove("customresourcedefinitions", "notes.operators.test")
    assert not (await register(3)).is_done


def test_a_digest_and_a_long_name_stay_the_same_across_releases() -> None:
    found = manifest(version("a" * 63 + ".v1.a.test", "pods"))
    assert json.loads(meta.annotations(found)[configurations.DECLARED]) == {
        f"validate-{'a' * 48}.op.argosy.dev": "6a76e77ee5a852ab",
        "validate-pods.op.argosy.dev": "1863367f77eded9a",
    }
    assert [bool(hook["namespaceSelector"]) for hook in found["webhooks"]] == [False, True]


@pytest.mark.parametrize("annotation", ["{", "1"])
def test_a_damaged_annotation_counts_as_absent(annotation: str) -> None:
    wanted = manifest(version("pods"))
    found = wanted | {"metadata": {"name": "op", "annotations": {configurations.DECLARED: annotation}}}
    assert takeover.is_from_other_version(found, wanted)
    assert takeover.take_over(found, wanted)["webhooks"] == wanted["webhooks"]


@pytest.mark.parametrize(
    ("operation", "old", "new"),
    [
        ("UPDATE", {"finalizers": ["a"]}, {}),
        ("UPDATE", DELETED | {"finalizers": ["a"]}, DELETED | {"finalizers": ["a"]}),
        ("UPDATE", DELETED | {"finalizers": ["a"]}, DELETED | {"finalizers": ["b"]}),
        ("UPDATE", DELETED | {"finalizers": ["a"]}, DELETED | {"labels": {"a": "b"}}),
        ("DELETE", DELETED | {"finalizers": ["a"]}, DELETED),
    ],
)
def test_any_other_change_during_a_deletion_is_reviewed(operation: str, old: dict, new: dict) -> None:
    response = respond(deny, operation, oldObject=STORED | {"metadata": old}, object=STORED | {"metadata": new})
    assert response == {"allowed": False, "status": {"code": 403, "reason": "Forbidden", "message": "no"}}


def test_a_validation_may_neither_change_nor_return_its_object() -> None:
    def change(widget: Widget, request) -> None:
        assert request.old is None
        widget.spec.text = "changed"

    assert respond(change, "CREATE", object=STORED) == {"allowed": True}
    assert "raise Denied" in respond(lambda widget: widget, "CREATE", object=STORED)["status"]["message"]


def test_a_conversion_is_between_versions_of_one_resource() -> None:
    for kind in ("App", "Zone"):
        other = type(Two)(kind, (Two,), {}, kind=kind)
        with pytest.raises(ValueError, match="the classes need the same group, kind and plural"):
            Operator("op").convert(Widget, other)


@pytest.mark.parametrize(("status", "kept"), [({"size": 1}, {"size": 1}), ({"size": "a"}, None)])
def test_a_conversion_keeps_a_status_that_fits_and_adds_no_empty_labels(status: dict, kept: dict | None) -> None:
    class Sized(CustomResource, group="operators.test", version="v2", kind="Widget"):
        status: dict[str, int] | None = None

    stored = STORED | {"metadata": {"name": "a", "labels": {}}, "status": status}
    converted = convert(lambda _: Sized(), stored, Widget, Sized)
    assert (converted.get("status"), converted["metadata"]) == (kept, stored["metadata"])
    assert convert(lambda _: Two(spec=WidgetSpec()), stored, Widget, Two)["status"] == status

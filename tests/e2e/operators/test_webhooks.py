"""Webhooks that an operator serves from the host: admission, conversion, and the life of their certificates."""

import base64
import dataclasses
from types import SimpleNamespace

import pytest

from argosy import AdmissionRequest, ApiError, Client, CustomResource, Denied, Model, Operator, Reconciler, real_host
from argosy._sdk.operators.webhooks.certificates import ServingCertificate
from argosy._sdk.operators.webhooks.configurations import Endpoint
from argosy._wire import pki
from argosy.testing import Cluster
from tests.e2e.operators.widgets import Running, Widget, change, create, fetch, install, running

DAY_S = 86400.0


def guard() -> Operator:
    operator = Operator("guard")

    @operator.mutate(Widget, operations=["CREATE"])
    def shout(widget: Widget) -> None:
        widget.spec.text = widget.spec.text.upper()

    @operator.validate(Widget, labels="!unguarded")
    async def never_shrink(widget: Widget, request: AdmissionRequest) -> None:
        if widget.spec.copies > 5:
            request.warnings.append("that is a lot")
        if request.old and widget.spec.copies < request.old.spec.copies:
            raise Denied("copies cannot shrink")

    return operator


def wait_until_leading(api: Cluster, operator: Running, name: str = "guard") -> None:
    api.eventually(lambda: operator.metric(f'leader_election_master_status{{name="{name}"}}'))
    api.eventually(lambda: fetch(operator.port, "/readyz"), equals=(200, "ok"))


def wait_until_mutating(api: Cluster, space: str) -> None:
    new = {"apiVersion": "operators.test/v1", "kind": "Widget", "metadata": {"name": "trial"}, "spec": {"text": "a"}}

    def trial() -> str:
        return api.ask(lambda client: Widget.resource(client).create(new, namespace=space, dry_run=True))["spec"][
            "text"
        ]

    api.eventually(trial, equals="A")


def trusted(api: Cluster) -> str:
    (hook,) = api.get("mutatingwebhookconfiguration", "guard")["webhooks"]
    return base64.b64decode(hook["clientConfig"]["caBundle"]).decode()


def test_requests_are_mutated_and_validated_while_the_operator_runs(api: Cluster, space: str) -> None:
    with running(guard(), api, space) as operator:
        wait_until_leading(api, operator)
        wait_until_mutating(api, space)
        assert create(api, space, "a", text="one", copies=2)["spec"] == {"text": "ONE", "copies": 2}
        with pytest.raises(ApiError, match="denied the request: copies cannot shrink"):
            change(api, space, "a", copies=1)
        many = ("patch", "widget/a", "-n", space, "--type=merge", "-p", '{"spec": {"copies": 6}}')
        assert api.kubectl_result(*many, check=True).stderr == "Warning: that is a lot\n"
        create(api, space, "b", {"unguarded": "yes"}, copies=2)
        change(api, space, "b", copies=1)
        assert (
            operator.metric('controller_runtime_webhook_requests_total{webhook="/validate-widgets",code="200"}') >= 3
        )
    assert api.get("mutatingwebhookconfigurations,validatingwebhookconfigurations")["items"] == []


def test_deleted_configurations_and_a_deleted_ca_are_replaced(api: Cluster, space: str) -> None:
    with running(guard(), api, space) as operator:
        wait_until_leading(api, operator)
        first = trusted(api)
        api.delete("mutatingwebhookconfiguration", "guard")
        api.eventually(lambda: trusted(api), equals=first)
        api.delete("secret", "guard-webhook-ca", "-n", space)
        api.eventually(lambda: trusted(api) != first)
        wait_until_mutating(api, space)


class PastClock:
    def __init__(self, days_ago: float) -> None:
        self._ago_s, self.monotonic = days_ago * DAY_S, real_host().clock.monotonic

    def now(self) -> float:
        return real_host().clock.now() - self._ago_s


@pytest.mark.parametrize(("days_old", "keeps_old", "count"), [(100, True, 1), (3000, True, 2), (4000, False, 1)])
def test_a_stored_ca_is_shared_and_renewed_before_it_expires(
    api: Cluster, space: str, days_old: int, keeps_old: bool, count: int
) -> None:
    old = pki.CertificateAuthority.create("old", dataclasses.replace(real_host(), clock=PastClock(days_old))).key_pair
    data = {"ca.crt": old.certificate.decode(), "ca.key": old.key.decode()}
    metadata = {"name": "guard-webhook-ca", "namespace": space}
    api.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
    with running(guard(), api, space):
        wait_until_mutating(api, space)
        api.eventually(lambda: trusted(api).count("BEGIN CERTIFICATE"), equals=count)
        assert (data["ca.crt"] in trusted(api)) == keeps_old


class OldSpec(Model):
    address: str


class NewSpec(Model):
    host: str
    port: int


class OldServer(CustomResource, group="convert.test", owns_crd=True, version="v1", kind="Server"):
    spec: OldSpec


class Server(CustomResource, group="convert.test", owns_crd=True, version="v2"):
    spec: NewSpec


def test_versions_are_converted_for_clients_and_for_the_operator_itself(api: Cluster, space: str) -> None:
    seen = []

    class Servers(Reconciler[Server]):
        resource = Server

        async def reconcile(self, server: Server) -> None:
            seen.append(server.spec)

    operator = Operator("convert", [Servers])

    @operator.convert(OldServer, Server)
    def split(old: OldServer) -> Server:
        host, port = old.spec.address.split(":")
        return Server(spec=NewSpec(host=host, port=int(port)))

    @operator.convert(Server, OldServer)
    def join(new: Server) -> OldServer:
        return OldServer(spec=OldSpec(address=f"{new.spec.host}:{new.spec.port}"))

    install(api, OldServer.crd())
    old = OldServer(metadata={"name": "a", "namespace": space}, spec=OldSpec(address="db:5432"))
    api.ask(lambda client: OldServer.resource(client).create(old.to_dict()))
    api.apply(operator.manifests()[0])
    with running(operator, api, space):
        assert api.eventually(lambda: seen)[0] == NewSpec(host="db", port=5432)
        api.ask(lambda client: Server.resource(client).patch("a", {"spec": {"port": 1}}, namespace=space))
        assert api.ask(lambda client: OldServer.resource(client).get("a", namespace=space))["spec"] == {
            "address": "db:1"
        }
        api.delete("crd", "servers.convert.test")


def test_the_service_is_restored_although_an_earlier_run_on_the_host_left_its_url(api: Cluster, space: str) -> None:
    installed = guard().manifests(namespace=space, watch_namespaces=[space])[-2]
    api.apply(installed)
    before = api.get("mutatingwebhookconfiguration", "guard")
    with running(guard(), api, space):
        wait_until_mutating(api, space)
        left = api.get("mutatingwebhookconfiguration", "guard")
    crashed = {"webhooks": left["webhooks"], "metadata": {"annotations": left["metadata"]["annotations"]}}
    api.ask(lambda client: client.mutatingwebhookconfigurations.patch("guard", crashed))
    with running(guard(), api, space):
        wait_until_mutating(api, space)
    assert api.get("mutatingwebhookconfiguration", "guard")["webhooks"] == before["webhooks"]
    api.delete("mutatingwebhookconfiguration", "guard")


def test_webhooks_have_a_client_and_a_blocking_one_holds_up_no_other(api: Cluster, space: str) -> None:
    operator = Operator("nested")

    @operator.mutate("configmaps", labels="nested")
    async def inner(obj: dict, request: AdmissionRequest) -> None:
        namespace = await request.client.namespaces.get(request.namespace)
        obj["data"] = {"text": namespace["status"]["phase"][0]}

    @operator.mutate(Widget)
    def outer(widget: Widget, request: AdmissionRequest) -> None:
        new = {"metadata": {"name": "a", "namespace": space, "labels": {"nested": "yes"}}}
        widget.spec.text = request.client.configmaps.create(new, dry_run=True)["data"]["text"]

    with running(operator, api, space):
        wait_until_mutating(api, space)


def test_a_webhook_that_is_down_does_not_keep_its_operator_from_starting(api: Cluster, space: str) -> None:
    operator = Operator("down")
    for resource in ("pods", "secrets", "leases"):
        operator.validate(resource)(lambda obj: None)
    objects = operator.manifests(namespace=space, watch_namespaces=[space])
    (template,) = (each["spec"]["template"] for each in objects if each["kind"] == "Deployment")
    for each in objects:
        if each["kind"] not in ("Deployment", "Secret", "Service"):
            api.apply(each)

    def create_pod(**metadata: object) -> str:
        pod = {**template, "metadata": {"generateName": "a-", "namespace": space, **metadata}}
        try:
            return api.ask(lambda client: client.pods.create(pod, dry_run=True))["kind"]
        except ApiError as error:
            return error.message

    async def create_ca(_client: Client) -> None:
        server = SimpleNamespace(endpoint=Endpoint("down", space), use_certificate=lambda *_: None)
        async with Client.connect(api.kubeconfig, as_user=f"system:serviceaccount:{space}:down") as own:
            await ServingCertificate(own, real_host(), "down", space, server).keep()
            with pytest.raises(ApiError, match="another replica"):
                await ServingCertificate(own, real_host(), "down", space, server).keep()
            await own.leases.create({"metadata": {"name": "down", "namespace": space}})

    try:
        api.eventually(lambda: "failed calling webhook" in create_pod())
        assert create_pod(**template["metadata"]) == "Pod"
        api.eventually(lambda: api.ask(create_ca) is None)
        assert "ca.crt" in api.get("secret", "down-webhook-ca", "-n", space)["data"]
    finally:
        api.delete("validatingwebhookconfiguration", "down")

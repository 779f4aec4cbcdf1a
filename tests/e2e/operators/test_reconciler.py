"""A Reconciler against a real API server: owned objects, status, finalizers, and mapped and limited watches."""

import pytest

from argosy import JsonObject, Operator, PermanentError, Reconciler, SyncClient, Watch, meta
from argosy.testing import Cluster
from tests.e2e.operators.widgets import Widget, WidgetSpec, change, config_map, create, running, status

LONG_AGO = "2020-01-01T00:00:00Z"


@pytest.fixture
def api(proxied: Cluster) -> Cluster:
    return proxied


class Copies(Reconciler[Widget]):
    resource = Widget
    owns = ("configmaps",)

    async def reconcile(self, widget: Widget) -> None:
        names = [f"{widget.name}-{number}" for number in range(widget.spec.copies)]
        for name in names:
            await self.apply(widget, config_map(name, text=widget.spec.text))
        for each in self.owned(widget, "configmaps"):
            if meta.name(each) not in names:
                await self.delete(each)
        widget.status.text = widget.spec.text or None
        self.set_condition(widget, "Ready", True, "Copied", f"{len(names)} copies")


def texts(api: Cluster, space: str) -> dict[str, str]:
    found = api.get("configmaps", "-n", space)["items"]
    return {meta.name(each): each["data"]["text"] for each in found if "text" in each["data"]}


def failures(api: Cluster, space: str) -> list[str]:
    return [each["message"] for each in api.get("events", "-n", space)["items"] if each["type"] == "Warning"]


def test_owned_objects_follow_their_owner_and_are_repaired(api: Cluster, space: str) -> None:
    with running(Operator("copies", [Copies]), api, space):
        create(api, space, "a", text="one", copies=2)
        api.wait("widget/a", "condition=Ready", "-n", space)
        assert texts(api, space) == {"a-0": "one", "a-1": "one"}
        (first,) = status(api, space, "a")["conditions"]

        api.delete("configmap", "a-0", "-n", space)
        api.ask(lambda client: client.configmaps.patch("a-1", {"data": {"text": "drift"}}, namespace=space))
        api.eventually(lambda: texts(api, space), equals={"a-0": "one", "a-1": "one"})

        change(api, space, "a", text="", copies=1)
        api.eventually(lambda: texts(api, space), equals={"a-0": ""})
        condition = {**first, "observedGeneration": 2, "message": "1 copies"}
        api.eventually(lambda: status(api, space, "a"), equals={"observedGeneration": 2, "conditions": [condition]})

        api.delete("widget", "a", "-n", space)
        if not api.is_upstream:  # That one runs without a garbage collector.
            api.eventually(lambda: texts(api, space), equals={})


def test_apply_sends_no_request_for_changes_that_it_would_not_undo(api: Cluster, space: str) -> None:
    applied, seen = [], []

    class Serving(Reconciler[Widget]):
        resource, owns = Widget, ("services",)

        def __init__(self) -> None:
            call = self.client.call

            async def counting(method: str, request: bytes, *, read: bool) -> object:
                applied.extend([request] * (method == "Patch" and b"Service" in request))
                return await call(method, request, read=read)

            self.client.call = counting

        async def reconcile(self, widget: Widget) -> None:
            metadata = {"name": widget.name, "labels": {"tier": "web"}}
            spec = {"type": "ExternalName", "externalName": "example.test"}
            seen.append(
                await self.apply(widget, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
            )

    def patch(changes: JsonObject, subresource: str = "") -> JsonObject:
        return api.ask(lambda client: client.services.patch("a", changes, namespace=space, subresource=subresource))

    with running(Operator("serving", [Serving]), api, space):
        create(api, space, "a")
        api.eventually(lambda: seen and "managedFields" not in seen[-1]["metadata"])  # It came from the cache.
        applied.clear()
        patch({"metadata": {"annotations": {"note": "mine"}}})
        condition = {"type": "Up", "status": "True", "reason": "Up", "message": "", "lastTransitionTime": LONG_AGO}
        last = patch({"status": {"conditions": [condition]}}, "status")
        api.eventually(lambda: seen and meta.resource_version(seen[-1]) == meta.resource_version(last))
        assert applied == []

        for drift in ({"metadata": {"labels": {"tier": "db"}}}, {"metadata": {"ownerReferences": None}}):
            patch(drift)
            api.wait("service/a", "jsonpath={.metadata.labels.tier}=web", "-n", space)
            api.wait("service/a", "jsonpath={.metadata.ownerReferences[0].name}=a", "-n", space)


def test_the_sync_client_reads_and_writes_instances_of_the_class(api: Cluster, space: str) -> None:
    with SyncClient.connect(api.kubeconfig, namespace=space) as client:
        widgets = Widget.objects(client)
        widgets.create(Widget(metadata={"name": "a"}, spec=WidgetSpec(text="one")))
        with running(Operator("copies", [Copies]), api, space):
            widget = widgets.wait("a", until=lambda found: found.status is not None)
        assert next(widgets.follow(namespace=space))[1] == widget
        widget.spec.text = widget.status.text = "two"
        assert widgets.update_status(widget).status.text == "two"
        widget.metadata = widgets.get("a").metadata
        assert widgets.update(widget).spec.text == "two"
        applied = widgets.apply(Widget(metadata={"name": "a"}, spec=WidgetSpec(text="three")), force=True)
        assert (applied.spec.text, widgets.list(namespace=space)) == ("three", [applied])


def test_an_object_of_someone_else_is_not_overwritten_until_it_is_deleted(api: Cluster, space: str) -> None:
    api.apply(config_map("a-0", space, text="mine"))
    with running(Operator("copies", [Copies]), api, space):
        create(api, space, "a", text="one")
        assert "was not created by this operator" in api.eventually(lambda: failures(api, space))[0]
        assert texts(api, space) == {"a-0": "mine"}
        api.delete("configmap", "a-0", "-n", space)
        api.eventually(lambda: texts(api, space), equals={"a-0": "one"})


def test_a_deletion_waits_until_finalize_succeeds(api: Cluster, space: str) -> None:
    outcomes, seen = [RuntimeError("the bucket is busy"), 0.01, None], []

    class Buckets(Reconciler[Widget]):
        resource = Widget
        finalizer = "operators.test/bucket"

        async def reconcile(self, widget: Widget) -> None:
            seen.append(widget.metadata["finalizers"])

        async def finalize(self, widget: Widget) -> float | None:
            if isinstance(outcome := outcomes.pop(0), Exception):
                raise outcome
            return outcome

    create(api, space, "a")
    others = {"metadata": {"finalizers": ["operators.test/other"]}}
    api.ask(lambda client: Widget.resource(client).patch("a", others, namespace=space))
    with running(Operator("buckets", [Buckets]), api, space):
        api.eventually(lambda: seen)
        assert seen[0] == ["operators.test/other", "operators.test/bucket"]
        api.delete("widget", "a", "-n", space, "--wait=false")
        api.eventually(lambda: meta.finalizers(api.get("widget", "a", "-n", space)), equals=["operators.test/other"])
    assert outcomes == []


def test_a_failure_saves_the_condition_but_only_a_permanent_one_is_observed(api: Cluster, space: str) -> None:
    class Failing(Reconciler[Widget]):
        resource = Widget

        async def reconcile(self, widget: Widget) -> None:
            self.set_condition(widget, "Ready", False, "Failed")
            raise (PermanentError if widget.name == "permanent" else RuntimeError)(widget.name)

    with running(Operator("failing", [Failing]), api, space):
        for name in ("permanent", "passing"):
            create(api, space, name)
            api.wait(f"widget/{name}", "condition=Ready=False", "-n", space)
        assert status(api, space, "permanent")["observedGeneration"] == 1
        assert "observedGeneration" not in status(api, space, "passing")
        api.eventually(lambda: set(failures(api, space)), equals={"permanent", "passing"})


def everything_beside(reconciler: Reconciler[Widget], source: JsonObject) -> list[str]:
    return [f"{each.namespace}/{each.name}" for each in reconciler.list(Widget, meta.namespace(source))]


@pytest.mark.parametrize("mapping", [{"references": lambda widget: widget.spec.source}, {"keys": everything_beside}])
def test_a_mapped_watch_reconciles_the_objects_that_use_a_change(api: Cluster, space: str, mapping: dict) -> None:
    class Quotes(Reconciler[Widget]):
        resource = Widget
        watches = (Watch("configmaps", **mapping),)

        async def reconcile(self, widget: Widget) -> None:
            source = self.get("configmaps", widget.spec.source, widget.namespace)
            widget.status.text = source["data"]["text"] if source else "missing"

    with running(Operator("quotes", [Quotes]), api, space):
        create(api, space, "a", source="quote")
        api.eventually(lambda: status(api, space, "a")["text"], equals="missing")
        api.apply(config_map("quote", space, text="one"))
        api.eventually(lambda: status(api, space, "a")["text"], equals="one")
        api.delete("configmap", "quote", "-n", space)
        api.eventually(lambda: status(api, space, "a")["text"], equals="missing")


def test_watches_are_limited_to_namespaces_and_labels(api: Cluster, space: str) -> None:
    class Chosen(Reconciler[JsonObject]):
        resource = "widgets.v1.operators.test"
        labels = "chosen=yes"

        async def reconcile(self, widget: JsonObject) -> None:
            widget["status"]["text"] = " ".join(sorted(map(meta.name, self.list(self.resource))))

    second, third = f"{space}-2", f"{space}-3"
    api.apply(*({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in (second, third)))
    for where, name, chosen in ((space, "a", "yes"), (space, "b", "no"), (second, "c", "yes"), (third, "d", "yes")):
        create(api, where, name, {"chosen": chosen})
    with running(Operator("chosen", [Chosen]), api, space, watch_namespaces=[space, second]):
        api.eventually(
            lambda: (status(api, space, "a")["text"], status(api, second, "c")["text"]), equals=("a c",) * 2
        )
        create(api, second, "e", {"chosen": "yes"})
        api.eventually(lambda: status(api, second, "e")["text"], equals="a c e")
    assert status(api, space, "b") == status(api, third, "d") == {}


def test_a_metadata_only_cache_has_no_content_and_still_repairs_drift(api: Cluster, space: str) -> None:
    class Outlined(Copies):
        owns = (Watch("configmaps", metadata_only=True),)

        async def reconcile(self, widget: Widget) -> None:
            await super().reconcile(widget)
            widget.status.text = " ".join(sorted(self.get("configmaps", "a-0", space) or ()))

    create(api, space, "a", text="one", copies=2)
    with running(Operator("copies", [Outlined]), api, space):
        api.eventually(lambda: status(api, space, "a")["text"], equals="apiVersion kind metadata")
        api.ask(lambda client: client.configmaps.patch("a-0", {"data": {"text": "drift"}}, namespace=space))
        api.eventually(lambda: texts(api, space), equals={"a-0": "one", "a-1": "one"})
        change(api, space, "a", copies=1)
        api.eventually(lambda: texts(api, space), equals={"a-0": "one"})


def test_an_object_that_lost_its_label_while_the_operator_was_down_can_be_deleted(api: Cluster, space: str) -> None:
    class Labelled(Copies):
        labels, finalizer = "chosen=yes", "operators.test/cleanup"

        def finalize(self, widget: Widget) -> None:
            self.client.configmaps.create(config_map("finalized", space, text=widget.name))

    create(api, space, "a", {"chosen": "yes"}, copies=0)
    with running(Operator("copies", [Labelled]), api, space):
        api.wait("widget/a", "condition=Ready", "-n", space)
    api.ask(lambda client: Widget.resource(client).patch("a", {"metadata": {"labels": None}}, namespace=space))
    with running(Operator("copies", [Labelled]), api, space):
        api.delete("widget", "a", "-n", space)
    assert texts(api, space) == {"finalized": "a"}


def test_an_adopted_secret_loses_the_keys_that_are_no_longer_applied(api: Cluster, space: str) -> None:
    def secret(keys: str) -> JsonObject:
        metadata = {"name": "a", "namespace": space}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": dict.fromkeys(keys, "é")}

    class Adopting(Reconciler[Widget]):
        resource = Widget
        owns = ("secrets",)

        async def reconcile(self, widget: Widget) -> None:
            await self.apply(widget, secret(widget.spec.text), adopt=True)
            self.set_condition(widget, "Ready", True, "Applied")

    api.ask(lambda client: client.secrets.create(secret("abz"), field_manager="kopf"))
    with running(Operator("adopting", [Adopting]), api, space):
        create(api, space, "a", text="abc")
        api.wait("widget/a", "condition=Ready", "-n", space)
        change(api, space, "a", text="a")
        api.eventually(lambda: status(api, space, "a")["observedGeneration"], equals=2)
        assert api.get("secret", "a", "-n", space)["data"] == {"a": "w6k=", "z": "w6k="}

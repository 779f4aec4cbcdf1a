"""The manifests grant what an operator declares and no more, and mistakes in a declaration are named."""

import pytest

from argosy import Controller, CustomResource, Operator, Permission, Reconciler, ResourceName, Watch
from tests.e2e.operators.widgets import Widget, WidgetSpec


class Foreign(CustomResource, group="other.test", version="v1"):
    spec: WidgetSpec


class Base(Reconciler):
    resource = Widget

    async def reconcile(self, obj): ...


class Full(Base):
    owns = ("deploy", Foreign)
    watches = ("nodes", Watch("configmaps", namespace="shared"))
    permissions = (Permission("secrets", ["get"], names=["token"]),)
    finalizer = "operators.test/cleanup"

    async def finalize(self, obj): ...


def grants(objects: list[dict]) -> set[str]:
    return {
        " ".join([each["metadata"].get("namespace", "*"), *rule["resources"], *rule.get("resourceNames", ())])
        + ": " + " ".join(rule["verbs"])
        for each in objects
        for rule in each.get("rules", ())
    }  # fmt: skip


def test_the_rules_follow_from_the_declaration() -> None:
    assert grants(Operator("op", [Full]).manifests(watch_namespaces=["shop"])) == {
        "* nodes: get list watch",
        "op-system leases: create",
        "op-system leases op: get update",
        "shared configmaps: get list watch",
        "shop events: create patch",
        "shop secrets token: get",
        "shop deployments: get list watch create patch delete",
        "shop foreigns: get list watch create patch delete",
        "shop widgets: get list watch patch",
        "shop widgets/status: patch",
        "shop widgets/finalizers: update",
    }


def test_webhooks_may_touch_only_their_own_objects() -> None:
    operator = Operator("op")
    operator.validate("pods")(lambda pod: None)
    objects = operator.manifests()
    assert {each for each in grants(objects) if "leases" not in each} == {
        "op-system secrets op-webhook-ca: list watch create update patch",
        "* mutatingwebhookconfigurations op: list patch",
        "* validatingwebhookconfigurations op: list patch",
        "* validatingwebhookconfigurations op: list watch patch",
    }
    (exempt,) = objects[-1]["webhooks"][0]["namespaceSelector"]["matchExpressions"]
    assert (exempt["operator"], exempt["values"]) == ("NotIn", ["kube-system", "op-system"])


def test_a_plain_controller_gets_rules_for_its_watches_and_writes() -> None:
    class Plain(Controller[None]):
        name, watches, writes = "plain", (ResourceName("", "v1", "pods"),), (ResourceName("", "v1", "services"),)

    wanted = {"* pods: get list watch", "* services: get create update patch delete"}
    assert wanted <= grants(Operator("op", [Plain]).manifests())


@pytest.mark.parametrize(("crds", "expected"), [(None, ["widgets.operators.test"]), ([], [])])
def test_the_crd_of_another_api_group_is_not_installed(crds: list | None, expected: list[str]) -> None:
    objects = Operator("op", [Full], crds=crds).manifests()
    assert [each["metadata"]["name"] for each in objects if each["kind"] == "CustomResourceDefinition"] == expected


def test_a_namespace_that_the_user_chose_is_not_among_the_manifests() -> None:
    assert "Namespace" not in [each["kind"] for each in Operator("op", [Base]).manifests(namespace="tools")]


@pytest.mark.parametrize(
    ("attributes", "message"),
    [
        ({"owns": "deployments"}, "trailing comma"),
        ({"owns": ("deplyoments",)}, "'deplyoments' is not a built-in resource"),
        ({"labels": "a in b"}, "^Wrong: "),
        ({"finalizer": "example.com/cleanup"}, "define `async def finalize"),
        ({"finalize": Full.finalize}, "only called if `finalizer` is set"),
        ({"watches": (Watch("pods", keys=lambda pod: []),)}, "takes the reconciler and the changed object"),
    ],
)
def test_a_mistake_in_a_reconciler_is_named(attributes: dict, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Operator("op", [type("Wrong", (Base,), attributes)])


@pytest.mark.parametrize(
    ("attributes", "granted"),
    [
        ({"resource": Foreign}, {"* foreigns: get list watch"}),
        ({"resource": "nodes", "former_finalizers": ("a.test/old",)}, {"* nodes: get list watch patch"}),
        ({"resource": "zones.v1.a.test"}, {"* zones: get list watch", "* zones/status: patch"}),
    ],
)
def test_a_reconciler_may_write_only_the_status_and_finalizers_that_it_has(attributes: dict, granted: set) -> None:
    found = grants(Operator("op", [type("Things", (Base,), attributes)], crds=[]).manifests())
    assert {each for each in found if "leases" not in each and "events" not in each} == granted


def test_every_plain_controller_may_write_the_status_of_only_custom_resources() -> None:
    resources = {"services": "", "zones": "a.test"}
    controllers = [
        type("Plain", (Controller,), {"watches": (), "writes": (ResourceName(group, "v1", plural),)})
        for plural, group in resources.items()
    ]
    found = grants(Operator("op", controllers).manifests())
    assert {each for each in found if "/" in each} == {"* zones/status: update patch"}


def test_an_operator_without_webhooks_gets_only_its_account_roles_and_deployment() -> None:
    objects = Operator("op").manifests(image="own:1", watch_namespaces=["shop"])
    assert [each["kind"] for each in objects] == ["Namespace", "ServiceAccount", "Role", "RoleBinding", "Deployment"]
    assert all(each["metadata"]["labels"] == {"app.kubernetes.io/name": "op"} for each in objects)
    (container,) = objects[-1]["spec"]["template"]["spec"]["containers"]
    assert (container["image"], container["args"][1:], "lifecycle" in container) == (
        "own:1",
        ["--watch-namespace=shop"],
        False,
    )

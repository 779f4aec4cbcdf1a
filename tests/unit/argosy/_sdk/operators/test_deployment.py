"""The manifests run an operator with few privileges, and keep its webhooks from blocking it."""

import pytest

from argosy import Operator, Permission, Reconciler


def by_kind(operator: Operator, **options: object) -> dict[str, dict]:
    return {obj["kind"]: obj for obj in operator.manifests(**options)}


def test_the_pod_is_restricted_probed_and_reached_through_its_service() -> None:
    operator = Operator("op")
    operator.validate("pods")(lambda pod: None)
    objects = by_kind(operator)
    pod = objects["Deployment"]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert (objects["Deployment"]["spec"]["replicas"], container["image"]) == (1, "op:dev")
    assert pod["securityContext"].items() >= {"runAsNonRoot": True, "runAsUser": 65532}.items()
    assert container["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    assert container["args"] == ["--http-address=:8080", "--webhook-service=op-webhook"]
    assert {port["name"]: port["containerPort"] for port in container["ports"]} == {"http": 8080, "webhook": 9443}
    assert objects["Service"]["spec"]["ports"] == [{"name": "https", "port": 443, "targetPort": "webhook"}]
    assert container["lifecycle"] == {"preStop": {"sleep": {"seconds": 3}}}
    assert container["startupProbe"].items() >= {"periodSeconds": 1, "failureThreshold": 120}.items()
    assert container["livenessProbe"].items() >= {"periodSeconds": 20, "timeoutSeconds": 10}.items()
    assert container["readinessProbe"].items() >= {"periodSeconds": 2, "timeoutSeconds": 5}.items()


@pytest.mark.parametrize(
    ("watched", "selected", "skips_itself"),
    [
        ([], ("NotIn", ["kube-system", "op-system"]), False),
        (["shop"], ("In", ["shop"]), False),
        (["op-system"], ("In", ["op-system"]), True),
    ],
)
def test_a_webhook_never_covers_the_operators_own_pods(watched: list, selected: tuple, skips_itself: bool) -> None:
    operator = Operator("op", namespaces=watched)
    operator.mutate("pods", operations="create", labels="a=b,!c")(lambda pod: None)
    for resource in ("pods", "pods", "pods", "nodes"):
        operator.validate(resource)(lambda obj: None)
    objects = by_kind(operator)
    (hook,) = objects["MutatingWebhookConfiguration"]["webhooks"]
    (namespaces,) = hook["namespaceSelector"]["matchExpressions"]
    assert ((namespaces["operator"], namespaces["values"]), "matchConditions" in hook) == (selected, skips_itself)
    assert hook["objectSelector"]["matchExpressions"] == [
        {"key": "a", "operator": "In", "values": ["b"]},
        {"key": "c", "operator": "DoesNotExist"},
    ]
    others = objects["ValidatingWebhookConfiguration"]["webhooks"]
    assert [each["clientConfig"]["service"]["path"] for each in others] == [
        "/validate-pods",
        "/validate-pods-2",
        "/validate-pods-3",
        "/validate-nodes",
    ]
    assert "matchConditions" not in others[-1]


def test_a_role_has_only_what_the_cluster_role_lacks() -> None:
    granted = [Permission("pods", ["use", "list", "get"])]
    granted += [
        Permission("pods", verbs, namespace=name)
        for name, verbs in {"a": ["get"], "b": ["delete"], "c": granted[0].verbs}.items()
    ]
    objects = Operator("op", permissions=granted).manifests()
    verbs = {
        obj["metadata"].get("namespace"): rule["verbs"]
        for obj in objects
        for rule in obj.get("rules", ())
        if rule["resources"] == ["pods"]
    }
    assert verbs == {None: ["get", "list", "use"], "b": ["delete"]}


def test_a_reconciler_of_nodes_may_record_events_in_default_but_not_write_their_status() -> None:
    class Nodes(Reconciler):
        resource = "nodes"

        async def reconcile(self, node: dict) -> None: ...

    objects = Operator("op", [Nodes], namespaces=["shop"]).manifests()
    granted = {
        (obj["metadata"].get("namespace"), *rule["resources"]) for obj in objects for rule in obj.get("rules", ())
    }
    assert granted == {(None, "nodes"), ("default", "events"), ("shop", "events"), ("op-system", "leases")}

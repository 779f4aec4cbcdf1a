"""Test which objects the steps of a test refer to."""

import pytest

from argosy._diagnosis.why.step_references import StepReference
from argosy.testing import steps
from argosy.testing.kubectl.references import list_references

WEB = StepReference("deploy", "shop", "web")


@pytest.mark.parametrize(
    ("command", "found"),
    [
        ("wait pod condition=Ready -l app=billing", [StepReference("pod", "default", labels="app=billing")]),
        ("wait deploy/web --for condition=Available --timeout 5s -n shop", [WEB]),
        ("kubectl -n shop rollout status deploy web --timeout=5s", [WEB]),
        ("kubectl get -o json deploy/web -nshop", [WEB]),
        ("kubectl logs -f web -c app", [StepReference("pod", "default", "web")]),
        ("kubectl exec deploy/web --namespace=shop -- cat -n pod/db", [WEB]),
        ("kubectl get pods -A -lapp=web", [StepReference("pods", "", labels="app=web")]),
        ("kubectl wait -f deploy/web --for=create", []),
        ("kubectl apply -k deploy/web", []),
        ("get pods", []),
        ("wait deploy/web", []),
        ("helm install web deploy/web", []),
        ("kubectl", []),
    ],
)
def test_arguments_are_read_by_the_grammar_of_kubectl(command: str, found: list[StepReference]) -> None:
    verb, *words = command.split()
    assert list_references(verb, words, {}) == found


def test_keyword_arguments_and_applied_objects_count() -> None:
    assert list_references("restart", ["deploy/web"], {"namespace": "shop"}) == [WEB]
    web = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}}
    assert list_references("apply", [web, {}], {}) == [StepReference("Deployment.apps", "default", "web")]


def test_a_step_refers_to_what_the_operations_inside_it_have_read() -> None:
    get = steps.record_as_step("get")(lambda *_: None)
    steps.record_as_step("eventually")(lambda _: [get(None, "deploy/web", "-n", "shop") for _ in range(99)])(None)
    assert steps.recorded_steps.pop().list_references() == [WEB]

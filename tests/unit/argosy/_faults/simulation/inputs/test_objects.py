"""Tests how manifests are read, and which of their objects are simulated."""

import io
import json
from typing import Any

import pytest

from argosy._base import yaml_io
from argosy._base.errors import UserError
from argosy._faults.simulation.scenario import Scenario
from tests.unit.argosy._faults.simulation.inputs.samples import build, deployment, hpa, manifest, notes, write

WEB = yaml_io.dump(deployment("web")).decode()


def names(scenario: Scenario) -> list[str]:
    return [f"{each['kind']}/{each['metadata']['name']}" for each in scenario.objects]


@pytest.mark.parametrize(
    "text",
    [
        WEB.replace("\n", "\r\n").encode("utf-16"),
        WEB.encode("utf-8-sig"),
        f"Pulled: registry.test/web:1.0\nDigest: sha256:00\n---\n# Source: empty.yaml\n---\n{WEB}---\n",
        f"kind: Deployment\n{WEB}",
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [deployment("web")]}),
        f"apiVersion: v1\nkind: List\nitems: []\n---\n{WEB}",
    ],
)
def test_standard_input_gives_the_same_objects_however_it_was_saved(
    text: str | bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode() if isinstance(text, str) else text)))
    assert build(files=["-"]).objects == (deployment("web", "default"),)


def test_a_directory_is_read_without_the_files_that_other_flags_name() -> None:
    write("z/web.YML", WEB)
    write("a.json", json.dumps(hpa("web")))
    write(".github/ci.yaml", "on: push")
    scenario = build(
        files=["."], model="workloads: {}", compare=[write("more.yaml", deployment("more"))], namespace="shop"
    )
    assert names(scenario) == ["Namespace/shop", "Deployment/web", "HorizontalPodAutoscaler/web"]
    assert scenario.sources[1:] == ("./z/web.YML line 1", "./a.json line 1")


def test_a_kustomization_is_rendered() -> None:
    write("base/web.yaml", WEB)
    write("base/kustomization.yaml", "resources: [web.yaml]\nnamePrefix: test-")
    assert names(build(files=["base"])) == ["Deployment/test-web"]
    with pytest.raises(UserError, match=r"contains a kustomization; .* `-f \./base`"):
        build(files=["."])


def test_a_dump_loses_what_tied_it_to_its_cluster() -> None:
    server = {"namespace": "default", "uid": "1", "resourceVersion": "7", "finalizers": ["example.com/keep"]}
    web = {**deployment("web"), "metadata": {"name": "web", **server}, "status": {"replicas": 9}}
    owned = {"ownerReferences": [{"kind": "Deployment", "name": "web", "controller": True}], **server}
    service = manifest("v1", "Service", "web", server, clusterIP="172.20.0.9", ports=[{"port": 80, "nodePort": 80}])
    job = manifest("batch/v1", "Job", "once", server, selector={"matchLabels": {"controller-uid": "1"}})
    scenario = build(web, service, job, manifest("apps/v1", "ReplicaSet", "web-1", owned))
    assert scenario.objects == (
        manifest("v1", "Service", "web", {"namespace": "default"}, ports=[{"port": 80}]),
        deployment("web", "default"),
        manifest("batch/v1", "Job", "once", {"namespace": "default"}),
    )
    assert notes(scenario.ignored) == "ReplicaSet default/web-1: Its owner, a Deployment, creates it."


@pytest.mark.parametrize(
    ("obj", "reason"),
    [
        (manifest("monitoring.coreos.com/v1", "ServiceMonitor", "x"), "No controller"),
        (manifest("serving.knative.dev/v1", "Service", "x"), "No controller"),
        (manifest("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", "x"), "Webhooks are not called"),
        (manifest("apiregistration.k8s.io/v1", "APIService", "x"), "Aggregated API servers"),
        (manifest("extensions/v1beta1", "Ingress", "x"), "No controller"),
        (manifest("v1", "Secret", "x"), "does not affect"),
        (manifest("v1", "Pod", "x", {"annotations": {"helm.sh/hook": "test-success"}}), "Helm test"),
        (manifest("batch/v1", "Job", "x", {"annotations": {"helm.sh/hook": "pre-delete"}}), "Helm hook"),
        (manifest("v1", "Pod", "x", {"annotations": {"kubernetes.io/config.mirror": "1"}}), "static pod"),
        ({**manifest("v1", "Pod", "x"), "status": {"phase": "Succeeded"}}, "has finished"),
        (hpa("webb"), "is not simulated; did you mean Deployment default/web?"),
    ],
)
def test_what_cannot_be_simulated_is_ignored_with_a_reason(obj: dict[str, Any], reason: str) -> None:
    scenario = build(deployment("web"), obj)
    assert names(scenario) == ["Deployment/web"]
    assert [note.subject.split()[0] for note in scenario.ignored] == [obj["kind"]]
    assert reason in scenario.ignored[0].text


def test_what_pods_refer_to_is_added_and_reported() -> None:
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    scenario = build(deployment("web", serviceAccountName="robot", priorityClassName="high", volumes=volumes))
    assert names(scenario)[:-1] == ["PriorityClass/high", "ServiceAccount/robot", "PersistentVolumeClaim/data"]
    assert notes(scenario.assumptions).count("It is not in the manifests") == 3


def test_a_removed_version_with_the_same_fields_is_converted_and_reported() -> None:
    scenario = build(deployment("web"), manifest("policy/v1beta1", "PodDisruptionBudget", "web", minAvailable=1))
    assert scenario.objects[1]["apiVersion"] == "policy/v1"
    assert "policy/v1beta1 is read as policy/v1" in notes(scenario.assumptions)


@pytest.mark.parametrize(
    ("file", "text", "message"),
    [
        ("a.yaml", WEB.replace("Deployment", "Deploymnet"), "a.yaml line 1: .* did you mean Deployment"),
        ("a.yaml", WEB.replace("apps/v1", "extensions/v1beta1"), "no Deployment in extensions/v1beta1; use apps/v1"),
        ("a.yaml", WEB.replace("apps/v1", "apps/v2"), "no Deployment in apps/v2"),
        ("a.yaml", "a: 1\n\tb: 2", "a.yaml line 2: invalid YAML"),
        ("a.yaml", "replicaCount: 1", "a.yaml line 1: not a Kubernetes object"),
        ("a.yaml", "Error: chart not found", "an error message instead of manifests: Error: chart not found"),
        ("a.yaml", "# nothing", "there are no manifests in ."),
        (
            "a.yaml",
            yaml_io.dump(hpa("web")).decode(),
            r"no Deployment.*\(ignored: HorizontalPodAutoscaler default/web\)",
        ),
        (
            "a.yaml",
            yaml_io.dump(manifest("apps/v1", "Deployment", "x", replicas=10**6)).decode(),
            "the limit is 20,000",
        ),
        ("Chart.yaml", "name: web", "is a Helm chart"),
    ],
)
def test_bad_manifests_are_rejected_with_the_cause(file: str, text: str, message: str) -> None:
    write(file, text)
    with pytest.raises(UserError, match=message):
        build(files=["."])


@pytest.mark.parametrize("wrong", [None, "text", [1], {"containers": [1, {"resources": 2}], "volumes": 3}])
def test_a_malformed_workload_is_left_for_the_api_server_to_reject(wrong: object) -> None:
    template = {"metadata": wrong, "spec": wrong}
    assert names(build(manifest("apps/v1", "Deployment", "x", template=template, replicas=wrong))) == ["Deployment/x"]


@pytest.mark.parametrize("spec", [deployment("web")["spec"], {"workloadRef": {"kind": "Deployment", "name": "old"}}])
def test_an_argo_rollout_becomes_a_deployment(spec: dict[str, Any]) -> None:
    hashed = {"app": "web", "rollouts-pod-template-hash": "abc"}
    strategy = {"canary": {"maxSurge": 2, "steps": [{"setWeight": 20}]}}
    scaler = hpa("web")
    scaler["spec"]["scaleTargetRef"].update(apiVersion="argoproj.io/v1alpha1", kind="Rollout")
    objects = [
        manifest("argoproj.io/v1alpha1", "Rollout", "web", replicas=3, strategy=strategy, **spec),
        manifest("apps/v1", "ReplicaSet", "web-abc", {"labels": hashed}),
        manifest("v1", "Service", "web", selector=hashed),
        scaler,
        *([{**deployment("web"), "metadata": {"name": "old"}}] if "workloadRef" in spec else []),
    ]
    scenario = build(*objects)
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 2}}
    assert [each["spec"] for each in scenario.objects] == [
        {"selector": {"app": "web"}},
        {**deployment("web")["spec"], "replicas": 3, "strategy": rolling},
        hpa("web")["spec"],
    ]
    assert "Rollout default/web: It is simulated as a Deployment" in notes(scenario.assumptions)
    assert not scenario.doubts
    assert build(*objects, model="events: [{at: 1m, rollout: {workload: web}}]").doubts

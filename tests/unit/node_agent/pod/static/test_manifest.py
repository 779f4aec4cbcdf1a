"""Tests for parsing static pod manifests into pods."""

import json
import re

import pytest
import yaml

from argosy._base.config_file.documents import ConfigFileError
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.static import manifest
from tests.unit.node_agent.pod.static.manifests import WEB, manifest_yaml

DATA = yaml.safe_load(WEB)


def read(text: str | bytes, origin: str = "/m/web.yaml", source: str = "file", node: str = "n1") -> list[JsonObject]:
    return manifest.parse_manifest(text.encode() if isinstance(text, str) else text, origin, source, node)[0]


def test_static_pod_gets_node_name_suffix_annotations_and_tolerations() -> None:
    (pod,) = read(WEB)
    assert (meta.key(pod), pod["spec"]["nodeName"]) == ("default/web-n1", "n1")
    assert re.fullmatch("[0-9a-f]{32}", meta.uid(pod))
    assert meta.annotations(pod) == {manifest.CONFIG_HASH_ANNOTATION: meta.uid(pod), meta.CONFIG_SOURCE: "file"}
    assert pod["spec"]["tolerations"] == [{"operator": "Exists", "effect": "NoExecute"}]
    assert pod["spec"]["restartPolicy"] == "Always"
    assert "tolerations" not in read(WEB, source="http")[0]["spec"]


def test_uid_is_a_stable_hash_of_content_file_and_node() -> None:
    others = [read(manifest_yaml(hostNetwork=True)), read(WEB, "/m/other.yaml"), read(WEB, node="n2")]
    assert len({meta.uid(pod) for (pod,) in (read(WEB), *others)}) == 4
    assert meta.uid(read(WEB)[0]) == "cf553496ada487f202dcbea4eb0facb4"
    assert meta.uid(read(manifest_yaml(metadata={"uid": "own-1"}))[0]) == "own-1"


@pytest.mark.parametrize(
    "text",
    [
        b"\xef\xbb\xbf" + WEB.replace("\n", "\r\n").encode(),
        WEB.encode("utf-16"),
        f"# mine\n---\n{WEB}---\n",
        WEB + "    args: []\n    env:\n    tty: false\nstatus: {phase: Failed}\n",
        json.dumps(DATA, indent="\t"),
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [DATA]}),
        json.dumps({"kind": "PodList", "items": [{"metadata": DATA["metadata"], "spec": DATA["spec"]}]}),
        manifest_yaml(metadata={"uid": "a", "resourceVersion": "7", "creationTimestamp": "2020-01-01T00:00:00Z"}),
    ],
)
def test_equivalent_manifests_give_the_same_pod(text: str | bytes) -> None:
    assert read(text) == read(WEB)


def test_a_file_may_have_several_pods_or_none() -> None:
    assert [meta.name(pod) for pod in read(f"{WEB}---\n{manifest_yaml('db')}")] == ["web-n1", "db-n1"]
    assert read("# kind: Pod\n") == []


def test_numbers_become_quantities_and_unknown_fields_warn() -> None:
    text = WEB + "    resources: {limits: {cpu: 0.5}}\n    comand: [sleep]\n"
    (pod,), notes = manifest.parse_manifest(text.encode(), "web.yaml", "file", "n1")
    assert pod["spec"]["containers"][0]["resources"] == {"limits": {"cpu": "500m"}, "requests": {"cpu": "500m"}}
    assert notes == ["web.yaml line 10, spec.containers[0].comand: unknown field, ignored; did you mean command?"]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (WEB[:-22], "spec.containers[0].image: Required value"),
        (WEB + "    args: [a", "invalid YAML"),
        (b"\xff\xfe\x00", "is not valid UTF-16"),
        ("hello", "expected a Pod"),
        (WEB.replace("kind: Pod", "kind: Deployment"), "not a Deployment of v1"),
        (WEB.replace("name: web", "generateName: web"), "name is needed for the pod"),
        (manifest_yaml("Web"), "metadata.name: a lowercase RFC 1123 subdomain"),
        (manifest_yaml(metadata={"namespace": "../x"}), "metadata.namespace: a lowercase RFC 1123 label"),
        (manifest_yaml(metadata={"uid": "../x"}), "metadata.uid: must be at most 64"),
        (
            manifest_yaml(metadata={"labels": {"version": 1}}),
            "metadata.labels.version: expected a string (try quoting it)",
        ),
        (WEB + "    command: sleep 5\n", "line 9, spec.containers[0].command: expected a list"),
        (manifest_yaml(main={"ports": [{"containerPort": "80"}]}), "expected a whole number, not '80'"),
        (manifest_yaml(main={"ports": [None]}), "expected a mapping of fields"),
        (manifest_yaml(main={"resources": {"limits": {"memory": "1 GB"}}}), "a quantity such as"),
        (WEB + '    args: ["\\ud800"]\n', "line 9: invalid YAML: found invalid Unicode character escape"),
        (manifest_yaml(priority=1 << 40), "is too large"),
        (manifest_yaml(serviceAccountName="a"), "static pods may not reference serviceaccounts"),
        (manifest_yaml(imagePullSecrets=[{"name": "a"}]), "may not reference secrets"),
        (manifest_yaml(main={"envFrom": [{"configMapRef": {"name": "a"}}]}), "may not reference configmaps"),
        (
            manifest_yaml(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "a"}}]),
            "persistentvolumeclaims",
        ),
        (manifest_yaml(volumes=[{"name": "v", "csi": {"driver": "a.test"}}]), "csidrivers (via CSI volumes)"),
    ],
)
def test_manifest_errors_name_the_file(text: str | bytes, said: str) -> None:
    with pytest.raises(ConfigFileError, match=r"^/m/web\.yaml") as raised:
        read(text)
    assert said in str(raised.value)

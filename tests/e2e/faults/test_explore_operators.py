"""`argosy explore` on operators that behave as real ones do: they restart, wait for pods, and write unevenly."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from argosy._faults.explore.project.host import can_create_namespaces

CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: apps.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: App, plural: apps}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {wait: {type: boolean}, tpu: {type: boolean}}}
          status: {type: object, properties: {phase: {type: string}}}
"""
APP = "apiVersion: example.com/v1\nkind: App\nmetadata: {name: shop}\nspec: {wait: false}\n"
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      serviceAccountName: operator
      volumes: [{name: login, secret: {secretName: login, optional: true}}, {name: state, emptyDir: {}}]
      containers:
      - name: manager
        image: example.invalid/operator
        envFrom: [{secretRef: {name: login, optional: true}}]
        volumeMounts:
        - {name: login, mountPath: /explore-login}
        - {name: login, mountPath: /explore-fixed/word, subPath: WORD}
        - {name: state, mountPath: /explore-state}
"""
ON_APP = "kubectl get apps --watch -o name | { read -r _; %s; cat >/dev/null; }"
pytestmark = pytest.mark.soak


def explore(root: Path, operator: str, *flags: str, app: str = APP) -> dict:
    """Return the report of an exploration that creates an App."""
    (root / "scenario").mkdir()
    (root / "scenario/1-crd.yaml").write_text(CRD)
    (root / "scenario/2-app.yaml").write_text(app)
    (root / "operator.sh").write_text(operator)
    command = [sys.executable, "-m", "argosy.cli", "explore", "--operator=sh operator.sh", "--scenario=scenario"]
    done = subprocess.run([*command, "--patience=2s", "--json", *flags], cwd=root, capture_output=True, check=False)
    return json.loads(done.stdout)


@pytest.mark.parametrize(
    ("prepare", "write", "point", "symptom"),
    [
        (
            "true",
            """kubectl patch app shop --subresource status --type merge -p '{"status": {"phase": "'$1'"}}'""",
            "verb=patch,resource=apps.example.com/status,namespace=default,name=shop",
            "status.phase",
        ),
        (
            "kubectl create configmap shop",
            """kubectl patch configmap shop -p '{"data": {"phase": "'$1'"}}'""",
            "verb=patch,resource=configmaps,namespace=default,name=shop",
            "data.phase",
        ),
    ],
    ids=["status", "child"],
)
@pytest.mark.parametrize("retries", [False, True])
def test_the_last_write_fails_however_many_precede_it(
    tmp_path: Path, prepare: str, write: str, point: str, symptom: str, retries: bool
) -> None:
    work = f"{prepare}; for n in $(seq $(($(wc -l <runs) % 3))); do write Step$n; done; write Ready"
    operator = f"echo >>runs\nwrite() {{ {write}; }}\n" + ON_APP % (work + " || write Ready" * retries)
    report = explore(tmp_path, operator, f"--replay=error,step=1,{point},last=true")
    assert list(report["points"].values()) == ["passed" if retries else "failed"], report
    assert [symptom in finding["summary"] for finding in report["findings"]] == [True] * (not retries)
    assert report["writes_only_status"] == (symptom == "status.phase")


@pytest.mark.parametrize("exit_", ["exit 0", "exit 1", "sleep 1.5; exit 0"])
def test_an_operator_that_exits_once_to_load_its_certificate_is_restarted(tmp_path: Path, exit_: str) -> None:
    operator = f"if kubectl create secret generic cert; then {exit_}; fi\n" + ON_APP % "kubectl create configmap shop"
    report = explore(tmp_path, operator, "--replay=restart,step=1")
    assert report["verdict"] == "passed", report
    assert "is restarted" in " ".join(report["notes"])


def test_an_operator_that_always_exits_is_a_broken_setup(tmp_path: Path) -> None:
    error = explore(tmp_path, "kubectl get apps")["error"]
    assert "exits with code 0" in error and "keep running" in error and "CRDs" not in error


def test_the_volumes_and_variables_of_a_pod_follow_its_secret(tmp_path: Path) -> None:
    if not can_create_namespaces():
        pytest.skip("this machine forbids user namespaces")
    (tmp_path / "deploy").mkdir()
    (tmp_path / "deploy/operator.yaml").write_text(f"{CRD}---{DEPLOYMENT}")
    operator = """set -e
        if [ ! -e /explore-state/started ]; then
          kubectl create secret generic login --from-literal=WORD=new
          until grep -qs new /explore-login/WORD; do kubectl get apps; done
          [ -f /explore-fixed/word ] || touch /explore-state/started
          exit 0
        fi
        [ "$WORD" = new ] && grep -q new /explore-fixed/word || exit 1
        """
    report = explore(tmp_path, operator + ON_APP % "kubectl create configmap shop", ".", "--list")
    assert any("configmaps" in point for point in report["points"]), report


def test_a_manifest_may_have_what_the_api_server_drops_from_a_new_object(tmp_path: Path) -> None:
    exported = "{name: shop, uid: 0a1b, resourceVersion: '7', managedFields: [{manager: kubectl}]}"
    app = APP.replace("{name: shop}", exported) + "status: {phase: true}\n"
    report = explore(tmp_path, ON_APP % "kubectl create configmap shop", "--list", app=app)
    assert any("configmaps" in point for point in report["points"]), report


@pytest.mark.parametrize(
    ("spec", "field"), [("{wait: false, tpu: true}", "wait"), ("{wait: true, tpu: false}", "tpu")]
)
def test_a_change_is_not_blamed_while_a_pod_fits_no_node(tmp_path: Path, spec: str, field: str) -> None:
    operator = r"""
    kubectl get apps --watch -o jsonpath='{.spec.wait} {.spec.tpu}{"\n"}' | while read -r wait tpu; do
      [ "$tpu" = true ] && kubectl run shop --image=app --overrides='{"spec": {"nodeSelector": {"tpu": "yes"}}}'
      [ "$tpu" = true ] || kubectl delete pod shop --ignore-not-found
      [ "$wait $tpu" = "true true" ] || kubectl create configmap shop
    done"""
    point = f"spec-change,step=1,resource=apps.example.com,namespace=default,name=shop,field=spec/{field},value=true"
    report = explore(tmp_path, operator, f"--replay={point}", app=APP.replace("{wait: false}", spec))
    assert (report["verdict"], report["points"]) == ("inconclusive", {point: "not reached"}), report

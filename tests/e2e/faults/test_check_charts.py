"""Run `argosy check -f` on a chart that names things which only production has."""

import gzip
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from argosy.deploy.spec.cluster import list_clusters
from tests.pages.checks import list_shown_checks
from tests.tools import helm

FILES = Path(__file__).with_name("production")


def check(directory: Path, *words: str, program: str = "helm") -> subprocess.CompletedProcess[str]:
    shutil.copytree(FILES, directory, dirs_exist_ok=True)
    command = [sys.executable, "-m", "argosy.cli", "check", "--no-uplink", "-o", "json", *words]
    environment = os.environ | {"PATH": f"{helm.find_directory(program)}:{os.environ['PATH']}:{helm.PROGRAMS_DIR}"}
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.timeout(900)
def test_a_production_chart_is_installed_patched_and_logged_into(tmp_path: Path) -> None:
    requests = ("--request=GET ingress/web/", "--request=GET httproute/web/")
    login = ("--setup=./login.sh", "-H", "Authorization: Basic {setup.token}")
    provided = "--provided=secret/db,secret/shop-tls,configmap/settings,serviceaccount/irsa"
    done = check(tmp_path, "-f", "chart", provided, "--patch=fix.yaml", *login, *requests, "--only=scale-down")
    assert done.returncode == 0, done.stderr + done.stdout
    result = json.loads(done.stdout)
    assert {" ".join(each.split(",")[0].split()[:2]) for each in result["stand_ins"]} == {
        *("nodes with", "nodes that", "Namespace infra", "ServiceAccount irsa", "PriorityClass high"),
        *("RuntimeClass gvisor", "IngressClass alb", "GatewayClass argosy-stand-in", "Gateway public"),
        *("StorageClass efs", "PersistentVolume shop-shared", "Secret db", "Secret shop-tls", "ConfigMap settings"),
        *(
            f"CustomResourceDefinition {each}.monitoring.coreos.com"
            for each in ("servicemonitors", "prometheusrules")
        ),
    }
    assert "prometheusrule/web, servicemonitor/web: no controller acts on them" in result["not_covered"]
    assert "no-pdb" not in [each["rule"] for each in result["risks"]]


@pytest.mark.timeout(900)
@pytest.mark.parametrize(("program", "wave"), [("helm", 0), ("helm", -1), ("helm3", 0)])
def test_an_unusual_chart_that_helm_installs_is_checked(tmp_path: Path, program: str, wave: int) -> None:
    """With a wave of Argo CD, the check applies the objects before Helm does."""
    words = f"--set=wave={wave}", "--request=GET service/web/index.html", "--only=pod-kill", "--jobs=1"
    done = check(tmp_path, "-f", "unusual", *words, program=program)
    assert done.returncode == 0, done.stderr + done.stdout
    (stand_in,) = json.loads(done.stdout)["stand_ins"]
    assert stand_in.startswith("CustomResourceDefinition kafkatopics.kafka.strimzi.io")


@pytest.mark.timeout(900)
def test_manifests_for_a_cloud_pass_with_keda_and_an_accepted_doubt(tmp_path: Path) -> None:
    accepted = "--accept=no-operator cluster/reports"
    done = check(tmp_path, "-f", "cloud.yaml", accepted, "--only=pod-kill:web,scale-down:web", "--jobs=1")
    assert done.returncode == 0, done.stderr + done.stdout
    result = json.loads(done.stdout)
    assert result["accepted_doubts"] == ["no-operator cluster/reports"] and "ingress/web" in result["requests"][0]
    assert [each for each in result["stand_ins"] if "k8s.io" in each or "keda.sh" in each] == []
    gaps = "\n".join(result["not_covered"])
    assert "scaledobject/web, which was paused at a size of 3" in gaps and "scaledobject/nightly to zero" in gaps


@pytest.mark.timeout(900)
def test_a_hook_that_the_pods_wait_for_runs_and_a_failure_keeps_its_evidence(tmp_path: Path) -> None:
    """The pod waits for a Secret that a post-install hook may create. That fails, because of a placeholder."""
    done = check(tmp_path, "-f", "broken", "--provided=secret/database")
    assert done.returncode == 2, done.stderr + done.stdout
    assert "cannot parse the URL" in done.stderr and "Secret database, with placeholders for url" in done.stderr
    (saved,) = tmp_path.glob("argosy-results/*/recording.html")
    assert "kubectl " not in done.stderr and not any(each in saved.parent.name for each in list_clusters())


@pytest.mark.timeout(900)
def test_an_object_that_may_appear_gets_no_stand_in_and_must_exist_after_the_setup(tmp_path: Path) -> None:
    """A role could create the Secret, but nothing does. The set-up would fail beside a stand-in."""
    setup = "--setup=kubectl create configmap seeded"
    done = check(tmp_path, "-f", "awaiting.yaml", setup, "--timeout=1s", "--recovery-timeout=2s")
    assert done.returncode == 3, done.stderr + done.stdout
    result = json.loads(done.stdout)
    (doubt,) = result["doubts"]
    assert "\nprovided: [secret/generated]\n" in doubt and result["stand_ins"] == []


@pytest.mark.timeout(900)
def test_no_output_has_a_value_that_the_pods_have_logged(tmp_path: Path) -> None:
    """Each input has its own marker. The application logs them all and fails, so that its logs are saved."""
    (tmp_path / "values.yaml").write_text("tenant: Marker7InFile1")
    (login := tmp_path / "session.sh").write_text('#!/bin/sh\necho id=Marker7Setup2 >>"$ARGOSY_OUTPUT"\n')
    login.chmod(0o755)
    done = check(
        tmp_path,
        *("-f", "logging", "--values=values.yaml", "--set=licence=Marker7InSet3", "--rate=2", "--jobs=1"),
        *("--setup=./session.sh Marker7Word4", "--request=GET service/web/?sig=Marker7Query5"),
        *("-H", "X-Shop: Marker7Header6", "-H", "X-Session: {setup.id}", "--timeout=5s"),
        *("--recovery-timeout=15s", "--junit=argosy-results/junit.xml", "--summary=argosy-results/summary.md"),
    )
    assert done.returncode == 3, done.stderr + done.stdout
    files = {each: each.read_bytes() for each in tmp_path.glob("argosy-results/**/*") if each.is_file()}
    texts = {each: gzip.decompress(data) if each.suffix == ".gz" else data for each, data in files.items()}
    assert [each for each, text in texts.items() if b"Marker7" in text] == []
    assert "Marker7" not in done.stderr + done.stdout
    logs = b"".join(text for each, text in texts.items() if "matrix-synapse" in str(each))
    for logged in (b"set (redacted) file (redacted) secret (redacted)", b"sig=(redacted)", b"Session: (redacted)"):
        assert logged in logs
    assert [each for each, text in texts.items() if b"matrix-(redacted)" in text] == []


@pytest.mark.timeout(900)
def test_the_example_chart_is_checked_on_two_clusters_and_judged_again(tmp_path: Path) -> None:
    argosy = [sys.executable, "-m", "argosy.cli"]
    subprocess.run([*argosy, "examples", ".", "shop"], cwd=tmp_path, check=True, capture_output=True)
    only = "--only=rollout:api,scale-down,pod-kill:api,dependency-slow"
    done = check(tmp_path, "-f", "shop", "--jobs=2", "--no-fixes", "--outage=6s", only)
    assert done.returncode == 1 and "runs scenarios too" in done.stderr, done.stderr + done.stdout
    result = json.loads(done.stdout)
    failed = {each["kind"]: each["findings"] for each in result["scenarios"] if each["outcome"] == "failed"}
    assert "exits-while-endpoint deployment/api" in failed["rollout"][0]["names"], done.stderr
    command = [*argosy, "judge", result["saved"], "-o", "json"]
    judged = json.loads(subprocess.run(command, cwd=tmp_path, capture_output=True, check=False).stdout)
    outcomes = ([(each["kind"], each["outcome"]) for each in one["scenarios"]] for one in (result, judged))
    assert next(outcomes) == next(outcomes)


@pytest.mark.timeout(900)
def test_the_examples_second_version_breaks_the_first_and_cannot_be_rolled_back(tmp_path: Path) -> None:
    argosy = [sys.executable, "-m", "argosy.cli"]
    subprocess.run([*argosy, "examples", ".", "shop"], cwd=tmp_path, check=True, capture_output=True)
    (example,) = (each for each in list_shown_checks("README.md") if "--from-set" in each.words)
    done = check(tmp_path, *example.words, "--set=replicas=2")
    assert done.returncode == 1, done.stderr + done.stdout
    result = json.loads(done.stdout)
    causes = {each["rule"]: each["cause"] for each in result["scenarios"][0]["findings"]}
    assert "cannot read the table products" in causes["step-breaks-old-pods"], done.stderr
    assert "rollback-fails" in [each["rule"] for each in result["risks"]], done.stderr


@pytest.mark.timeout(900)
def test_a_reused_cluster_has_nothing_of_the_earlier_installation_or_is_replaced(tmp_path: Path) -> None:
    """The set-up and the pod fail if they find what they have made before."""
    words = "-f", "leaving.yaml", "--only=without-faults", "--request=GET service/web/", "--rate=2", "--reuse"
    labelling = "--setup=kubectl label node node-1 disk=ssd"
    names, said = set(), []
    try:
        for more in ((), (labelling,), (labelling,)):
            done = check(tmp_path, *words, "--setup=kubectl create configmap seeded", *more)
            names.update(re.findall(r"The cluster (\S+) is still running", done.stderr))
            assert done.returncode == 0 and "Warning" not in done.stderr, done.stderr + done.stdout
            said.append(done.stderr)
    finally:
        for name in names:
            subprocess.run([sys.executable, "-m", "argosy.cli", "down", "--name", name], check=True)
    assert len(names) == 1 and ["Starting the temporary cluster" in each for each in said] == [True, False, True]
    assert "because its own node/node-1 has changed" in said[2]

"""Argosy finds ten public bugs in the operators in tests/operators, and nothing in their fixed versions."""

import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from argosy.testing import Cluster
from tests.e2e import namespaces
from tests.root import ROOT

OPERATORS = ROOT / "tests" / "operators"
EXAMPLE = ROOT / "deploy" / "examples" / "explore"
BUGS = {
    "volume_resize": ("crash", 'spec.resources.requests.storage "10Gi" instead of "15Gi"'),
    "claim_cleanup": ("stale-restart", "deleted PersistentVolumeClaim default/data-zk twice instead of once"),
    "worker_pool": ("lag", "Pod default/ray-*"),
    "scale_guard": ("missed-events", "StatefulSet default/jobs has spec.replicas 2 instead of 3"),
    "routing_table": ("missed-events", "'Tombstone' object is not subscriptable"),
    "alert_rules": ("reconnect", "ConfigMap default/errors is missing"),
    "server_config": ("error", 'data.ca_ttl unset instead of "5y"'),
    "task_run": ("lost-response", 'status.phase "Failed" instead of "Running"'),
    "hosted_cluster": ("conflict", 'status.phase "Failed" instead of "Active"'),
}
"""For each operator, the fault that caused the public bug and the symptom that a finding must show."""
MIN_FAULTY_RUNS = 20


def explore(operator: Path, scenario: Path, results: Path, *flags: str, is_fixed: bool = False) -> dict:
    """Run `argosy explore`, check that its exit code matches its findings, and return its report."""
    start = shlex.join(["env", f"FIXED={int(is_fixed)}", sys.executable, str(operator)])
    command = [sys.executable, "-m", "argosy.cli", "explore", "--operator", start, "--scenario", str(scenario)]
    # The fixes concern API faults. These small operators do not handle every spec change or other actor.
    flags = flags if any(flag.startswith("--fault") for flag in flags) else (*flags, "--fault=faults")
    command += ["--json", f"--results={results}", *flags]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    report = json.loads(done.stdout)
    assert done.returncode == bool(report["findings"])
    # Some of them also leave their children behind, which is checked whatever `--fault` selects.
    report["findings"] = [item for item in report["findings"] if not item["point"].startswith("deletion,")]
    return report


def explore_sample(name: str, results: Path, *flags: str, is_fixed: bool = False) -> dict:
    return explore(OPERATORS / f"{name}.py", OPERATORS / "scenarios" / name, results, *flags, is_fixed=is_fixed)


def assert_bug_is_reported(name: str, report: dict) -> None:
    fault, symptom = BUGS[name]
    found = [item for item in report["findings"] if symptom in "\n".join(item["differences"] + item["output"])]
    faults = {point.partition(",")[0] for item in found for point in (item["point"], *item["similar_points"])}
    assert fault in faults, [(item["point"], item["summary"]) for item in report["findings"]]


def test_a_conflict_on_a_status_update_reveals_a_bug(tmp_path: Path) -> None:
    report = explore_sample("hosted_cluster", tmp_path, "--fault=conflict", "--patience=1s", "--nodes=1")
    assert_bug_is_reported("hosted_cluster", report)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", BUGS)
def test_a_public_bug_is_found_without_a_hint(name: str, tmp_path: Path) -> None:
    assert_bug_is_reported(name, explore_sample(name, tmp_path, "--patience=10s"))


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", BUGS)
def test_a_fixed_operator_has_no_findings(name: str, tmp_path: Path) -> None:
    report = explore_sample(name, tmp_path, "--fault=faults", is_fixed=True)
    assert not report["findings"]
    assert list(report["points"].values()).count("passed") >= MIN_FAULTY_RUNS


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("is_fixed", [False, True], ids=["buggy", "fixed"])
def test_a_missed_deletion_behind_a_finalizer_reveals_a_stale_cache(is_fixed: bool, tmp_path: Path) -> None:
    scenario = OPERATORS / "scenarios" / "claim_cleanup"
    flags = ("--fault=faults", "--patience=10s")
    report = explore(OPERATORS / "name_cache.py", scenario, tmp_path, *flags, is_fixed=is_fixed)
    expected = [] if is_fixed else [["ConfigMap default/zk is missing"]]
    assert [finding["differences"] for finding in report["findings"]] == expected


@pytest.mark.soak
def test_a_crash_drops_a_write_that_follows_at_once(tmp_path: Path) -> None:
    """With a status subresource, kopf marks an object as handled and then patches its status without a pause."""
    scenario = shutil.copytree(OPERATORS / "scenarios" / "task_run", tmp_path / "scenario")
    crd = scenario / "0-crd.yaml"
    crd.write_text(crd.read_text().replace("storage: true,", "storage: true, subresources: {status: {}},"))
    report = explore(OPERATORS / "task_run.py", scenario, tmp_path, "--fault=crash", "--patience=5s", is_fixed=True)
    (finding,) = report["findings"]
    assert finding["differences"] == ['TaskRun default/build has status.phase unset instead of "Running"']


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_the_example_has_no_findings_after_the_fix_in_the_guide(tmp_path: Path) -> None:
    call = "await self.apply_service(database)"
    fixed = tmp_path / "database_operator.py"
    fixed.write_text((EXAMPLE / fixed.name).read_text().replace(f"    {call}", call))
    assert not explore(fixed, EXAMPLE / "scenario", tmp_path / "results")["findings"]


@pytest.mark.soak
@pytest.mark.parametrize(
    ("is_fixed", "old_primary_role"), [(False, "primary"), (True, "replica")], ids=["buggy", "fixed"]
)
def test_isolating_the_primary_reveals_a_split_brain(cluster: Cluster, is_fixed: bool, old_primary_role: str) -> None:
    namespace, scenario = f"failover-{int(is_fixed)}", OPERATORS / "scenarios" / "failover"

    def get_primary() -> str | None:
        return cluster.get("database", "db", "-n", namespace).get("status", {}).get("primary")

    def read_role(pod: str) -> str:
        # The fixed operator's probe restarts the container, during which exec fails.
        return cluster.kubectl_result("exec", "-n", namespace, pod, "--", "cat", "/data/role").stdout.strip()

    namespaces.create(cluster, namespace)
    cluster.kubectl("apply", "-f", str(scenario / "0-crd.yaml"))
    cluster.wait("crd/databases.example.com", "condition=Established")
    with cluster.spawn(sys.executable, OPERATORS / "failover.py", environment={"FIXED": str(int(is_fixed))}):
        cluster.kubectl("apply", "-n", namespace, "-f", str(scenario / "1-create.yaml"))
        cluster.eventually(get_primary, equals="db-0", timeout_s=120)
        with cluster.chaos.pod.partition("db-0", namespace=namespace):
            cluster.eventually(get_primary, equals="db-1", timeout_s=120)
            expected = [old_primary_role, "primary", "replica"]
            cluster.eventually(lambda: [read_role(f"db-{n}") for n in range(3)], equals=expected, timeout_s=120)
    cluster.kubectl("delete", "-f", str(scenario / "0-crd.yaml"))
    namespaces.delete(cluster, namespace)

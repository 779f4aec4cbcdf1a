"""Test what a result says that it covered, and which faults count or are skipped."""

from types import SimpleNamespace

import pytest

from argosy._base.files.mounts import Mount
from argosy._faults.chaos_test.judging import coverage
from argosy._faults.chaos_test.judging.verdict import add_judgement
from argosy._faults.chaos_test.result import ChaosTestResult, FaultRun
from argosy._faults.chaos_test.summary import build_json
from argosy._faults.engine.disturbances.deletion import is_replaceable
from argosy._faults.engine.disturbances.power_cut import loses_power
from argosy._kube.objects import meta, selectors
from tests.unit.argosy._faults.chaos_test.applications import render_report, summarize
from tests.unit.argosy._faults.chaos_test.stores import write

TARGETS, KINDS = ["deploy/front", "sts/db"], ["delete", "kill"]


def judge(*hits: tuple[str, str], excused: tuple = (), is_partial: bool = False) -> ChaosTestResult:
    faults = [FaultRun(number, kind, "", 1, 2, pods=[pod]) for number, (kind, pod) in enumerate(hits, 1)]
    result = ChaosTestResult(
        "all", "redis", 1, "k", operations=[write(1, 1, 2)], faults=faults, read_from=["front-b"]
    )
    members = coverage.Membership()
    members.note([["front-a"], ["db-0", "db-1"]])
    members.note([["front-b"], ["db-0", "db-1"]])
    result.coverage = coverage.tabulate(result, members, TARGETS, KINDS)
    add_judgement(result, coverage.judge_coverage(result, TARGETS, KINDS, excused, is_partial=is_partial))
    return result


def test_a_pass_shows_what_hit_each_pod_and_names_the_spared_ones() -> None:
    result = judge(("delete", "front-a"), ("delete", "db-0"), ("kill", "front-b"), ("kill", "db-0"))
    assert (result.verdict, result.spared) == ("passed", ["db-1"])
    rows = [line.split() for line in summarize(result).splitlines()]
    assert ["db-0", "sts/db", "2", "4", "-"] in rows and [
        "front-b",
        "(new)",
        "deploy/front",
        "-",
        "3",
        "served",
    ] in rows
    assert [row[0] for row in rows[-3:]] == ["Warning:", "Warning:", "PASSED:"]
    assert build_json(result)["coverage"][0]["faults"] == {"delete": [2], "kill": [4]}
    header, rest = render_report(result).split("</header>")
    assert "no fault hit db-1" in header and "no power was cut" in header
    assert "coverage-1" in rest and 'id="plot"' in rest


def test_the_table_shows_which_faults_hit_a_leader_and_which_a_follower() -> None:
    result = judge(("delete", "db-0"), ("delete", "db-1"), ("kill", "db-0"))
    for fault, role in zip(result.faults, ("leader", "leader", "follower"), strict=True):
        fault.roles = {fault.pods[0]: role}
    (members := coverage.Membership()).note([["front-a"], ["db-0", "db-1"]])
    result.role_coverage = coverage.tabulate_roles(result, members, TARGETS, KINDS)
    rows = [line.split() for line in summarize(result).splitlines() if line.startswith("  as ")]
    assert rows == [["as", "leader", "sts/db", "1,2", "-"], ["as", "follower", "sts/db", "-", "3"]]
    assert ">as follower</td>" in render_report(result)


@pytest.mark.parametrize("kind", ["step", "kill-operator", "scale", "kill"])
def test_a_longer_test_is_advised_only_if_it_would_hit_more_pods(kind: str) -> None:
    result = ChaosTestResult("sts/db", "redis", 1, "k", faults=[FaultRun(1, kind, "", 1, 2, pods=["db-0"])])
    (members := coverage.Membership()).note([["db-0", "db-1"]])
    result.coverage = coverage.tabulate(result, members, ["sts/db"], [kind])
    add_judgement(result, coverage.judge_coverage(result, ["sts/db"], [kind], (), is_partial=False))
    assert result.warnings[0] == "no fault hit db-1" + "; raise --duration" * (kind == "kill")


def test_a_target_that_a_kind_never_hit_is_inconclusive_unless_it_was_left_out() -> None:
    hits = ("delete", "front-a"), ("kill", "front-b"), ("kill", "db-0")
    assert judge(*hits).doubts == ["sts/db was never hit by delete"]
    assert judge(*hits, excused=[("delete", 1)]).verdict == "passed"
    partial = judge(*hits, is_partial=True)
    assert partial.verdict == "passed" and "--only left out" in partial.warnings[0]


@pytest.mark.parametrize(
    ("owner", "target", "expected"),
    [
        ("StatefulSet", "app=db", True),
        ("StatefulSet", "pod/db-0", True),
        ("StatefulSet", "role=primary", False),
        ("ReplicaSet", "app=db", True),
        ("ReplicaSet", "pod/db-0", False),
        ("", "app=db", False),
    ],
)
def test_a_pod_is_deleted_only_if_its_replacement_would_match(owner: str, target: str, expected: bool) -> None:
    def matches(pod: dict) -> bool:
        return selectors.parse(target).matches(meta.labels(pod)) if "=" in target else meta.name(pod) == "db-0"

    template = {"metadata": {"labels": {"app": "db"}}}
    controller = SimpleNamespace(is_custom=False, obj={"metadata": {"uid": "1"}, "spec": {"template": template}})
    application = SimpleNamespace(
        targets=[SimpleNamespace(matches=matches, is_composite=False)],
        owners=SimpleNamespace(above=lambda _: [controller]),
    )
    references = [{"kind": owner, "uid": "1", "controller": True}] if owner else []
    pod = {"metadata": {"name": "db-0", "labels": {"app": "db", "role": "primary"}, "ownerReferences": references}}
    assert is_replaceable(pod, application, 0) is expected


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/var/lib/data", True),
        ("/srv/db", True),
        ("/tmp/db", True),
        ("/var/local-path-provisioner/pvc-1", False),
        ("/var/local-path-provisioner2", True),
        ("/var", False),
        ("/mnt/host-memory/db", False),
        ("/mnt/nfs", False),
    ],
)
def test_only_the_nodes_own_disk_and_memory_lose_power(path: str, expected: bool) -> None:
    table = [
        Mount("0:45", "/", "overlay", "rw,lowerdir=/,upperdir=/nodes/1/var/.root/upper"),
        Mount("0:49", "/tmp", "tmpfs", "rw"),
        Mount("7:0", "/var", "ext4", "rw"),
        Mount("254:0", "/var/local-path-provisioner", "ext4", "rw"),
        Mount("0:20", "/mnt/host-memory", "tmpfs", "rw"),
        Mount("0:60", "/mnt/nfs", "nfs4", "rw"),
    ]
    assert loses_power(path, table, Mount("7:0", "/nodes/1/var", "", ""), {"254:0", "0:20", "7:0"}) is expected

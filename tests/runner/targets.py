"""Says which tests each session of `make test test-slow` and each shard of `make soak` runs."""

import functools
from dataclasses import dataclass
from pathlib import PurePath

CORE_TEST_DIRS = ("tests/unit/control_plane", "tests/unit/etcd", "tests/unit/argosy/_faults/simulation")
"""These are chosen so that the two sessions of unit tests end at about the same time."""
UNIT_SESSIONS = {
    "core": (*CORE_TEST_DIRS, "tests/conformance"),
    "rest": ("tests/unit", *(f"--ignore={path}" for path in CORE_TEST_DIRS), "tests/sim", "tests/page", "tests/exam"),
}
QUEUE_SESSIONS = {"e2e-1": ("tests/e2e",), "e2e-2": ("tests/e2e", "-m", "not three_members")}
"""These share one queue. The second one's shared cluster has a single etcd member, which saves CPU time. `make test`
has only the first.
"""


@dataclass(frozen=True)
class SoakGroup:
    """The long tests under some paths. They are dealt out in turn to `parts` shards of at most 20 minutes each."""

    name: str
    paths: tuple[str, ...]
    parts: int = 1

    @property
    def shards(self) -> list[str]:
        return [f"{self.name}-{part + 1}" for part in range(self.parts)] if self.parts > 1 else [self.name]


def _cluster_tests(*names: str) -> tuple[str, ...]:
    return tuple(f"tests/e2e/cluster/test_{name}.py" for name in names)


SOAK_GROUPS = (
    SoakGroup("crash", _cluster_tests("crash_safety"), parts=10),
    SoakGroup("damaged-files", _cluster_tests("damaged_files"), parts=3),
    SoakGroup("machines", _cluster_tests("firewall", "join", "join_ipv6", "planes", "planes_over_time")),
    SoakGroup("administered", _cluster_tests("administration")),
    SoakGroup("backups", _cluster_tests("backup_under_writes", "lost_volumes")),
    SoakGroup("cluster", ("tests/e2e/cluster",)),
    SoakGroup("histories", ("tests/e2e/faults/test_histories.py",), parts=8),
    SoakGroup(
        "explore",
        (
            "tests/e2e/faults/test_explore.py",
            "tests/e2e/faults/test_explore_checks.py",
            "tests/e2e/faults/test_public_bugs.py",
        ),
        parts=5,
    ),
    SoakGroup("go-test", ("tests/e2e/faults/test_explore_go_test.py",)),
    SoakGroup("pod-matrix", ("tests/e2e/faults/test_pod_matrix.py",)),
    SoakGroup("killed-runs", ("tests/e2e/faults/test_killed_runs.py",), parts=2),
    SoakGroup("small-servers", ("tests/e2e/faults/test_small_servers.py",), parts=5),
    SoakGroup("check-pages", ("tests/e2e/faults/test_check_pages.py",)),
    SoakGroup("faults", ("tests/e2e/faults",)),
    SoakGroup("network", ("tests/e2e/network",)),
    SoakGroup("operators", ("tests/e2e/operators",)),
    SoakGroup("container", ("tests/e2e/container",)),
    SoakGroup("advice", ("tests/e2e/workloads/test_why_advice.py",), parts=3),
    SoakGroup("releases", ("tests/e2e/test_releases.py", *_cluster_tests("former_host_files"))),
    SoakGroup("e2e", ("tests/e2e",)),
    # Odd seeds of the reconfiguration test take longer, and an odd number of parts spreads them evenly.
    SoakGroup("etcd", ("tests/unit/etcd", "tests/conformance"), parts=7),
    SoakGroup("control-plane", ("tests/unit/control_plane",), parts=3),
    SoakGroup("unit", ("tests/unit", "tests/sim", "tests/page", "tests/exam"), parts=2),
)
"""A file belongs to the first group that contains it. Tests that build on each other need a group of one part."""
UPSTREAM_GROUP = SoakGroup("kube-apiserver", ("tests/e2e",))
"""The tests that are marked `upstream`, in whichever file they are."""
PYTEST_SHARDS = {shard: group for group in (*SOAK_GROUPS, UPSTREAM_GROUP) for shard in group.shards}
NEW_CONTAINERD_SHARDS = {
    "new-containerd-1": (
        "tests/unit/deploy/images",
        "tests/unit/deploy/lifecycle/test_image_changes.py",
        "tests/unit/deploy/nodes",
        *_cluster_tests("local_registry", "templates", "template_fixture"),
    ),
    "new-containerd-2": ("tests/e2e/pods",),
    "new-containerd-3": tuple(
        f"tests/e2e/faults/test_{name}.py"
        for name in ("crashes", "http", "network", "pod_clocks", "pods", "power_cuts", "processes", "volumes")
    ),
}
"""These repeat CI's tests of images, templates, pods and faults on containerd 2."""


@functools.cache
def find_soak_group(file: str) -> SoakGroup | None:
    """Return the group of a test file, whose path is relative to the repository."""
    return next((group for group in SOAK_GROUPS if any(map(PurePath(file).is_relative_to, group.paths))), None)

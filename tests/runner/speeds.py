"""Divides the tests between `make test` and `make test-slow`. Each test runs in exactly one of them.

`make test` has the unit tests, except for the files that take long or need more than `argosy setup` installs. Of the
other suites it has only `SHORT_TESTS`. A test can also be marked `slow`.

`python -m tests.runner.speeds` records which files take long, from the CPU times of the last `make test test-slow`.
"""

import functools
import re

from tests.root import ROOT
from tests.runner.sessions import CACHE

SLOW_FILES = ROOT / "tests/slow_files.txt"
MAX_SHORT_CPU_S = 1.5
"""A file of unit tests that takes more is slow."""
SHORT_TESTS = (
    "tests/exam/",
    "tests/sim/test_world.py::test_seed[84831]",
    "tests/e2e/workloads/test_demo.py",
    "tests/e2e/workloads/test_daemonset.py",
    "tests/e2e/workloads/test_jobs.py",
    "tests/e2e/workloads/test_statefulset.py",
    "tests/e2e/network/test_service_kinds.py",
    "tests/e2e/faults/test_network.py::test_partitioning_the_etcd_leader_loses_no_writes",
    "tests/e2e/api/test_sdk.py",
    "tests/e2e/cluster/test_readme.py",
)
"""The beginnings of node IDs. The end-to-end ones share one cluster.

Name a whole file if its tests build on each other.
"""
NEEDING_MORE = (
    *(f"tests/unit/control_plane/autoscaler/{path}/" for path in ("clouds", "event_driven/triggers")),
    *(f"tests/unit/argosy/_faults/{path}/" for path in ("chaos_test/workloads", "simulation/history")),
    "tests/unit/argosy/_faults/simulation/model/metrics/test_promql.py",
)
"""The unit tests that need a package which only `make test-slow` installs, such as a database."""


@functools.cache
def _list_slow_unit_paths() -> tuple[str, ...]:
    return (*NEEDING_MORE, *SLOW_FILES.read_text(encoding="utf-8").split())


def is_slow(node_id: str) -> bool:
    """Return whether a test belongs to `make test-slow` even without the marker."""
    if node_id.startswith("tests/unit/"):
        return node_id.startswith(_list_slow_unit_paths())
    return node_id.startswith("tests/") and not node_id.startswith(SHORT_TESTS)


def has_short_tests(path: str) -> bool:
    """Return whether `make test` must collect a file or directory. It may lack the libraries of the others."""
    path += "" if path.endswith(".py") else "/"
    return not is_slow(path) or any(test.startswith(path) for test in SHORT_TESTS)


def main() -> None:
    reports = "".join(path.read_text() for path in CACHE.glob("*/cpu-times.txt"))
    seconds = {file: float(used) for used, file in re.findall(r"(?m)^ *([\d.]+) (tests/unit/\S+\.py)$", reports)}
    # A file without a new measurement stays as it is.
    kept = {
        file for file in SLOW_FILES.read_text(encoding="utf-8").split() if (ROOT / file).exists()
    } - seconds.keys()
    slow = kept | {file for file, used_s in seconds.items() if used_s > MAX_SHORT_CPU_S}
    SLOW_FILES.write_text("".join(f"{file}\n" for file in sorted(slow)), encoding="utf-8")
    print(f"{len(slow)} files are slow, and {len(seconds)} were measured.")


if __name__ == "__main__":
    main()

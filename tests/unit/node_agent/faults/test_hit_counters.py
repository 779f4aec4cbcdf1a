"""Counts of hits outlast the processes that make them, and are never passed off as complete when they are not."""

from pathlib import Path

from argosy._kube.objects.chaos.hits import Hits
from argosy.node_agent.faults.hit_counters import HitCounters, HitFiles
from argosy.node_agent.faults.injection import Injection, Subject


def injection(files: HitFiles, fault: str, pod: str) -> Injection:
    return Injection(f"{fault}/{pod}", {}, hits_path=files.path(Subject(fault, pod)))


def test_successor_continues_the_count_and_pods_add_up(tmp_path: Path) -> None:
    files = HitFiles(str(tmp_path))
    injections = [injection(files, "f", "a"), injection(files, "f", "b"), injection(files, "idle", "a")]
    for key in ("f/a", "f/a", "f/b", "ended/a"):
        HitCounters(injections).add(key)
    assert files.collect({"f", "idle", "uncounted"}) == {"f": Hits(3), "idle": Hits(0)}
    assert files.collect({"f"}) == files.collect({"f", "idle"}) == {"f": Hits(3)}


def test_kernel_counter_is_counted_once_and_may_be_lost(tmp_path: Path) -> None:
    files = HitFiles(str(tmp_path))
    injections = [injection(files, "f", "a")]
    for reading in (5, 5, 7, 0, 2):
        HitCounters(injections).follow("f/a", reading)
    assert files.collect({"f"}) == {"f": Hits(9)}
    HitCounters(injections).mark_incomplete("f/a")
    assert files.collect({"f"})["f"].exact is None
    Path(injections[0].hits_path).write_bytes(b"")
    assert files.collect({"f"})["f"].describe() == "unknown"

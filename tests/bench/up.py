"""Times `argosy up` until all nodes are Ready, with 3 real nodes and then with 500 hollow nodes as well."""

from __future__ import annotations

from collections.abc import Iterator

from tests.bench.bench import Bench, StartupTiming, median
from tests.bench.table import Table

HOLLOW_NODES = 500


def measure(bench: Bench) -> Iterator[Table]:
    bench.require_root()
    yield _table(bench, rounds=5, aim_s=3.0)
    yield _table(bench, "--hollow-nodes", str(HOLLOW_NODES), rounds=3, aim_s=8.0)
    bench.stop()  # the other benchmarks must not have hollow nodes


def _table(bench: Bench, *flags: str, rounds: int, aim_s: float) -> Table:
    starts: list[StartupTiming] = [bench.start(*flags) for _ in range(rounds)]
    table = Table(
        f"{' '.join(('argosy up', *flags))}: 3 store members, 3 nodes, to all nodes Ready (median of {rounds})",
        ("", "seconds", "aim at most"),
    )
    table.add("in all", median([item.wall_s for item in starts]), aim_s)
    for step in starts[0].steps:
        table.add(f"  {step}", median([item.steps.get(step, 0.0) for item in starts]), None)
    table.add("processor time of it", median([item.cpu_s for item in starts]), None)
    table.notes.append("all: " + ", ".join(f"{item.wall_s:.1f}" for item in starts))
    return table

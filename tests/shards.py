"""`python -m tests.shards` runs the long tests, in named shards that CI can spread over machines."""

from __future__ import annotations

import argparse
import os
import shutil
import sys
import time
from collections.abc import Mapping, Sequence

from tests.targets import PYTEST_SHARDS, UPSTREAM_GROUP
from tests.termination import run_interruptibly

MAX_SHARD_S = 20 * 60
SEEDS_PER_SHARD = 50


def parse_seeds(text: str) -> range:
    first, last = map(int, text.split("-"))
    if last < first:
        raise ValueError(text)
    return range(first, last + 1)


def build_shards(seeds: range) -> dict[str, list[str]]:
    """Return each shard's arguments for `python -m`."""
    shards = {
        name: ["pytest", *group.paths, f"--shard={name}", f"--timeout={MAX_SHARD_S}", "--durations=10", "-ra"]
        for name, group in PYTEST_SHARDS.items()
    }
    shards["lost-replies"] = ["tests.sim.lost_replies", "0-999"]
    shards["administration"] = ["tests.sim.administration", "0-999"]
    for number, first in enumerate(seeds[::SEEDS_PER_SHARD], 1):
        last = min(first + SEEDS_PER_SHARD, seeds.stop) - 1
        shards[f"sim-{number}"] = ["tests.sim", f"--seeds={first}-{last}", "--replays=1"]
    return shards


def run_shard(name: str, arguments: Sequence[str]) -> bool:
    """Run one shard and return whether it passed."""
    has_upstream = os.environ.get("PEERS") or all(map(shutil.which, ("kube-apiserver", "etcd")))
    if name == UPSTREAM_GROUP.name and not has_upstream:
        # All of its tests would be skipped, which must not count as passing.
        print("This shard needs kube-apiserver and etcd on PATH; see docs/internals/testing.md.")
        return False
    environment = {**os.environ, "SOAK": "1", "PYTHONDONTWRITEBYTECODE": ""}
    return run_interruptibly([sys.executable, "-m", *arguments], environment) == 0


def run_shards(shards: Mapping[str, Sequence[str]]) -> int:
    """Run shards one after the other, even if one fails, and return the exit code."""
    failed = []
    for name, arguments in shards.items():
        print(f"== {name}", flush=True)
        began_s = time.monotonic()
        if not run_shard(name, arguments):
            failed.append(name)
        took_s = time.monotonic() - began_s
        advice = ", which is too long; split it" if took_s > MAX_SHARD_S else ""
        print(f"== {name} took {took_s:.0f} s{advice}", flush=True)
    print(f"Failed: {', '.join(failed)}" if failed else f"Passed: {', '.join(shards)}")
    return 1 if failed else 0


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.shards", description=__doc__)
    parser.add_argument("shard", nargs="?", help="a shard such as sim-2, or a group such as sim (default: all)")
    parser.add_argument("--list", action="store_true", help="print the names instead of running the shards")
    parser.add_argument("--seeds", type=parse_seeds, default="0-999", metavar="FIRST-LAST", help="simulator seeds")
    options = parser.parse_args(words)
    shards = {
        name: arguments
        for name, arguments in build_shards(options.seeds).items()
        if options.shard in (None, name, name.rstrip("-0123456789"))
    }
    if not shards:
        parser.error(f"there is no shard {options.shard!r}; `make soak-shards` lists them")
    if options.list:
        print(*shards, sep="\n")
        return 0
    return run_shards(shards)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""The runner: `python -m tests.bench [NAME…] [--json FILE]` measures and prints; `make bench` runs all of it.

    up         argosy up to all nodes Ready, also with 500 hollow ones
    idle       memory and processor time of a cluster at rest
    demo       the demo's pods, Ready and answering
    pods       pod start beside the bare CRI calls
    jobs       100 Jobs of one short pod each
    sets       a StatefulSet with volumes, a DaemonSet's pod on a new node
    hpa        the horizontal autoscaler's reaction, with default periods
    rpc        rates of the API server over gRPC
    watch      events per second to 1 and to 100 watchers
    store      the store beside etcd: PEERS' one, or Debian's etcd-server
    api        reads, writes and memory of the API server over REST, beside kube-apiserver where PEERS names it
    api_costs  creates and long lists beside it; processor time of these and of a pod's writes
    api_only   `argosy up --api-only` beside kube-apiserver and etcd, where PEERS names them
    recording  what a recording adds to a cluster's processor time
    scheduler  pods created and bound per second, beside kube-scheduler where PEERS names it
    crowd      2,000 pods on 500 hollow nodes, until all are ready
    churn      the API server's memory over 15 minutes of steady churn; CHURN_MINUTES changes the length
    ingress    requests/s through the ingress beside a plain nginx before the same pods
    proxy      the service rules of 1,000 services
    chain      load, more pods, a further node, and back: the steps of `tests.spike --hpa`
    page       opening and dragging the page of 1,000 nodes and 10,000 pods
    client     the SDK beside kr8s, lightkube and the official client, where CLIENT_PEERS has them
    explore    runs a minute of `argosy explore`, and the time for 200 fault points
    reconcile  time, CPU time and memory of an operator for 5,000 objects over gRPC and REST, beside kopf
    simulate   time and memory of `argosy simulate` for a day of 200 pods, and a day of 2,000

One that cannot run here says why, and the others go on. Everything it started is gone at the end.
"""

from __future__ import annotations

import argparse
import importlib
import json
import sys
import time
import traceback

from argosy.testing import CommandFailed
from tests.bench.bench import Bench, CannotMeasure
from tests.bench.table import Table, machine_info

NAMES = (
    *("up", "idle", "demo", "pods", "jobs", "sets", "hpa", "rpc", "watch"),
    *("store", "api", "api_costs", "api_only", "recording", "scheduler", "crowd"),
    *("churn", "ingress", "proxy", "chain", "page", "client", "explore", "reconcile", "simulate"),
)
"""The benchmarks in running order: `idle` needs a fresh cluster, and `store` and later ones need it gone."""
ON_THE_CLUSTER = ("up", "idle", "demo", "pods", "jobs", "sets", "hpa", "rpc", "watch")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__.partition("\n")[0])
    parser.add_argument(
        "names", nargs="*", metavar="NAME", help=f"benchmarks to run (default: all): {', '.join(NAMES)}"
    )
    parser.add_argument(
        "--json", metavar="FILE", help="also write the results to FILE; with -, write only JSON to stdout"
    )
    given = parser.parse_args()
    unknown = set(given.names) - set(NAMES)
    if unknown:
        parser.error(f"unknown benchmark {', '.join(sorted(unknown))}; choose from {', '.join(NAMES)}")
    out = sys.stderr if given.json == "-" else sys.stdout
    facts = machine_info()
    print("  ".join(f"{key}: {value}" for key, value in facts.items() if value), end="\n\n", file=out, flush=True)
    results: dict[str, object] = {}
    failed = False
    bench = Bench()
    try:
        for name in [name for name in NAMES if not given.names or name in given.names]:
            if name not in ON_THE_CLUSTER:
                bench.stop()
            begun = time.monotonic()
            tables: list[Table] = []
            results[name] = tables_json = {"tables": [], "seconds": 0.0, "problem": ""}
            try:
                for table in importlib.import_module(f"tests.bench.{name}").measure(bench):
                    tables.append(table)
                    print(table.text(), file=out, flush=True)
            except Exception as error:
                failed = True
                known = isinstance(error, CannotMeasure | CommandFailed)
                tables_json["problem"] = str(error) if known else "".join(traceback.format_exception(error))
                print(f"{name}: {tables_json['problem']}\n", file=out, flush=True)
            tables_json["tables"] = [table.as_json() for table in tables]
            tables_json["seconds"] = round(time.monotonic() - begun, 1)
    finally:
        bench.close()
    if given.json:
        text = json.dumps({"machine": facts, "benches": results}, indent=1)
        if given.json == "-":
            print(text)
        else:
            with open(given.json, "w", encoding="utf-8") as file:
                file.write(text + "\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

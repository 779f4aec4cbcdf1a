"""Runs the benchmarks and prints their results: `python -m tests.bench [NAME…] [--json FILE]`, or `make bench`.

    up         time from `argosy up` until all nodes are Ready, also with 500 hollow nodes
    idle       memory and CPU time of an idle cluster
    demo       time until the demo's pods are Ready and responding
    pods       pod startup, compared with the bare CRI calls
    jobs       100 Jobs of one short pod each
    sets       a StatefulSet with volumes, and a DaemonSet's pod on a new node
    hpa        the HPA's reaction time, with the default periods
    rpc        request rates of the API server over gRPC
    watch      events per second to 1 and to 100 watchers
    store      Argosy's etcd, compared with upstream's from PEERS or Debian's etcd-server
    api        reads, writes and memory of the API server over REST, compared with kube-apiserver from PEERS
    api_costs  creates and long lists in the same comparison, and the CPU time of these and of a pod's writes
    api_only   `argosy up --api-only`, compared with kube-apiserver and etcd from PEERS
    recording  the CPU time that recording adds to a cluster
    scheduler  pods created and bound per second, compared with kube-scheduler from PEERS
    crowd      time until 2,000 pods on 500 hollow nodes are ready
    stalls     the longest callbacks with 800 CRDs, 10,000 pods and 500 hollow nodes; STALLS_SCALE=0.1 is a tenth
    churn      the API server's memory over 15 minutes of steady churn; CHURN_MINUTES changes the length
    ingress    requests per second through the ingress, compared with a plain nginx in front of the same pods
    proxy      syncing the rules of 1,000 Services
    shaping    throughput between pods under a network fault, with netem if the kernel has it
    chain      scaling pods and a node up and down under load: the steps of `tests.spike --hpa`
    page       opening the web UI with 1,000 nodes and 10,000 pods, and dragging its slider
    client     the SDK, compared with kr8s, lightkube and the official client from CLIENT_PEERS
    launcher   the CPU time of a program that runs 100 Jobs, compared with the same peers; LAUNCHER_JOBS changes it
    files      files of 1 kB and 1 GB to and from a pod, compared with `kubectl cp`; FILES_MB changes the large one
    explore    runs per minute of `argosy explore`, and the time of `--quick` for 50 fields
    reconcile  time, CPU time and memory of an operator for 5,000 objects over gRPC and REST, compared with kopf
    simulate   time and memory of `argosy simulate` for a day of 200 pods, and a day of 2,000
    templates  a copy of a template, compared with installing a chart, an operator and PostgreSQL again
    verdict    time and memory of the check for lost writes in `argosy chaos test`, for up to a million operations
    isolation  time and memory of its check for isolation anomalies, for up to 100,000 transactions
    everyday   kubectl, DNS, images, copies, commands and the SDK, compared with Kubernetes from PEERS and plain tools

PEERS and CLIENT_PEERS are optional environment variables that name directories. A benchmark that cannot run on this
machine prints why, and the others continue. Everything that was started is removed at the end.
"""

import argparse
import importlib
import json
import os
import sys
import sysconfig
import time
import traceback

from argosy.testing import CommandFailed
from tests.bench.bench import Bench, CannotMeasure
from tests.bench.table import Table, machine_info
from tests.runner.termination import interrupt_on_termination

NAMES = (
    *("up", "idle", "demo", "pods", "jobs", "sets", "hpa", "rpc", "watch"),
    *("store", "api", "api_costs", "api_only", "recording", "scheduler", "crowd", "stalls"),
    *("churn", "ingress", "proxy", "shaping", "chain", "page", "client", "explore", "reconcile", "simulate"),
    "launcher",
    "files",
    "templates",
    "verdict",
    "isolation",
    "everyday",
)
"""The benchmarks in running order: `idle` needs a fresh cluster, and `store` and later ones need it gone."""
ON_THE_CLUSTER = ("up", "idle", "demo", "pods", "jobs", "sets", "hpa", "rpc", "watch")


@interrupt_on_termination()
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
    # Helm is installed into the virtual environment, which `make bench` does not activate.
    os.environ["PATH"] += os.pathsep + sysconfig.get_path("scripts")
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

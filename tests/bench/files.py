"""Copies files to and from a pod with the SDK and with `kubectl cp`, in turns, and compares wall and CPU time.

A Job's inputs and outputs take the same way. The SDK's client is already connected, as a launcher's is. The CPU time
is that of the client and of the whole cluster. The files are random, so that compression could not help.
"""

import filecmp
import os
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from argosy import SyncClient
from tests.bench import usage
from tests.bench.bench import Bench, CannotMeasure, median, require_programs
from tests.bench.table import Table, ratio

LARGE_MB = int(os.environ.get("FILES_MB", "1000"))
SIZES = {"1 kB": (1000, 15), f"{LARGE_MB} MB": (LARGE_MB * 10**6, int(os.environ.get("FILES_ROUNDS", "3")))}
"""The bytes and the rounds of each file."""
PEER = "kubectl cp"
MAIN = {
    "name": "main",
    "image": "busybox:1.35",
    "command": ["sh", "-c", "trap exit TERM; sleep 86400 & wait"],
    "volumeMounts": [{"name": "data", "mountPath": "/data"}],
}
POD = {"metadata": {"name": "files"}, "spec": {"containers": [MAIN], "volumes": [{"name": "data", "emptyDir": {}}]}}


def measure(bench: Bench) -> Iterator[Table]:
    bench.require_root()
    require_programs("kubectl")
    bench.start("--nodes", "1", "--stores", "1")
    yield compare(bench.cluster().kubeconfig, bench.folder, bench.supervisor_pid())


def compare(kubeconfig: Path, directory: Path, cluster_pid: int) -> Table:
    """Run the copies on a cluster whose processes descend from `cluster_pid`."""
    source, copy = directory / "source", directory / "copy"
    kubectl = ["kubectl", f"--kubeconfig={kubeconfig}", "cp"]
    times: dict[tuple[str, str], list[tuple[float, float]]] = defaultdict(list)
    with SyncClient.connect(kubeconfig) as default, SyncClient.connect(kubeconfig, transport="rest") as rest:
        default.pods.create(POD)
        default.pods.wait("files", condition="Ready", timeout_s=300)
        sides = {
            PEER: (
                partial(subprocess.run, [*kubectl, source, "files:/data/f"], check=True, capture_output=True),
                partial(subprocess.run, [*kubectl, "files:/data/f", copy], check=True, capture_output=True),
            )
        }
        for name, client in ((f"SDK, {default.transport}", default), ("SDK, rest", rest)):
            upload = partial(client.pods.copy_to, "files", source, "/data/f")
            sides[name] = (upload, partial(client.pods.copy_from, "files", "/data/f", copy))
        for title, (size_bytes, rounds) in SIZES.items():
            _write_random(source, size_bytes)
            for _ in range(rounds):
                for name, (upload, download) in sides.items():
                    times[f"{title} in", name].append(_time(upload, cluster_pid))
                    times[f"{title} out", name].append(_time(download, cluster_pid))
                    if not filecmp.cmp(source, copy, shallow=False):
                        raise CannotMeasure(f"{name} has changed the file")
                    copy.unlink()
                    default.pods.exec("files", ["rm", "/data/f"], check=True)
        default.pods.delete("files")
    source.unlink()
    return _build_table(times)


def _write_random(path: Path, size_bytes: int) -> None:
    block = os.urandom(min(size_bytes, 10**6))
    with open(path, "wb") as file:
        file.writelines([block] * (size_bytes // len(block)))


def _time(work: Callable[[], object], cluster_pid: int) -> tuple[float, float]:
    """Return the wall time and the CPU time of some work."""

    def read_cpu_s() -> float:
        return usage.cpu_s(usage.read_process_tree(cluster_pid).values())

    cluster_s = read_cpu_s()
    own_s, begun_s = sum(os.times()[:4]), time.monotonic()
    work()
    wall_s, own_s = time.monotonic() - begun_s, sum(os.times()[:4]) - own_s
    return wall_s, own_s + read_cpu_s() - cluster_s


def _build_table(times: dict[tuple[str, str], list[tuple[float, float]]]) -> Table:
    columns = ("File", "Client", "wall s", "× kubectl's speed", "CPU s", "kubectl's CPU ÷ this")
    table = Table("files to and from a pod (medians)", columns)
    medians = {key: [median(each) for each in zip(*rounds, strict=True)] for key, rounds in times.items()}
    for (work, name), (wall_s, cpu_s) in sorted(medians.items()):
        peer_wall_s, peer_cpu_s = medians[work, PEER]
        table.add(work, name, wall_s, ratio(peer_wall_s, wall_s), cpu_s, ratio(peer_cpu_s, cpu_s))
    table.notes.append("The aim is twice the speed of kubectl.")
    return table

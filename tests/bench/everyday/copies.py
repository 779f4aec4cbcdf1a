"""Times backups, restores and templates beside `tar` and `cp -a`, on a default cluster with a volume and an image.

The plain tools copy the same bytes: the files that the backup or the template's own archive holds.

Argosy's copies are on disk when its commands return, so each plain tool is also shown with a `sync` after it.
A row that says "less" subtracts the same round's `stop` or `start` of the full cluster.
"""

import contextlib
import os
import random
import shutil
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from argosy._base.well_known import TEMPLATES_DIR
from argosy.deploy.images import oci
from argosy.deploy.lifecycle.templates import directory
from argosy.testing import Cluster, run
from tests.bench.bench import Bench, require_programs
from tests.bench.everyday.timings import ROUNDS, Timings
from tests.bench.table import Table
from tests.support.ports import free_ports

TIMEOUT_S = 600.0
IMAGE_FILES, IMAGE_FILE_BYTES = 3000, 32 << 10
FILES_PER_DIRECTORY = 200
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}},
}
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "owner"},
    "spec": {
        "containers": [
            {
                "name": "main",
                "image": "busybox:1.35",
                "command": ["sh", "-c", "trap exit TERM; sleep 86400 & wait"],
                "volumeMounts": [{"name": "data", "mountPath": "/data"}],
            }
        ],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    },
}


@dataclass(frozen=True)
class Contents:
    """The files in the volume. Their sizes are spread evenly between the two limits."""

    title: str
    files: int
    min_bytes: int
    max_bytes: int


INPUTS = (Contents("10,000 small files", 10_000, 1, 4096), Contents("3 files of 64 MiB", 3, 64 << 20, 64 << 20))


def measure(bench: Bench) -> Iterator[Table]:
    bench.require_root()
    require_programs("kubectl", "tar", "cp", "sync")
    image = bench.folder / "copies-image.tar"
    image.write_bytes(_build_image())
    for contents in INPUTS:
        with _cluster(bench.name) as original:
            _up(original)
            original.load_image(image)
            _fill_volume(original, contents)
            rounds = _Rounds(original, bench.folder / "copies")
            for _ in range(ROUNDS):
                rounds.run_one()
        table = rounds.timings.table(f"copies of a cluster with {contents.title} in a volume")
        table.notes.append(f"Backups and exports also hold an image of {image.stat().st_size >> 20} MiB.")
        table.notes.append("The aim is a ratio of 0.7 for copies, beyond the stop and start, and of 1 for `start`.")
        yield table


class _Rounds:
    """Runs the commands in turn with the plain tools that they are compared with."""

    def __init__(self, original: Cluster, scratch: Path) -> None:
        self.timings = Timings()
        self._original, self._scratch = original, scratch
        self._template, self._other = original.name, f"{original.name}-copy"

    def run_one(self) -> None:
        self._scratch.mkdir()
        try:
            backup_s = _time(self._original, "backup", self._scratch / "backup")
            tar, copy = self._time_plain_copies(self._scratch / "backup")
            self._compare("backup", backup_s, "tar", tar)
            with _cluster(self._other) as restored:
                self.timings.add("restore", restore_s := _time(restored, "restore", self._scratch / "backup"))
                self.timings.add("stop", stop_s := _time(restored, "stop"))
            save_s = _time(self._original, "template save", self._template, "--no-start")
            self.timings.add("template save --no-start", save_s)
            start_s = self._time_start()
            with _cluster(self._other) as copied:
                self.timings.add("up --template", copy_s := _up(copied, "--template", self._template))
                self.timings.add("down", _time(copied, "down"))
            self._compare("restore, less start", restore_s - start_s, "cp -a", copy)
            tar, copy = self._time_plain_copies(Path(TEMPLATES_DIR, self._template, directory.BACKUP_FILE))
            self._compare("template save, less stop", save_s - stop_s, "tar", tar)
            self._compare("up --template, less start", copy_s - start_s, "cp -a", copy)
            self._time_transfer()
        finally:
            shutil.rmtree(self._scratch)
            if self._template in directory.list_names():
                directory.remove_template(self._template)

    def _time_plain_copies(self, archive: Path) -> tuple[tuple[float, float], tuple[float, float]]:
        """Unpack an archive, and return the times of `tar` and of `cp -a` for its files."""
        (files := self._scratch / "plain" / "files").mkdir(parents=True)
        run(["tar", "-xf", str(archive), "-C", str(files)], timeout_s=TIMEOUT_S)
        tar = self._time_tool("tar", "-cf", files.with_name("files.tar"), "-C", files, ".")
        copy = self._time_tool("cp", "-a", files, files.with_name("copy"))
        shutil.rmtree(files.parent)
        return tar, copy

    def _time_start(self) -> float:
        with _cluster(self._other) as new:
            up_s = _up(new)
        self.timings.add("start", start_s := _time(self._original, "start"))
        self.timings.add("start", up_s, "a new up")
        return start_s

    def _time_transfer(self) -> None:
        """Compare an export and an import with packing and unpacking the files that the export holds."""
        export, unpacked = self._scratch / "export", self._scratch / "unpacked"
        command = (sys.executable, "-m", "argosy.cli", "template")
        export_s, _ = self._time_tool(*command, "export", self._template, export)
        unpacked.mkdir()
        unpack = self._time_tool("tar", "-xf", export, "-C", unpacked)
        pack = self._time_tool("tar", "-cf", self._scratch / "packed.tar", "-C", unpacked, ".")
        directory.remove_template(self._template)
        import_s, _ = self._time_tool(*command, "import", self._template, export)
        self._compare("template export", export_s, "tar", pack)
        self._compare("template import", import_s, "tar -x", unpack)

    def _time_tool(self, *command: str | Path) -> tuple[float, float]:
        """Return the seconds of a command, without and with the sync of what it has written."""
        begun_s = _begin()
        run(list(map(str, command)), timeout_s=TIMEOUT_S)
        plain_s = time.monotonic() - begun_s
        run(["sync", "--file-system", str(self._scratch)], timeout_s=TIMEOUT_S)
        return plain_s, time.monotonic() - begun_s

    def _compare(self, work: str, seconds: float, tool: str, tool_s: tuple[float, float]) -> None:
        for row, peer, peer_s in zip((work, f"{work} (synced peer)"), (tool, f"{tool}, sync"), tool_s, strict=True):
            self.timings.add(row, seconds)
            self.timings.add(row, peer_s, peer)


def _begin() -> float:
    os.sync()  # Otherwise a command would pay for writing the files of the one before.
    return time.monotonic()


def _time(cluster: Cluster, command: str, *arguments: str | Path) -> float:
    begun_s = _begin()
    cluster.argosy(command, *arguments, timeout_s=TIMEOUT_S)
    return time.monotonic() - begun_s


def _up(cluster: Cluster, *flags: str) -> float:
    return _time(cluster, "up", f"--port={free_ports(1)[0]}", *(flags or ["--no-uplink"]))


@contextlib.contextmanager
def _cluster(name: str) -> Iterator[Cluster]:
    cluster = Cluster._with_temp_kubeconfig(name, "kubectl", api_only=False)
    try:
        yield cluster
    finally:
        cluster.stop()


def _build_image() -> bytes:
    rng = random.Random(1)
    names = (f"opt/{number // FILES_PER_DIRECTORY}/{number}" for number in range(IMAGE_FILES))
    layer = oci.Layer(files={name: (rng.randbytes(IMAGE_FILE_BYTES), 0o644) for name in names})
    return oci.build_archive([oci.Image(["docker.io/library/copies:1"], [layer.to_tar()], {})])


def _fill_volume(cluster: Cluster, contents: Contents) -> None:
    """Start a pod with a volume, and write the files into that."""
    cluster.apply(CLAIM, POD)
    cluster.wait("pod/owner", "condition=Ready")
    (volume,) = cluster.state.glob("nodes/*/var/lib/local-path/pvc-*")
    rng = random.Random(2)
    for number in range(contents.files):
        (parent := volume / str(number // FILES_PER_DIRECTORY)).mkdir(exist_ok=True)
        (parent / f"file-{number}").write_bytes(rng.randbytes(rng.randint(contents.min_bytes, contents.max_bytes)))

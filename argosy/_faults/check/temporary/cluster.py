"""Starts and removes the temporary cluster of `argosy check -f`, and runs commands against it."""

import functools
import json
import math
import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from argosy._base import well_known
from argosy._base.cluster_environment import build_environment
from argosy._base.files import atomic_file
from argosy._base.tasks import background
from argosy._faults.check.options import Installation
from argosy._faults.check.temporary.stand_ins.addons import list_process_flags
from argosy._faults.check.temporary.stand_ins.inventory import Inventory
from argosy._faults.check.temporary.stand_ins.nodes import Nodes, choose_nodes
from argosy._faults.check.temporary.stand_ins.routes import list_addon_flags
from argosy._faults.engine import machine
from argosy._faults.engine.changes.running import Descendants, run_command
from argosy._faults.engine.interrupt import Interrupt, poll
from argosy._faults.report.progress import Progress
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.spec.cluster import list_clusters
from argosy.deploy.startup.settings.flag_values import MAX_NODE_CPUS, parse_node_size

OUTPUT_LINES: Final = 8
SECOND_START_S: Final = 300
"""How long each step of a start may take after one start has failed."""
MAX_REMOVALS: Final = 3
ARGOSY: Final = (sys.executable, "-m", "argosy.cli")


@dataclass(frozen=True)
class Shape:
    """What is fixed once a cluster runs."""

    nodes: Nodes
    addon_flags: Sequence[str]

    @classmethod
    def choose(cls, inventory: Inventory) -> Shape:
        """Return the shape that suits some objects on this machine."""
        cpus, memory_bytes = parse_node_size(0, "", 1)
        flags = [*list_addon_flags(inventory), *list_process_flags(inventory)]
        return cls(choose_nodes(inventory, int(cpus), memory_bytes), flags)

    def list_flags(self) -> list[str]:
        """Return the flags of `argosy up`. Those of processes are all here, because any would replace the file's."""
        # A node's cgroup gets at most the machine's memory, so only its kubelet can claim more.
        memory = self.nodes.granted.get("memory")
        return [*self.addon_flags, *([f"--flag=agent:--node-memory-bytes={memory}"] if memory else [])]

    def build_file(self, mounts: Sequence[JsonObject]) -> JsonObject:
        """Return the cluster's configuration."""
        granted = self.nodes.granted
        common: JsonObject = {"mounts": list(mounts)}
        file: JsonObject = {"apiVersion": "argosy.dev/v1", "kind": "Cluster", "stores": 1}
        if "cpu" in granted:
            common["cpus"] = min(MAX_NODE_CPUS, granted["cpu"] // 1000)
        if "memory" in granted:
            common["memory"] = str(granted["memory"])
        return file | {"nodes": [{"labels": each, **common} for each in self.nodes.labels]}


class TemporaryCluster:
    """One temporary cluster, which need not exist yet."""

    def __init__(self, name: str, directory: Path, stop: Interrupt, progress: Progress) -> None:
        self.name, self.directory, self.stop, self.progress = name, directory, stop, progress
        self.environment = build_environment(name, f"{directory}/kubeconfig") | well_known.SAFE_PATH_ENV
        self.environment["ARGOSY_KUBECONFIG"] = self.environment["KUBECONFIG"]

    async def run(self, purpose: str, *words: str) -> None:
        """Run a command. Raises FaultError or Interrupted."""
        call = run_command(words, self.environment, OUTPUT_LINES, Descendants.STAY)
        running = background.spawn(call, "installation")
        try:
            await poll(running.done, math.inf, self.stop.is_set, functools.partial(self.show, purpose))
        finally:
            await background.cancel_and_wait(running)
        if problem := running.result():
            raise FaultError(f"cannot {purpose}: {problem}")

    def show(self, purpose: str) -> None:
        """Show what is being waited for."""
        self.progress.show(f"  waiting to {purpose}")

    async def start(self, shape: Shape, installation: Installation, mounts: Sequence[JsonObject]) -> None:
        """Create the cluster, at the second attempt if need be. Raises FaultError, MachineTrouble or Interrupted."""
        file, nodes = self.directory / "cluster.yaml", shape.nodes
        atomic_file.write_unsynced(file, json.dumps(shape.build_file(mounts)).encode())
        flags = shape.list_flags()
        if not installation.has_uplink:
            flags.append("--no-uplink")
        elif installation.allowed_hosts:  # Without a default route, `up` would leave the uplink out.
            flags.append("--uplink")
        size = f"{len(nodes.labels)} nodes in {len(nodes.zones)} zones"
        self.progress.say(f"Starting the temporary cluster {self.name}, with {size}")
        up = functools.partial(self.run, "start a cluster", *ARGOSY, "up", "--config", os.fspath(file), *flags)
        try:
            await up()
        except FaultError as error:
            # `up` rejects a wrong configuration or an unfit machine before it creates anything. What fails later
            # is slow, or has lost its port to another user's cluster, and a new cluster gets another port.
            if not self.exists or machine.find_full_directory():
                raise
            self.progress.say(
                f"Starting it once more, as this machine had trouble ({machine.describe_load()}): {error}"
            )
            await self.remove()
            try:
                await up(f"--wait={SECOND_START_S}s")
            except FaultError as second:
                raise machine.blame_machine(f"the cluster did not start in two attempts: {second}") from None

    @property
    def exists(self) -> bool:
        """Whether the cluster has been created, if only in part."""
        return self.name in list_clusters()

    async def remove(self) -> None:
        """Remove the cluster, if it exists."""
        if not self.exists:
            return
        self.progress.say(f"Removing the cluster {self.name}")
        for _ in range(MAX_REMOVALS):
            down = [*ARGOSY, "down", "--force"]
            problem = await run_command(down, self.environment, OUTPUT_LINES, Descendants.STAY)
            if problem is None:
                return
        self.progress.say(
            f"The cluster could not be removed from this machine ({machine.describe_load()}): {problem}. "
            f"Run `argosy down --name {self.name}`."
        )

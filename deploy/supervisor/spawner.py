"""Starts the processes and nodes of a cluster, with what each gets: namespace, log, sockets, fault controls.

While a cluster begins, they are forks of one process that has loaded their modules (`zygote`); what starts later is
executed, as it is to have the code that is there then. Where a fork fails, the same is executed.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Mapping, Sequence

from argosy import logs
from argosy.daemon import fault_controls
from argosy.daemon import fork as forked
from argosy.daemon.flags import FAULT_CONTROLS
from argosy.deploy.linux import children
from argosy.deploy.linux.children import Running
from argosy.deploy.nodes import node
from argosy.deploy.spec import processes
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import Process
from argosy.deploy.supervisor.zygote import IN_NODES, Zygote

log = logs.get("deploy.spawner")


class Spawner:
    def __init__(self, layout: Layout, zygote: Zygote | None) -> None:
        self.environment = children.environment()
        """Of every process."""
        self._layout = layout
        self._zygote = zygote

    def plan(self, specs: Sequence[Process], *, with_nodes: bool) -> None:
        """All modules are loaded once, for the time in which the cluster starts."""
        if self._zygote is None:
            return
        own = [spec for spec in specs if processes.is_own(spec)]
        modules = [
            *(forked.module_of(spec.arguments) for spec in own if spec.stage == 0),
            *(IN_NODES if with_nodes else ()),
            *(forked.module_of(spec.arguments) for spec in own if spec.stage > 0),
        ]
        self._zygote.plan(self._layout.error_log("zygote"), list(dict.fromkeys(modules)))

    async def end_zygote(self) -> None:
        """What starts later gets the code that is there then, and the memory is free."""
        zygote, self._zygote = self._zygote, None
        if zygote is not None:
            await asyncio.to_thread(zygote.close)

    def spawn(self, spec: Process, sockets: Mapping[str, socket.socket]) -> Running:
        """Raises SpawnError."""
        line = (*spec.arguments, *self._controls(spec))
        output, zygote = self.output(spec), self._zygote
        if zygote is not None and processes.is_own(spec):
            try:
                return zygote.spawn(line, namespace=spec.namespace, log=output, sockets=sockets)
            except children.SpawnError as error:
                log.warning("executed instead", process=spec.name, error=error)
        return children.spawn(
            line, namespace=spec.namespace, log=output, sockets=sockets, environment=self.environment
        )

    def boot(self, spec_file: str, errors: int) -> str:
        """The same for a node. Raises BootError."""
        zygote = self._zygote
        if zygote is not None:
            try:
                return zygote.boot(spec_file, errors)
            except children.SpawnError as error:
                log.warning("executed instead", node=spec_file, error=error)
        return node.boot(spec_file, errors)

    def output(self, spec: Process) -> str:
        """Where a process's own output goes; its log file apart from that rotates by itself."""
        return self._layout.error_log(spec.name) if spec.rotates else self._layout.log(spec.name)

    def _controls(self, spec: Process) -> tuple[str, ...]:
        """How faults of its clock and disk reach a process of ours."""
        if not processes.is_own(spec):
            return ()
        path = self._layout.controls_file(spec.name)
        fault_controls.ensure(path)
        return (FAULT_CONTROLS, path)

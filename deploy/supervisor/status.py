"""What `argosy status` shows: every process with its pid, health, memory and CPU.

Asked for by the command line through the supervisor's control socket. Nothing here runs unasked.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import socket
from dataclasses import asdict, dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from argosy.deploy.linux import netns, time_limits
from argosy.deploy.nodes import containerd
from argosy.deploy.nodes.services import host_pids, services
from argosy.deploy.spec.cluster import NodeConfig
from argosy.deploy.spec.layout import AGENT_PORT
from argosy.deploy.spec.processes import Probe
from argosy.deploy.supervisor.unit import STEADY_S, State

if TYPE_CHECKING:
    from argosy.deploy.supervisor.supervisor import Supervisor

PROBE_TIMEOUT_S: Final = 2.0
NOT_WELL: Final = "not well"
ENDED: Final = "certificate ended"
_HAS_EXPIRED: Final = 10
"""OpenSSL's X509_V_ERR_CERT_HAS_EXPIRED."""
LOG_TAIL_BYTES: Final = 64 << 10
ERROR_LINE: Final = re.compile(r"\S+ \S+ E (.*)")
"""As `argosy.logs` writes it."""
TICKS_PER_S: Final = os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True)
class ProcessReport:
    """One line of `argosy status`."""

    name: str
    pid: int
    state: str
    healthy: bool
    restarts: int = 0
    exit: str = ""
    """How it ended the last time."""
    pss_bytes: int = 0
    """Memory of its own and its share of what it shares."""
    cpu_s: float = 0.0
    """Processor time since it started."""
    up_s: float = 0.0
    reason: str = ""
    """The last error in its log, of one that does not stay up."""
    problem: str = ""
    """What is wrong with one that is not healthy, in two words."""


async def report(supervisor: Supervisor, memory: bool = True) -> dict[str, Any]:
    """All processes of a cluster, and its nodes as configured.

    Without `memory` for those who ask often: the kernel goes through every page of a process to tell its share.
    """
    lines = [_line("supervisor", os.getpid(), State.RUNNING.value, "", 0, "")]
    units = sorted(supervisor.units.items())
    probes = []
    for name, unit in units:
        spec = supervisor.specs.get(name)
        probe = spec.probe if spec is not None else None
        probes.append(_problem(spec.namespace if spec else "", probe, unit.pid))
    problems = await asyncio.gather(*probes)
    later = {*supervisor.specs, *(item.name for item in supervisor.config.nodes)} - {name for name, _ in units}
    lines += [_line(name, 0, State.WAITING.value, NOT_WELL, 0, "") for name in sorted(later)]
    for (name, unit), problem in zip(units, problems, strict=True):
        line = _line(name, unit.pid, unit.state.value, problem, unit.restarts, unit.exit)
        if unit.exit.startswith("code ") and unit.exit != "code 0" and line.up_s < STEADY_S:
            line = replace(line, reason=await asyncio.to_thread(last_error, supervisor.layout.log(name)))
        lines.append(line)
    for item in supervisor.config.nodes:
        unit_of_node = supervisor.units.get(item.name)
        if unit_of_node is not None and unit_of_node.pid:
            lines += await _inside(supervisor, item, unit_of_node.pid)
    if memory:
        lines = [replace(line, pss_bytes=pss_bytes(line.pid)) for line in lines]
    nodes = [{**asdict(item), "ip": supervisor.topology.nodes[item.name].ip} for item in supervisor.config.nodes]
    return {"name": supervisor.config.name, "processes": [asdict(line) for line in lines], "nodes": nodes}


async def brief(supervisor: Supervisor) -> dict[str, Any]:
    """Of `report` what tells whether a start is over: the processes up to the first that is not well.

    A start asks for it again and again. What began last is looked at first, and nobody's memory is summed up.
    """
    config = supervisor.config
    down = {item.name for item in config.nodes if item.crashed or item.leaving}
    lines = []
    for name in {*supervisor.specs, *(item.name for item in config.nodes)} - {*supervisor.units, *down}:
        lines.append(ProcessReport(name, 0, State.WAITING.value, healthy=False))
    for name, unit in reversed(list(supervisor.units.items())):  # it changes meanwhile
        if not all(line.healthy for line in lines):
            break
        if name not in down:
            spec = supervisor.specs.get(name)
            namespace, probe = (spec.namespace, spec.probe) if spec else ("", None)
            problem = await _problem(namespace, probe, unit.pid, time_limits.attempt_s(PROBE_TIMEOUT_S))
            lines.append(_line(name, unit.pid, unit.state.value, problem, unit.restarts, unit.exit))
    return {"processes": [asdict(line) for line in lines], "nodes": [asdict(item) for item in config.nodes]}


async def _inside(supervisor: Supervisor, item: NodeConfig, pid: int) -> list[ProcessReport]:
    """The processes that a node's PID 1 keeps, by their pids on the host."""
    path = f"/proc/{pid}/root"
    outer = host_pids(pid)
    result = []
    for service in services(path):
        name, host_pid = service["name"], outer.get(service["pid"], 0)
        problem = "" if host_pid else NOT_WELL
        if host_pid and name == "containerd":
            answers = await asyncio.to_thread(netns.accepts_unix, path + containerd.SOCKET)
            problem = "" if answers else NOT_WELL
        elif host_pid and name == "agent":
            here = supervisor.topology.nodes[item.name]
            probe = Probe(here.ip, AGENT_PORT, *_identity(supervisor, item))
            problem = await _problem(here.namespace, probe, host_pid)
        state = State.RUNNING if host_pid else State.WAITING
        line = _line(f"{item.name}/{name}", host_pid, state.value, problem, service["restarts"], service["exit"])
        result.append(line)
    return result


def last_error(path: str) -> str:
    """The last error in a process's log, without time and level; empty when there is none near its end."""
    try:
        with open(path, "rb") as file:
            file.seek(max(0, os.fstat(file.fileno()).st_size - LOG_TAIL_BYTES))
            lines = file.read().decode(errors="replace").splitlines()
    except OSError:
        return ""
    return next((found[1] for line in reversed(lines) if (found := ERROR_LINE.fullmatch(line))), "")


def _identity(supervisor: Supervisor, item: NodeConfig) -> tuple[str, str]:
    """Whose certificate a node's agent is shown, and its authority; a machine that joined has only the node's own."""
    layout = supervisor.layout
    if supervisor.config.has_control_plane:
        return f"{layout.pki}/apiserver-kubelet-client", f"{layout.pki}/ca.crt"
    return f"{layout.node_pki(item.name)}/agent", f"{layout.node(item.name)}/pki/ca.crt"


def _line(name: str, pid: int, state: str, problem: str, restarts: int, ended: str) -> ProcessReport:
    cpu_s, up_s = times(pid) if pid else (0.0, 0.0)
    healthy = not problem and pid != 0
    return ProcessReport(
        name, pid, state, healthy, restarts=restarts, exit=ended, cpu_s=cpu_s, up_s=up_s, problem=problem
    )


def pss_bytes(pid: int) -> int:
    """Memory of a process; 0 for one that is gone."""
    with contextlib.suppress(OSError, StopIteration), open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        return int(next(line for line in file if line.startswith("Pss:")).split()[1]) << 10
    return 0


def times(pid: int) -> tuple[float, float]:
    """Processor seconds, and seconds since its start; zeros for one that is gone."""
    cpu_s, up_s = 0.0, 0.0
    with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as stat, open("/proc/uptime", "rb") as uptime:
        fields = stat.read().rpartition(b")")[2].split()
        cpu_s = (int(fields[11]) + int(fields[12])) / TICKS_PER_S
        up_s = float(uptime.read().split()[0]) - int(fields[19]) / TICKS_PER_S
    return round(cpu_s, 2), round(up_s, 2)


async def _problem(namespace: str, probe: Probe | None, pid: int, timeout_s: float = PROBE_TIMEOUT_S) -> str:
    """Empty for one that is well."""
    if not pid:
        return NOT_WELL
    if probe is None:
        return ""
    return await asyncio.to_thread(_tls_problem, namespace, probe, timeout_s)


def _tls_problem(namespace: str, probe: Probe, timeout_s: float = PROBE_TIMEOUT_S) -> str:
    """Empty when a server completes a TLS handshake, with a certificate of the cluster.

    A process that hangs accepts connections but does not; one with another's certificate is of use to nobody.
    """
    import ssl

    def shake() -> str:
        # One that starts refuses the connection, and is asked time and again: certificates are read for no other.
        with socket.create_connection((probe.host, probe.port), timeout=timeout_s) as sock:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.load_verify_locations(probe.ca)
            context.load_cert_chain(probe.identity + ".crt", probe.identity + ".key")
            with context.wrap_socket(sock, server_hostname=probe.host):
                return ""

    try:
        return netns.inside(namespace, shake) if namespace else shake()
    except ssl.SSLCertVerificationError as error:
        return ENDED if error.verify_code == _HAS_EXPIRED else NOT_WELL
    except OSError:
        return NOT_WELL

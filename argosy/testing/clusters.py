"""The `Cluster` object that tests use to drive a running cluster.

Reads and waits go through one persistent connection instead of kubectl, because starting processes would otherwise
take most of a test's time.
"""

import contextlib
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn

import pytest

from argosy._base import well_known
from argosy._base.cluster_environment import build_selection
from argosy._base.errors import UserError
from argosy._base.host import RealClock
from argosy._kube.objects.errors import ApiError
from argosy.deploy.lifecycle.crash_safety import leftovers
from argosy.testing import service_accounts, tracked
from argosy.testing.base_cluster import BaseCluster, format_like_kubectl
from argosy.testing.blocking import BlockingClient
from argosy.testing.commands import COMMAND_TIMEOUT_S, FAST_GO_ENV, Spawned, run
from argosy.testing.failures import CommandFailed, NoContainers, should_hide_traceback
from argosy.testing.steps import record_as_step

if TYPE_CHECKING:
    from argosy._faults.api import Chaos
    from argosy._faults.check.result import CheckResult
    from argosy._kube.objects.types import JsonObject
    from argosy._sdk.client import Client
    from argosy.deploy.faults.fault_objects import FaultObjects

Word = str | os.PathLike[str]

COMMAND_GROUPS: Final = (
    *("addons", "chaos", "chaos pod", "container", "etcd", "export", "image", "image cache", "image store", "node"),
    *("operator", "record", "recording", "service", "store", "template", "token"),
)
"""The `argosy` commands that have subcommands, and so do not accept `--name` themselves."""
COPY_TIMEOUT_S: Final = 1800.0
"""`argosy up --template` has its own timeouts, and says what it was waiting for."""
__tracebackhide__ = should_hide_traceback


@dataclass(frozen=True)
class Process:
    """One process of a cluster, as `argosy status` reports it."""

    name: str
    pid: int
    healthy: bool


class Cluster(BaseCluster):
    """A running cluster, as the `cluster` fixture provides it.

    Failures raise subclasses of AssertionError, so pytest reports them at the test's own line. The attributes `name`
    and `kubeconfig`, a path, let other clients connect.
    """

    def __init__(self, name: str, kubeconfig: Path, kubectl_binary: str) -> None:
        super().__init__(name, RealClock())
        self.kubeconfig = kubeconfig
        self.kubectl_binary = kubectl_binary
        self.api_only = False
        """Whether the cluster runs no containers. Its nodes, if it has any, only simulate them."""
        self._no_nodes_reason = ""
        """Why the cluster has no nodes although nobody asked for that, and how to get some."""
        self.spawned: list[Spawned] = []
        """The programs from `spawn` that are running or that stopped during this test."""
        self.recording_problem = ""
        """The reason why the recording could not start, if any."""
        self._recording_hold = contextlib.ExitStack()
        self._frozen_processes: dict[str, Process] = {}
        self._blocking_client = BlockingClient(self.client)
        tracked.attached.add(self)

    def __repr__(self) -> str:
        return f"<Cluster {self.name}>"

    @classmethod
    def start(
        cls,
        name: str = "",
        *,
        nodes: int = 3,
        stores: int = 3,
        flags: Sequence[str] = (),
        kubectl: str = "kubectl",
        api_only: bool = False,
        ip_family: str = "",
        segments: int = 1,
        kubernetes_version: str = "",
        node_disk: str = "",
        store_disk: str = "",
        network: str = "",
    ) -> Cluster:
        """Create a cluster with `argosy up`, and return once every node is Ready. Remove it with `stop`.

        `stores` is the number of etcd members, and `flags` are further flags for `argosy up`. With `api_only`, nodes
        only simulate containers and state stays in memory. `ip_family` is `ipv4` (the default), `ipv6` or `dual`.
        With several `segments`, nodes are spread over that many subnets and pod traffic between them is tunnelled.
        `kubernetes_version`, such as `1.34`, selects another version than the default.
        `node_disk` and `store_disk`, such as `4Gi`, give each node or etcd member the disk that a power cut needs.
        Clusters with the same `network` reach each other and the host. Raises CommandFailed if the name is taken.
        """
        _check_name_is_free(name)
        cluster = cls._with_temp_kubeconfig(name or leftovers.generate_cluster_name(), kubectl, api_only=api_only)
        kind = build_up_flags(nodes, stores, api_only, node_disk, store_disk, network)
        if ip_family:
            kind += ["--ip-family", ip_family]
        if kubernetes_version:
            kind += ["--kubernetes-version", kubernetes_version]
        if segments != 1:
            kind += ["--segments", str(segments)]
        try:
            cluster.argosy("up", *kind, *flags, timeout_s=180.0)
            cluster._start_recording()
        except BaseException:
            cluster.stop()
            tracked.used.pop(cluster.name, None)  # A failure's report cannot describe a cluster that is gone.
            raise
        return cluster._announce()

    @classmethod
    def from_template(cls, template: str, name: str = "", *, kubectl: str = "kubectl") -> Cluster:
        """Start a copy of a template with `argosy up --template`, and return once it works. Remove it with `stop`."""
        from argosy.deploy.spec import cluster as stored
        from argosy.deploy.spec.layout import Layout

        _check_name_is_free(name)
        cluster = cls._with_temp_kubeconfig(name or leftovers.generate_cluster_name(), kubectl, api_only=False)
        try:
            cluster._start_copy(template)
            cluster.api_only = stored.require_config(Layout(cluster.name)).api_only
            cluster._start_recording()
        except BaseException:
            cluster.stop()
            tracked.used.pop(cluster.name, None)
            raise
        return cluster._announce()

    def _start_copy(self, template: str) -> None:
        """Run `argosy up --template`. A failure is explained at once, because the cluster is then removed."""
        try:
            self.argosy("up", "--template", template, timeout_s=COPY_TIMEOUT_S)
        except CommandFailed as error:
            why = self.argosy("why", "-A", check=False) if well_known.api_sockets(self.name) else ""
            raise CommandFailed(f"{error}{why}") from None

    @classmethod
    def use(cls, name: str, *, kubectl: str = "kubectl") -> Cluster:
        """Attach to an existing cluster on this machine, starting it if it is stopped. Detach with `leave`."""
        from argosy.deploy.lifecycle import launch
        from argosy.deploy.spec import cluster as stored
        from argosy.deploy.spec.layout import Layout

        config = stored.load_config(Layout(name))
        cluster = cls._with_temp_kubeconfig(name, kubectl, api_only=config is not None and config.api_only)
        try:
            if not launch.is_running(Layout(name)):
                cluster.argosy("start", timeout_s=180.0)
            cluster.kubeconfig.touch(mode=0o600)
            cluster.kubeconfig.write_text(cluster.argosy("export kubeconfig"), encoding="utf-8")
            cluster._start_recording()
        except BaseException:
            cluster.leave()
            raise
        return cluster._announce()

    @classmethod
    def _with_temp_kubeconfig(cls, name: str, kubectl: str, *, api_only: bool) -> Cluster:
        """Create a Cluster object with a temporary directory for its kubeconfig."""
        cluster = cls(name, Path(tempfile.mkdtemp(prefix=f"argosy-{name}-"), "kubeconfig"), kubectl)
        cluster.api_only = api_only
        return cluster

    def _announce(self) -> Cluster:
        """Make this the cluster that kubectl reaches, if a fixture has started it. Return this object."""
        if tracked.start_listeners:
            tracked.start_listeners[-1](self)
        return self

    def _start_recording(self) -> None:
        """Start recording the cluster's activity, if recordings are enabled.

        If that fails, store the error in `recording_problem` instead of raising it, because tests can run without a
        recording.
        """
        from argosy.deploy.lifecycle import recording
        from argosy.deploy.spec.layout import Layout

        try:
            if tracked.records:
                self._recording_hold.enter_context(recording.hold(Layout(self.name)))
        except (UserError, OSError) as error:
            self.recording_problem = str(error)

    def stop(self) -> None:
        """Stop the spawned programs and delete the cluster with `argosy down`. Only its logs remain."""
        try:
            self._end_spawned()
            self.argosy("down", timeout_s=120.0)
        finally:
            self.leave()

    def leave(self) -> None:
        """Leave the cluster running, but stop the spawned programs and remove the temporary kubeconfig."""
        self._end_spawned()
        self._blocking_client.close()
        self._load_secret_values()  # The report of the teardown is yet to come.
        tracked.attached.discard(self)
        self._recording_hold.close()
        shutil.rmtree(self.kubeconfig.parent, ignore_errors=True)

    def _end_spawned(self) -> None:
        while self.spawned:
            self.spawned.pop().discard()

    # ---- commands

    @record_as_step("argosy")
    def argosy(self, command: str, *arguments: Word, timeout_s: float = COMMAND_TIMEOUT_S, check: bool = True) -> str:
        """Run an `argosy` command on this cluster and return its stdout. Raises CommandFailed if it fails.

        A subcommand may be part of `command` or follow it: `"node crash"` and `"node", "crash"` are the same.
        With `check=False`, a non-zero exit code does not raise, and stderr is appended to the result.
        """
        tracked.used[self.name] = self
        if command in ("up", "down"):
            self._load_secret_values()  # They are deleted with the cluster, but the test may fail later.
            self._blocking_client.close()  # The cluster may be a new one afterwards, with new certificates.
        words, end = [*command.split(), *_texts(arguments)], len(command.split())
        while end < len(words) and " ".join(words[:end]) in COMMAND_GROUPS:
            end += 1
        words[end:end] = ["--name", self.name]
        line = [sys.executable, "-m", "argosy.cli", *words]
        environment = well_known.SAFE_PATH_ENV | build_selection(self.name, self.kubeconfig)
        done = run(line, environment=environment, timeout_s=timeout_s, check=check, typed=["argosy", *words])
        return done.stdout + (done.stderr if not check else "")

    def kubectl(
        self,
        *arguments: Word,
        stdin: str | None = None,
        timeout_s: float = COMMAND_TIMEOUT_S,
        binary: str = "",
    ) -> str:
        """Run kubectl on this cluster and return its stdout. Raises CommandFailed if it fails or times out."""
        return self.kubectl_result(*arguments, stdin=stdin, timeout_s=timeout_s, binary=binary, check=True).stdout

    @record_as_step("kubectl")
    def kubectl_result(
        self,
        *arguments: Word,
        stdin: str | None = None,
        timeout_s: float = COMMAND_TIMEOUT_S,
        binary: str = "",
        check: bool = False,
    ) -> subprocess.CompletedProcess[str]:
        """Run kubectl and return its exit code, stdout and stderr. A failure raises only with `check`."""
        tracked.used[self.name] = self
        words = _texts(arguments)
        if words[:1] == ["delete"]:
            self._skip_namespace_delay(words[1:])
        if self._no_nodes_reason and words[:1] in (["logs"], ["exec"], ["attach"], ["cp"], ["port-forward"]):
            self.need_containers()
        line = [binary or self.kubectl_binary, "--kubeconfig", str(self.kubeconfig), *words]
        environment = FAST_GO_ENV | build_selection(self.name, self.kubeconfig)  # Plugins of kubectl read these.
        return run(
            line, stdin=stdin, environment=environment, timeout_s=timeout_s, check=check, typed=["kubectl", *words]
        )

    @record_as_step("helm")
    def helm(self, *arguments: Word, stdin: str | None = None, timeout_s: float = 600.0, binary: str = "helm") -> str:
        """Run Helm on this cluster and return its stdout. Raises CommandFailed if it fails or times out."""
        tracked.used[self.name] = self
        if shutil.which(binary) is None:
            raise CommandFailed(f"{binary} is not installed; install Helm, or pass its path as `binary`")
        words = _texts(arguments)
        environment = build_selection(self.name, self.kubeconfig)
        return run(
            [binary, *words], stdin=stdin, environment=environment, timeout_s=timeout_s, typed=["helm", *words]
        ).stdout

    @record_as_step("load image")
    def load_image(self, *images: Word) -> None:
        """Load images into every node (`argosy image load`). Each is an archive or a Docker or Podman image."""
        self.need_containers()
        self.argosy("image load", *images, timeout_s=600.0)

    @record_as_step("add node")
    def add_node(
        self,
        name: str,
        *,
        labels: Mapping[str, str] | None = None,
        taints: Sequence[str] = (),
        mounts: Sequence[str] = (),
    ) -> None:
        """Add a node (`argosy node add`), and return once it is Ready. Raises CommandFailed.

        A taint is `KEY=VALUE:EFFECT`, and a mount is `HOST_PATH:NODE_PATH` or `HOST_PATH:NODE_PATH:ro`. The node
        outlasts the test, unless `cluster.argosy("node remove", name)` removes it.
        """
        self.need_containers()
        flags = [f"--node-label={key}={value}" for key, value in (labels or {}).items()]
        flags += [f"--node-taint={taint}" for taint in taints]
        flags += [f"--node-mount={mount}" for mount in mounts]
        self.argosy("node add", *flags, "--", name, timeout_s=180.0)

    @record_as_step("upgrade")
    def upgrade(self, kubernetes_version: str, *, drain_timeout_s: float = 300.0, accept_loss: bool = False) -> None:
        """Upgrade the cluster by one minor version (`argosy upgrade`): the control plane, and then node by node.

        It cannot be undone, so use a cluster of the test's own. Raises CommandFailed, as for a blocked drain, or if
        the drains would delete emptyDir volumes or pods without a controller and `accept_loss` is false.
        """
        steps = self._count_nodes() + 1
        flags = ("--kubernetes-version", kubernetes_version, "--timeout", f"{drain_timeout_s:f}s")
        self.argosy(
            "upgrade",
            *flags,
            *(["--accept-loss"] if accept_loss else []),
            timeout_s=steps * (drain_timeout_s + COMMAND_TIMEOUT_S),
        )

    @record_as_step("spawn")
    def spawn(self, *command: Word, environment: dict[str, str] | None = None, service_account: str = "") -> Spawned:
        """Start a program, such as an operator, on this machine with `KUBECONFIG` set to this cluster.

        It runs as administrator, or with the permissions and namespace of `service_account` (`NAMESPACE/NAME`).
        It is stopped at the end of its `with` block, or with the cluster. A failing test's report shows its exit code
        and last lines of output. Raises CommandFailed if it cannot start.
        """
        tracked.used[self.name] = self
        kubeconfig = (
            service_accounts.kubeconfig_for(self, self.kubeconfig, service_account)
            if service_account
            else str(self.kubeconfig)
        )
        variables = build_selection(self.name, kubeconfig) | (environment or {})
        self.spawned.append(Spawned(_texts(command), variables))
        return self.spawned[-1]

    @record_as_step("apply")
    def apply(self, *objects: dict[str, Any]) -> None:
        """Apply objects given as dictionaries, as `kubectl apply` does. Raises CommandFailed if one is rejected.

        New objects of built-in kinds are created without starting kubectl.
        """
        from argosy.testing.kubectl import apply as kubectl_apply

        with contextlib.suppress(ApiError):
            objects = tuple(self.ask(lambda client: kubectl_apply.create_builtin_objects(client, objects)))
        if not objects:
            return
        # Send one document, because kubectl does not accept "---" between JSON objects.
        listed = {"apiVersion": "v1", "kind": "List", "items": list(objects)}
        self.kubectl("apply", "-f", "-", stdin=json.dumps(objects[0] if len(objects) == 1 else listed))

    def client(self) -> Client:
        """Return a new asyncio `Client` with administrator rights. Use it in one event loop and close it."""
        from argosy._sdk.client import Client

        return Client.from_cluster(self.name)

    def ask[T](self, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        """Make a client call from a synchronous test, as in `cluster.ask(lambda client: client.nodes.list())`.

        The connection is reused, so this is much faster than kubectl. Raises ApiError if the request fails.
        """
        tracked.used[self.name] = self
        return self._blocking_client.run(work)

    @record_as_step("exec")
    def exec(self, pod: str, *command: str, namespace: str = "default", container: str = "") -> str:
        """Run a command in a pod and return its stdout. Pass the arguments of `kubectl exec`; `--` is optional.

        kubectl is started only for a target such as `deployment/web` and for flags other than `-n` and `-c`. Raises
        CommandFailed if the command cannot start, exits with a non-zero code or times out.
        """
        from argosy.testing.kubectl import exec as kubectl_exec

        self.need_containers()
        call = kubectl_exec.parse_exec_args([pod, *command], namespace, container)
        if not call.pod:
            return self.kubectl("exec", *call.kubectl_args)
        line = f"exec {call.pod} -- {' '.join(call.command)}"
        try:
            done = self.ask(lambda client: kubectl_exec.exec_in_pod(client, call, COMMAND_TIMEOUT_S))
        except ApiError as error:
            raise CommandFailed(f"{line}: {format_like_kubectl(error)}") from None
        stdout, stderr = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        if done.exit_code:
            raise CommandFailed(f"{line}: exit code {done.exit_code}\n{stdout}{stderr}")
        return stdout

    # ---- processes and nodes

    def need_containers(self) -> None:
        """Raise NoContainers on an API-only cluster, or skip the test with `--argosy-containers=skip`."""
        if self.api_only:
            self._lack_containers(
                "this cluster is API-only, so it cannot run containers or inject faults other than API faults"
            )

    def _lack_containers(self, problem: str) -> NoReturn:
        message = ". ".join(filter(None, (problem, self._no_nodes_reason)))
        if tracked.skips:
            pytest.skip(message)
        raise NoContainers(message)

    def _check_pod_wait(self, parts: Sequence[object], failed_for_s: float | None) -> None:
        if self._no_nodes_reason:
            from argosy.testing.nodeless import guard

            targets = [target for query in self._check_queries for target in query.targets]
            guard.check_attempt(self, parts, targets, failed_for_s)

    @property
    def state(self) -> Path:
        """The cluster's state directory, which holds its certificates, etcd data and nodes."""
        return well_known.cluster_state_dir(self.name)

    def processes(self) -> dict[str, Process]:
        """Return the cluster's processes by name, such as `etcd-1`, `apiserver-1`, `node-1` and `node-1/agent`."""
        from argosy.deploy.lifecycle import launch
        from argosy.deploy.lifecycle.control_socket import ControlError
        from argosy.deploy.spec.layout import Layout

        try:
            report = launch.get_status(Layout(self.name), memory=False)
        except ControlError as error:
            raise CommandFailed(str(error)) from None
        return {
            item["name"]: Process(item["name"], int(item["pid"] or 0), bool(item["healthy"]))
            for item in report["processes"]
        }

    @record_as_step("kill")
    def kill(self, *names: str) -> int:
        """Send SIGKILL to the named processes, and return the PID that the first one had."""
        import signal

        self.need_containers()
        found = self._frozen_processes or self.processes()
        pids = [found[name].pid for name in names]
        assert all(pids), f"not all of {', '.join(names)} are running"
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        return pids[0]

    @contextlib.contextmanager
    def unsupervised(self) -> Iterator[dict[str, Process]]:
        """Pause the supervisor for a `with` block, so that killed processes are not restarted until it ends.

        Yields the processes as they were on entry. Do not run `argosy` commands in the block: they wait for the
        supervisor.
        """
        import signal

        self.need_containers()
        held = self.processes()
        supervisor = held["supervisor"].pid
        os.kill(supervisor, signal.SIGSTOP)
        self._frozen_processes = held
        try:
            yield held
        finally:
            self._frozen_processes = {}
            os.kill(supervisor, signal.SIGCONT)

    # ---- faults

    @property
    def chaos(self) -> Chaos:
        """The fault injector, as in `with cluster.chaos.partition("node-1"): …`.

        Faults that are still active when the test ends are healed. An API-only cluster supports only `chaos.api`.
        """
        from argosy._faults.api import Chaos

        tracked.used[self.name] = self
        tracked.harmed.add(self.name)
        chaos = Chaos(self.name, tracked.lapses.append, tracked.misses.append)
        chaos.api_faults, chaos.before_component_fault = tracked.api_faults, self.need_containers
        return chaos

    @record_as_step("check")
    def check(self, /, *targets: str, must_pass: bool = True, **options: Any) -> CheckResult:
        """Check whether an application survives rollouts, lost nodes and outages, as `argosy check` does.

        An example is `check("helm/shop", requests=["GET ingress/shop/products"], optional=["redis"])`. The options
        are `namespace`, `requests`, `headers`, `optional`, `rate`, `timeout_s`, `steps`, `step_until`, `trust_steps`,
        `singletons`, `only`, `skip`, `fixes`, `outage_s`, `recovery_timeout_s`, `strict`, `accept`, `report`,
        `junit`, `summary`, `traffic` and `protos`. `skip` is a mapping from scenarios to reasons.
        A step is a command line, a list of words or a function, and is not undone. To limit the downtime of
        singletons, pass a mapping to seconds or `None`, as in `singletons={"deployment/admin": 30}`.

        Raises `CheckFailed` if the check fails or is inconclusive, unless `must_pass` is false.
        """
        from argosy._faults.check.run import run_in_test

        self.need_containers()
        tracked.used[self.name] = self
        tracked.harmed.add(self.name)
        return run_in_test(self.name, targets, must_pass, options)

    # ---- what the plugin reads from the cluster's machine, which may be a container

    def _fault_objects(self) -> FaultObjects | None:
        """Return a client for the fault objects, or None if the test has stopped or removed the cluster."""
        from argosy.deploy.faults.fault_objects import FaultObjects

        return FaultObjects.of_cluster(self.name) if well_known.api_sockets(self.name) else None

    def _count_nodes(self) -> int:
        from argosy.deploy.spec.cluster import require_config
        from argosy.deploy.spec.layout import Layout

        return len(require_config(Layout(self.name)).nodes)

    def _load_secret_values(self) -> None:
        """Tell this process's redactor the values that the cluster's Secrets have had."""
        from argosy.deploy.lifecycle.known_secrets import try_load_secret_values

        try_load_secret_values(self.name)

    def _export_logs(self, directory: Path, timeout_s: float) -> None:
        self.argosy("export logs", str(directory), timeout_s=timeout_s)

    def _read_recording(self, since_s: float, title: str, extra_lines: Sequence[JsonObject]) -> list[JsonObject]:
        from argosy._diagnosis.recording.file_format import RecordingError
        from argosy.deploy.lifecycle import recording
        from argosy.deploy.spec.layout import Layout

        if not recording.is_recording(layout := Layout(self.name)):
            raise RecordingError("recording was not enabled")
        return list(recording.read_recording(layout, since_s=since_s, title=title, extra_lines=extra_lines))

    def _skip_namespace_delay(self, arguments: Sequence[str]) -> None:
        from argosy.testing.kubectl import delete as kubectl_delete

        for name in kubectl_delete.awaited_namespaces(arguments):
            with contextlib.suppress(ApiError):  # The deletion itself reports what is wrong.
                self.ask(functools.partial(kubectl_delete.skip_deletion_delay, name=name))

    def _run_kubectl(self, *arguments: str, **options: Any) -> str:
        return self.kubectl(*arguments, **options)

    def _sleep(self, pause_s: float) -> None:
        import threading

        threading.Event().wait(pause_s)


def build_up_flags(
    nodes: int, stores: int, api_only: bool, node_disk: str, store_disk: str, network: str
) -> list[str]:
    """Return the flags of `argosy up` for a test's cluster."""
    if api_only:
        return ["--api-only", "--in-memory", "--hollow-nodes", str(nodes)]
    flags = ["--nodes", str(nodes), "--stores", str(stores), "--no-uplink"]
    flags += ["--node-disk", node_disk] if node_disk else []
    flags += ["--store-disk", store_disk] if store_disk else []
    return flags + (["--network", network] if network else [])


def _texts(words: Sequence[Word]) -> list[str]:
    return [os.fspath(word) for word in words]


def _check_name_is_free(name: str) -> None:
    """Raise CommandFailed if a cluster has this name, because the cleanup after a failed start would delete it."""
    from argosy.deploy.spec import cluster as stored

    if name and name in stored.list_clusters():
        raise CommandFailed(f"cluster {name!r} already exists; choose another name, or attach with `Cluster.use`")

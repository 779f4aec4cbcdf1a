"""A running cluster as a test sees it.

What a test reads or waits for it asks by one connection that is kept, not by a new kubectl each time: on a machine
that runs a whole cluster, starting processes is what tests would otherwise spend most on.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

import pytest

from argosy.base import places
from argosy.base.errors import UserError
from argosy.host import RealClock
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.testing import leftovers
from argosy.testing.blocking import BlockingClient
from argosy.testing.commands import BRIEF, COMMAND_TIMEOUT_S, Spawned, run
from argosy.testing.failures import CommandFailed, NoContainers, NotSo, is_verdict
from argosy.testing.steps import step

if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.deploy.chaos.api import Chaos
    from argosy.objects.types import JsonObject
    from argosy.testing.kubectl_delete import Deleted
    from argosy.testing.kubectl_get import Origin, Query

T = TypeVar("T")
Word = str | os.PathLike[str]

WAIT_S = 60.0
POLL_S = 0.1
MAX_POLL_S = 1.0
LEAST_PAUSE_S = 0.02
CHECKING_SHARE = 0.2
"""How much of the time checks may take when changes call for them; the rest is for what is waited for."""
MAX_SEEN = 8
"""Queries of a check whose changes are noticed at once."""
_ANY: Any = object()
"""Any value that is true."""
harmed: set[str] = set()
"""Clusters whose faults were asked for since the last test ended."""
used: dict[str, Cluster] = {}
"""Clusters that were asked anything since the last test ended."""
__tracebackhide__ = is_verdict


@dataclass(frozen=True)
class Process:
    """One process of a cluster, as `argosy status` reports it."""

    name: str
    pid: int
    healthy: bool


class Cluster:
    """A running cluster. Every method raises AssertionError with what was seen when it does not succeed in time."""

    skips: ClassVar[bool] = False
    """Whether tests that need containers are skipped where there are none."""
    records: ClassVar[bool] = False
    """Whether `start` and `use` begin a recording."""

    def __init__(self, name: str, kubeconfig: Path, kubectl_binary: str) -> None:
        self.name = name
        self.kubeconfig = kubeconfig
        self.kubectl_binary = kubectl_binary
        self.api_only = False
        """Whether its nodes only pretend to run containers."""
        self.spawned: list[Spawned] = []
        """What `spawn` started and runs, or has ended since the test began."""
        self.recording_problem = ""
        """Why its recording did not begin."""
        self._ends_recording = False
        self._clock = RealClock()
        self._held: dict[str, Process] = {}
        self._kept = BlockingClient(self.client)
        self._seen: dict[Query, Sequence[Origin]] = {}
        """What the check that `eventually` calls has read."""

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
    ) -> Cluster:
        """`argosy up`; returns once every node is Ready. With `api_only` nodes pretend, and nothing is on disk.

        `ip_family` is `ipv4`, as without it, `ipv6` or `dual`.
        With several `segments` nodes are put into them in turn, and pods' packets between them are tunnelled.
        """
        cluster = cls._called(name or leftovers.new_name(), kubectl, api_only=api_only)
        kind = ["--nodes", str(nodes), "--stores", str(stores), "--no-uplink"]
        if api_only:
            kind = ["--api-only", "--in-memory", "--hollow-nodes", str(nodes)]
        if ip_family:
            kind += ["--ip-family", ip_family]
        if segments != 1:
            kind += ["--segments", str(segments)]
        try:
            cluster.argosy("up", *kind, *flags, timeout_s=180.0)
            cluster._record()
        except BaseException:
            cluster.stop()
            raise
        return cluster

    @classmethod
    def use(cls, name: str, *, kubectl: str = "kubectl") -> Cluster:
        """A cluster of this machine that is there; one that was stopped is started. Raises CommandFailed."""
        from argosy.deploy.lifecycle import launch
        from argosy.deploy.spec import cluster as stored
        from argosy.deploy.spec.layout import Layout

        config = stored.load(Layout(name))
        cluster = cls._called(name, kubectl, api_only=config is not None and config.api_only)
        try:
            if not launch.is_running(Layout(name)):
                cluster.argosy("start", timeout_s=180.0)
            cluster.kubeconfig.touch(mode=0o600)
            cluster.kubeconfig.write_text(cluster.argosy("export kubeconfig"), encoding="utf-8")
            cluster._record()
        except BaseException:
            cluster.leave()
            raise
        return cluster

    @classmethod
    def _called(cls, name: str, kubectl: str, *, api_only: bool) -> Cluster:
        """With a folder of its own for its kubeconfig."""
        cluster = cls(name, Path(tempfile.mkdtemp(prefix=f"argosy-{name}-"), "kubeconfig"), kubectl)
        cluster.api_only = api_only
        return cluster

    def _record(self) -> None:
        """Tests run without it, too."""
        from argosy.deploy.lifecycle import recording
        from argosy.deploy.spec.layout import Layout

        try:
            self._ends_recording = self.records and recording.start(Layout(self.name))
        except (UserError, OSError) as error:
            self.recording_problem = str(error)

    def stop(self) -> None:
        """`argosy down`: nothing is left but logs."""
        self._ends_recording = False
        try:
            self._end_spawned()
            self.argosy("down", timeout_s=120.0)
        finally:
            self.leave()

    def leave(self) -> None:
        """It runs on; what `start`, `use` and `spawn` made beside it goes."""
        self._end_spawned()
        self._kept.close()
        # Other workers of pytest-xdist may still have tests on it.
        if self._ends_recording and "PYTEST_XDIST_WORKER" not in os.environ:
            from argosy.deploy.lifecycle import recording
            from argosy.deploy.spec.layout import Layout

            with contextlib.suppress(UserError, OSError):  # a test has removed it
                recording.stop(Layout(self.name))
        shutil.rmtree(self.kubeconfig.parent, ignore_errors=True)

    def _end_spawned(self) -> None:
        while self.spawned:
            self.spawned.pop().discard()

    # ---- commands

    @step("argosy")
    def argosy(self, command: str, *arguments: Word, timeout_s: float = COMMAND_TIMEOUT_S, check: bool = True) -> str:
        """Run `argosy COMMAND --name THIS …`; gives its output."""
        used[self.name] = self
        if command in ("up", "down"):
            self._kept.close()  # it may be another cluster afterwards, with other certificates
        words = [*command.split(), "--name", self.name, *_texts(arguments)]
        line = [sys.executable, "-m", "argosy.cli", *words]
        environment = {**places.SAFE, "KUBECONFIG": str(self.kubeconfig)}
        done = run(line, environment=environment, timeout_s=timeout_s, check=check, typed=["argosy", *words])
        return done.stdout + (done.stderr if not check else "")

    def kubectl(
        self,
        *arguments: Word,
        stdin: str | None = None,
        timeout_s: float = COMMAND_TIMEOUT_S,
        binary: str = "",
    ) -> str:
        """Run kubectl; gives its standard output. Raises CommandFailed."""
        return self.kubectl_result(*arguments, stdin=stdin, timeout_s=timeout_s, binary=binary, check=True).stdout

    @step("kubectl")
    def kubectl_result(
        self,
        *arguments: Word,
        stdin: str | None = None,
        timeout_s: float = COMMAND_TIMEOUT_S,
        binary: str = "",
        check: bool = False,
    ) -> subprocess.CompletedProcess[str]:
        used[self.name] = self
        words = _texts(arguments)
        line = [binary or self.kubectl_binary, "--kubeconfig", str(self.kubeconfig), *words]
        return run(line, stdin=stdin, environment=BRIEF, timeout_s=timeout_s, check=check, typed=["kubectl", *words])

    @step("load image")
    def load_image(self, *images: Word) -> None:
        """Into every node, as `argosy image load`: archives, or Docker's or Podman's names. Raises CommandFailed."""
        self.need_containers()
        self.argosy("image load", *images, timeout_s=600.0)

    @step("spawn")
    def spawn(self, *command: Word, environment: dict[str, str] | None = None) -> Spawned:
        """Start a program on this machine, such as an operator, with `KUBECONFIG` set; it ends with its `with` block,
        or with the cluster. A test that fails shows its exit code and its last lines. Raises CommandFailed."""
        used[self.name] = self
        variables = {"KUBECONFIG": str(self.kubeconfig), **(environment or {})}
        self.spawned.append(Spawned(_texts(command), variables))
        return self.spawned[-1]

    @step("apply")
    def apply(self, *objects: dict[str, Any]) -> None:
        """As `kubectl apply`, which is started only where there is something to merge or to complain of.

        Raises CommandFailed.
        """
        from argosy.testing import kubectl_apply

        with contextlib.suppress(ApiError):
            objects = tuple(self.ask(lambda client: kubectl_apply.create(client, objects)))
        if not objects:
            return
        # One document: kubectl tells JSON from YAML once, and then knows no "---" between JSON objects.
        listed = {"apiVersion": "v1", "kind": "List", "items": list(objects)}
        self.kubectl("apply", "-f", "-", stdin=json.dumps(objects[0] if len(objects) == 1 else listed))

    @step("get")
    def get(self, *arguments: str) -> dict[str, Any]:
        """What `kubectl get … -o json` gives, without starting it. Raises CommandFailed.

        Types and names as kubectl takes them, `-n`, `-A`, `-l` and `--field-selector`; with anything else it is
        kubectl that answers.
        """
        from argosy.testing import kubectl_get

        query = kubectl_get.parse(arguments)
        if query is None:
            result: dict[str, Any] = json.loads(self.kubectl("get", *arguments, "-o", "json") or "{}")
            return result
        try:
            return self._read(query)
        except ApiError as error:
            raise CommandFailed(f"get {' '.join(arguments)}: {_as_kubectl(error)}") from None

    @step("delete")
    def delete(self, *arguments: str) -> None:
        """As `kubectl delete`, without starting it; returns when what was deleted is gone. Raises CommandFailed.

        Types and names as kubectl takes them, `-n`, `-l`, `--field-selector`, `--all`, `--now`, `--grace-period`,
        `--cascade`, `--ignore-not-found`, `--timeout` and `--wait=false`; with anything else it is kubectl that
        deletes.
        """
        from argosy.testing import kubectl_delete

        said = f"delete {' '.join(arguments)}"
        deletion = kubectl_delete.parse(arguments)
        if deletion is None:
            self.kubectl("delete", *arguments)
            return
        try:
            deleted = self.ask(lambda client: kubectl_delete.delete(client, deletion))
        except ApiError as error:
            raise CommandFailed(f"{said}: {_as_kubectl(error)}") from None
        if deletion.waits:
            self.eventually(
                lambda: [each.name for each in deleted if self._is_there(each)],
                equals=[],
                timeout_s=deletion.timeout_s or COMMAND_TIMEOUT_S,
                what=said,
            )

    def _is_there(self, deleted: Deleted) -> bool:
        """It, and not another of its name. Raises ApiError."""
        from argosy.testing import kubectl_get

        try:
            return meta.uid(self._read(deleted.query)) == deleted.uid
        except kubectl_get.NotThere:
            return False

    def _read(self, query: Query) -> JsonObject:
        """Raises ApiError, NotThere."""
        from argosy.testing import kubectl_get

        try:
            found = self.ask(lambda client: kubectl_get.answer(client, query))
        except kubectl_get.NotThere as error:
            self._note(query, error.seen)
            raise
        self._note(query, found.seen)
        return found.object

    def _note(self, query: Query, seen: Sequence[Origin]) -> None:
        if len(self._seen) < MAX_SEEN or query in self._seen:
            self._seen[query] = seen

    @step("wait")
    def wait(self, target: str, condition: str = "", *flags: str, timeout_s: float = WAIT_S) -> None:
        """As `kubectl wait`, by its words, or as `wait(TARGET, CONDITION)` without `--for`. Conditions are
        `condition=TYPE[=STATUS]`, `jsonpath={PATH}[=VALUE]`, `create` and `delete`; flags those of `get`, `--all` and
        `--timeout`. What does not exist yet is waited for. With any other flag it is kubectl that waits.

        Raises AssertionError, which says why it is not so, and ValueError for what is no condition or duration.
        """
        from argosy.testing import kubectl_wait

        wait = kubectl_wait.parse([target, *([condition] if condition else ()), *flags], timeout_s)
        if wait.query is None:
            self.kubectl("wait", *wait.words, timeout_s=wait.timeout_s + COMMAND_TIMEOUT_S)
            return
        check = kubectl_wait.check(wait.query, wait.conditions, self._read)
        self.eventually(check, timeout_s=wait.timeout_s, what=wait.what)

    def client(self) -> Client:
        """A gRPC client with the administrator's certificate; use it within one event loop and close it."""
        from argosy.client import Client

        return Client.from_cluster(self.name)

    def ask(self, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        """What the client gives, in tests that are not asynchronous: `cluster.ask(lambda c: c.pods.get("web-0", …))`.

        Raises ApiError. The client is kept: this takes a millisecond where kubectl takes a hundred.
        """
        used[self.name] = self
        return self._kept.run(work)

    @step("exec")
    def exec(self, pod: str, *command: str, namespace: str = "default", container: str = "") -> str:
        """What a command prints in a pod, as `kubectl exec`: by its words, or as `exec(POD, *COMMAND)`. kubectl is
        started only to choose among the pods of a `TYPE/NAME`, and for flags other than `-n` and `-c`.

        Raises CommandFailed when it cannot run, ends with another exit code than 0, or takes too long.
        """
        from argosy.testing import kubectl_exec

        self.need_containers()
        call = kubectl_exec.parse([pod, *command], namespace, container)
        if not call.pod:
            return self.kubectl("exec", *call.words)
        line = f"exec {call.pod} -- {' '.join(call.command)}"
        try:
            done = self.ask(lambda client: kubectl_exec.run(client, call, COMMAND_TIMEOUT_S))
        except ApiError as error:
            raise CommandFailed(f"{line}: {_as_kubectl(error)}") from None
        printed, complaints = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        if done.exit_code:
            raise CommandFailed(f"{line}: exit code {done.exit_code}\n{printed}{complaints}")
        return printed

    # ---- processes and nodes

    def need_containers(self) -> None:
        """Raises NoContainers where they only pretend to run, or skips the test where that was chosen."""
        if self.api_only:
            reason = "this cluster is an API only: no container runs in it, and no process can be harmed"
            if self.skips:
                pytest.skip(reason)
            raise NoContainers(reason)

    @property
    def state(self) -> Path:
        """The cluster's folder on disk: certificates, store members, nodes."""
        return places.state(self.name)

    def processes(self) -> dict[str, Process]:
        """By name: `etcd-1`, `apiserver-1`, `scheduler-1`, `node-1`, `node-1/agent`, … Raises CommandFailed."""
        from argosy.deploy.lifecycle import launch
        from argosy.deploy.lifecycle.control_socket import ControlError
        from argosy.deploy.spec.layout import Layout

        try:
            report = launch.status(Layout(self.name), memory=False)
        except ControlError as error:
            raise CommandFailed(str(error)) from None
        return {
            item["name"]: Process(item["name"], int(item["pid"] or 0), bool(item["healthy"]))
            for item in report["processes"]
        }

    @step("kill")
    def kill(self, *names: str) -> int:
        """kill -9 processes by their names, all at once; gives the former pid of the first."""
        import signal

        self.need_containers()
        found = self._held or self.processes()
        pids = [found[name].pid for name in names]
        assert all(pids), f"not all of {', '.join(names)} are running"
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        return pids[0]

    @contextlib.contextmanager
    def unsupervised(self) -> Iterator[dict[str, Process]]:
        """What dies inside the block stays dead until its end: the supervisor is stopped, then goes on.

        Gives the processes as they were. `argosy` commands wait for the supervisor, so they are for after the block.
        """
        import signal

        self.need_containers()
        held = self.processes()
        supervisor = held["supervisor"].pid
        os.kill(supervisor, signal.SIGSTOP)
        self._held = held
        try:
            yield held
        finally:
            self._held = {}
            os.kill(supervisor, signal.SIGCONT)

    # ---- faults

    @property
    def chaos(self) -> Chaos:
        """Faults, as in `with cluster.chaos.partition("node-1"): …`. See docs/guides/testing/faults.md.

        Whatever a test leaves in force is healed when it ends.
        """
        from argosy.deploy.chaos.api import Chaos

        self.need_containers()
        harmed.add(self.name)
        return Chaos(self.name)

    # ---- waiting

    @step("eventually")
    def eventually(
        self,
        check: Callable[[], T],
        *,
        equals: object = _ANY,
        timeout_s: float = WAIT_S,
        poll_s: float | None = None,
        what: str = "",
    ) -> T:
        """Call `check` until it neither fails (AssertionError, ApiError) nor gives a false value; gives its value.

        Between two calls are `poll_s` seconds, or else a tenth of the time waited so far, at most one: whoever waits
        long shall not keep the processors from what is waited for. Then again, `check` is called as soon as anything
        changes that it has read by `get`.

        With `equals` it is to give that value, and a failure says what it gave instead. A failure also says why
        what `check` has read is not well, as `argosy why` does.
        """
        began = self._clock.monotonic()
        while True:
            self._seen = {}
            asked = self._clock.monotonic()
            problem: object
            try:
                value = check()
                if value == equals if equals is not _ANY else value:
                    return value
                problem = repr(value) if equals is _ANY else f"{value!r}, not {equals!r}"
            except (AssertionError, ApiError, KeyError, IndexError) as error:
                problem = error if isinstance(error, AssertionError | ApiError) else repr(error)
            now = self._clock.monotonic()
            if now - began >= timeout_s:
                said = f"{what or getattr(check, '__name__', 'check')}: not so after {timeout_s:g} s: {problem}"
                raise NotSo("\n\n".join((said, *self._explain_seen())))
            if poll_s is None:
                self._await_news(min(max((now - began) / 10, POLL_S), MAX_POLL_S), now - asked)
            else:
                _sleep(poll_s)

    def _explain_seen(self) -> list[str]:
        from argosy.testing import explanations

        queries = list(self._seen)
        try:
            return self.ask(lambda client: explanations.of_read(client, self.name, queries)) if queries else []
        except (ApiError, TimeoutError):  # there is no cluster now, as the failure says itself
            return []

    def _await_news(self, pause_s: float, checked_s: float) -> None:
        """Until something changes of what was read, and `pause_s` at most. A check that took long is not hurried."""
        from argosy.testing import kubectl_get

        seen = [each for part in self._seen.values() for each in part]
        least_s = max(LEAST_PAUSE_S, checked_s * (1 / CHECKING_SHARE - 1))
        if not seen or least_s >= pause_s:
            _sleep(pause_s)
            return
        _sleep(least_s)
        until = self._clock.monotonic() + pause_s - least_s
        try:
            self.ask(lambda _: kubectl_get.outdated(seen, pause_s - least_s))
        except ApiError:  # there is no cluster now
            _sleep(max(0.0, until - self._clock.monotonic()))


def _texts(words: Sequence[Word]) -> list[str]:
    return [os.fspath(word) for word in words]


def _sleep(pause_s: float) -> None:
    import threading

    threading.Event().wait(pause_s)


def _as_kubectl(error: ApiError) -> str:
    """In kubectl's words."""
    return f"Error from server ({error.reason}): {error.message}"

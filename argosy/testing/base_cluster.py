"""The methods that read, delete and wait for objects, which real and simulated test clusters share."""

import contextlib
import json
import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from typing import TYPE_CHECKING, Any

from argosy._base.callbacks import require_plain
from argosy._base.errors import UserError, describe_error
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy.testing import tracked
from argosy.testing.commands import COMMAND_TIMEOUT_S
from argosy.testing.failures import CommandFailed, NoContainers, WaitTimeout, should_hide_traceback
from argosy.testing.steps import record_as_step

if TYPE_CHECKING:
    from argosy._base.host import Clock
    from argosy._kube.objects.types import JsonObject
    from argosy._sdk.client import Client
    from argosy.testing.kubectl.delete import DeletedObject
    from argosy.testing.kubectl.get import GetQuery, WatchPoint


WAIT_S = 60.0
ROLLOUT_S = 300.0
POLL_S = 0.1
MAX_POLL_S = 1.0
LEAST_PAUSE_S = 0.02
CHECKING_SHARE = 0.2
"""The largest fraction of time that `eventually` spends rerunning its check. The rest is left for the cluster."""
MAX_SEEN = 8
"""The maximum number of queries that `eventually` watches for changes between attempts."""
_ANY: Any = object()
"""The default for `equals`, which accepts any truthy value."""
__tracebackhide__ = should_hide_traceback


class BaseCluster(ABC):
    """A cluster that a synchronous test reads and waits for. Timeouts are measured on `clock`."""

    def __init__(self, name: str, clock: Clock) -> None:
        tracked.has_had_cluster = True
        self.name = name
        self._clock = clock
        self._check_queries: dict[GetQuery, Sequence[WatchPoint]] = {}
        """The queries that the current check of `eventually` has made."""

    @abstractmethod
    def ask[T](self, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        """Call `work` with a client and return its result."""

    @abstractmethod
    def _run_kubectl(self, *arguments: str, **options: Any) -> str:
        """Run a command whose flags only kubectl understands, and return its stdout."""

    @abstractmethod
    def _sleep(self, pause_s: float) -> None:
        """Let the cluster run for a while."""

    @record_as_step("get")
    def get(self, *arguments: str) -> dict[str, Any]:
        """Return the parsed output of `kubectl get … -o json`. Raises CommandFailed if the request fails.

        Types, names, `-n`, `-A`, `-l` and `--field-selector` are handled without starting kubectl.
        """
        from argosy.testing.kubectl import get as kubectl_get

        query = kubectl_get.parse_get_args(arguments)
        if query is None:
            result: dict[str, Any] = json.loads(self._run_kubectl("get", *arguments, "-o", "json") or "{}")
            return result
        try:
            return self._read(query)
        except ApiError as error:
            raise CommandFailed(f"get {' '.join(arguments)}: {format_like_kubectl(error)}") from None

    @record_as_step("delete")
    def delete(self, *arguments: str) -> None:
        """Delete objects as `kubectl delete` does, and wait until they are gone. Raises CommandFailed if it is
        rejected.

        Types, names, `-n`, `-l`, `--field-selector`, `--all`, `--now`, `--grace-period`, `--cascade`,
        `--ignore-not-found`, `--timeout` and `--wait=false` are handled without starting kubectl.
        """
        from argosy.testing.kubectl import delete as kubectl_delete

        message = f"delete {' '.join(arguments)}"
        deletion = kubectl_delete.parse_delete_args(arguments)
        if deletion is None:
            self._run_kubectl("delete", *arguments)
            return
        self._skip_namespace_delay(arguments)
        try:
            deleted = self.ask(lambda client: kubectl_delete.delete_objects(client, deletion))
        except ApiError as error:
            raise CommandFailed(f"{message}: {format_like_kubectl(error)}") from None
        if deletion.should_wait:
            self.eventually(
                lambda: [each.name for each in deleted if self._still_exists(each)],
                equals=[],
                timeout_s=deletion.timeout_s or COMMAND_TIMEOUT_S,
                what=message,
            )

    @record_as_step("evict")
    def evict(
        self, target: str, *, namespace: str = "default", count: int | None = None, timeout_s: float = ROLLOUT_S
    ) -> list[str]:
        """Evict the pods of a target such as `deployment/web`, or `count` of them, and return their names once they
        are gone. Evictions respect PDBs. Raises CommandFailed if one is still refused after `timeout_s`.
        """
        from argosy._faults import disruptions

        return self._disrupt(
            f"evict {target}", lambda api: disruptions.evict(api, target, namespace, count, timeout_s)
        )

    @record_as_step("drain")
    def drain(
        self, target: str, *, accept_loss: bool = False, timeout_s: float = ROLLOUT_S
    ) -> contextlib.AbstractContextManager[object]:
        """Cordon and drain a node, `zone/NAME` or the nodes with a label. A `with` block uncordons them at its end.

        Raises CommandFailed, and uncordons them, if a PDB blocks the drain. It also does if the drain would delete
        emptyDir volumes or pods without a controller, unless `accept_loss` is true.
        """
        from argosy._faults import disruptions
        from argosy.deploy.lifecycle.node_drain.drain import Drain

        settings = Drain(timeout_s, accept_loss)
        nodes = self._disrupt(f"drain {target}", lambda api: disruptions.drain_nodes(api, target, settings))
        undo = contextlib.ExitStack()
        undo.callback(
            self._disrupt, f"uncordon {target}", lambda api: disruptions.uncordon_nodes(api, nodes, timeout_s)
        )
        return undo

    @record_as_step("restart")
    def restart(self, target: str, *, namespace: str = "default", timeout_s: float = ROLLOUT_S) -> None:
        """Restart a workload, or all of `helm/RELEASE`, as `kubectl rollout restart` does, and wait for the rollout.

        Raises CommandFailed if it is not complete after `timeout_s`.
        """
        from argosy._faults import disruptions

        now_s = self._clock.now()
        self._disrupt(f"restart {target}", lambda api: disruptions.restart(api, target, namespace, now_s, timeout_s))

    def _disrupt[T](self, what: str, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        try:
            return self.ask(work)
        except (ApiError, UserError) as error:
            raise CommandFailed(f"{what}: {describe_error(error)}") from None

    def _skip_namespace_delay(self, arguments: Sequence[str]) -> None:  # noqa: B027  # optional
        """Prepare for `kubectl delete` with these arguments. Only a cluster that runs in real time needs to."""

    def _still_exists(self, deleted: DeletedObject) -> bool:
        """Return whether the deleted object still exists. A new object with the same name does not count."""
        from argosy.testing.kubectl import get as kubectl_get

        try:
            return meta.uid(self._read(deleted.query)) == deleted.uid
        except kubectl_get.ObjectNotFound:
            return False

    def _read(self, query: GetQuery) -> JsonObject:
        """Run a parsed `kubectl get` query through the client, and return the object or list.

        The query is remembered, so that `Cluster.eventually` can retry as soon as the result changes. Raises
        ObjectNotFound or ApiError.
        """
        from argosy.testing.kubectl import get as kubectl_get

        try:
            found = self.ask(lambda client: kubectl_get.run_query(client, query))
        except kubectl_get.ObjectNotFound as error:
            self._track_query(query, error.watch_points)
            raise
        self._track_query(query, found.watch_points)
        return found.object

    def _track_query(self, query: GetQuery, seen: Sequence[WatchPoint]) -> None:
        if len(self._check_queries) < MAX_SEEN or query in self._check_queries:
            self._check_queries[query] = seen

    @record_as_step("wait")
    def wait(self, target: str, condition: str = "", *flags: str, timeout_s: float = WAIT_S) -> None:
        """Wait for a condition as `kubectl wait` does, even if the object does not exist yet.

        Pass kubectl's arguments, or use the short form `wait("deployment/web", "condition=Available")`. Conditions
        are `condition=TYPE[=STATUS]`, `jsonpath={PATH}[=VALUE]`, `create` and `delete`. Flags other
        than those of `get`, `--all` and `--timeout` make kubectl do the waiting.

        Raises `WaitTimeout` with a diagnosis on timeout, or at once if a named Job or pod has finished without the
        condition. Raises ValueError for an invalid condition or duration.
        """
        from argosy.testing.kubectl import wait as kubectl_wait

        wait = kubectl_wait.parse_wait_args([target, *([condition] if condition else ()), *flags], timeout_s)
        if flags and not condition and kubectl_wait.lacks_selection(wait):
            raise CommandFailed(f"{target}: resource name may not be empty; pass --all to wait for every object")
        if wait.query is None:
            self._run_kubectl("wait", *wait.kubectl_args, timeout_s=wait.timeout_s + COMMAND_TIMEOUT_S)
            return
        check = kubectl_wait.build_condition_check(wait.query, wait.conditions, self._read)
        try:
            self.eventually(check, timeout_s=wait.timeout_s, what=wait.description)
        except kubectl_wait.ConditionUnreachable as error:
            message = f"{wait.description}: this can no longer come true, because {error}"
            raise WaitTimeout("\n\n".join((message, *self._diagnose_queried_objects()))) from None

    @record_as_step("eventually")
    def eventually[T](
        self,
        check: Callable[[], T],
        *,
        equals: object = _ANY,
        timeout_s: float = WAIT_S,
        poll_s: float | None = None,
        what: str = "",
    ) -> T:
        """Call `check` until it returns a truthy value, or the value `equals`, and return that value.

        AssertionError, ApiError, KeyError and IndexError count as a failed attempt. Attempts are `poll_s` apart. By
        default the interval grows from 0.1 to 1 second, and `check` is also called as soon as an object that it read
        with `get` changes.

        After `timeout_s`, raises `WaitTimeout` with the description `what`, the last result, and a diagnosis like
        that of `argosy why`. Raises TypeError if `check` is async; use `ask` within it to await something.
        """
        attempt = require_plain(check, "check")
        began = self._clock.monotonic()
        while True:
            self._check_queries = {}
            attempt_started_s = self._clock.monotonic()
            problem: object
            try:
                value = attempt()
                if value == equals if equals is not _ANY else value:
                    self._check_pod_wait((check, equals, what), None)
                    return value
                problem = repr(value) if equals is _ANY else f"got {value!r}, expected {equals!r}"
            except NoContainers:
                raise
            except (AssertionError, ApiError, KeyError, IndexError) as error:
                problem = error if isinstance(error, AssertionError | ApiError) else repr(error)
            now = self._clock.monotonic()
            self._check_pod_wait((check, equals, what), math.inf if now - began >= timeout_s else now - began)
            if now - began >= timeout_s:
                message = f"{what or getattr(check, '__name__', 'check')}: timed out after {timeout_s:g} s: {problem}"
                raise WaitTimeout("\n\n".join((message, *self._diagnose_queried_objects())))
            if poll_s is None:
                self._wait_for_change(self._poll_interval_s(now - began), now - attempt_started_s)
            else:
                self._sleep(poll_s)

    def _check_pod_wait(self, parts: Sequence[object], failed_for_s: float | None) -> None:  # noqa: B027  # optional
        """Raise NoContainers if an attempt of `eventually` needs a pod that can never run.

        `parts` describe what it waits for. `failed_for_s` is None if the attempt has succeeded.
        """

    def _poll_interval_s(self, waited_s: float) -> float:
        return min(max(waited_s / 10, POLL_S), MAX_POLL_S)

    def _diagnose_queried_objects(self) -> list[str]:
        from argosy.testing import explanations

        queries = list(self._check_queries)
        try:
            return (
                self.ask(lambda client: explanations.diagnose_queried_objects(client, self.name, queries))
                if queries
                else []
            )
        except ApiError, TimeoutError:  # The cluster is unreachable, which the failure already reports.
            return []

    def _wait_for_change(self, pause_s: float, checked_s: float) -> None:
        """Pause for `pause_s` between two attempts of `Cluster.eventually`.

        The pause ends early if an object that the last attempt read changes. `checked_s` is how long that attempt
        took: the slower it was, the longer the minimum pause, up to `MAX_POLL_S`.
        """
        from argosy.testing.kubectl import get as kubectl_get

        seen = [each for part in self._check_queries.values() for each in part]
        least_s = max(LEAST_PAUSE_S, checked_s * (1 / CHECKING_SHARE - 1))
        if not seen or least_s >= pause_s:
            self._sleep(max(pause_s, min(least_s, MAX_POLL_S)))
            return
        self._sleep(least_s)
        until = self._clock.monotonic() + pause_s - least_s
        try:
            self.ask(lambda _: kubectl_get.wait_for_change(seen, pause_s - least_s))
        except ApiError:  # The cluster is unreachable.
            self._sleep(max(0.0, until - self._clock.monotonic()))


def format_like_kubectl(error: ApiError) -> str:
    """Format an error as kubectl prints it."""
    return f"Error from server ({error.reason}): {error.message}"

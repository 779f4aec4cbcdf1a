"""Waits for the application under test to recover, shows progress meanwhile, and explains why it did not."""

import contextlib
import math
from collections.abc import Callable
from typing import Final

from argosy._faults.chaos_test.result import ChaosTestResult
from argosy._faults.chaos_test.testbed import Testbed
from argosy._faults.chaos_test.traffic.clients import Clients
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError

SET_UP_AGAIN_S: Final = 5.0
MAX_NODE_SHARE: Final = 0.5
"""How much of `--recovery-timeout` a node may use up before the target is no longer to blame for missing it."""


class Waiter:
    """The waits of one attempt, in the thread that injects its faults. Ctrl-C ends each of them."""

    def __init__(self, bed: Testbed, clients: Clients, result: ChaosTestResult) -> None:
        self._bed, self._options, self._application = bed, bed.options, bed.application
        self._clients, self._result, self.now_s = clients, result, clients.now_s
        self.lifted_s = math.inf
        """When the last fault was lifted. Its `healed_s` is later, as that includes the wait for its pods."""
        self._silent_s: dict[str, float] = {}
        """When each node was last seen to be down during a wait."""

    def say(self, text: str, at_s: float | None = None) -> None:
        """Print a line of progress, with the time of what it reports, which is by default now."""
        self._bed.progress.say(f"{self.now_s() if at_s is None else at_s:4.0f} s  {text}")

    def wait_for(self, is_done: Callable[[], bool], timeout_s: float, doing: str = "") -> bool:
        """Wait until a condition holds, and show progress. Return False after the timeout or Ctrl-C."""

        def show_progress() -> None:
            self._silent_s |= dict.fromkeys(self._bed.ask(self._application.list_silent_nodes), self.now_s())
            if self._bed.progress.is_due:
                self.say(f"{self._result.acknowledged:,} writes acknowledged{doing and '; '}{doing}")

        return self._bed.wait_for(is_done, timeout_s, show_progress)

    def list_late_nodes(self) -> list[str]:
        """Return the nodes that are down, or that were for much of the time that the target had to recover."""
        late = set(self._bed.ask(self._application.list_silent_nodes))
        limit_s = self.lifted_s + MAX_NODE_SHARE * self._options.recovery_timeout_s
        late |= {node for node, at_s in self._silent_s.items() if at_s > limit_s}
        return sorted(late)

    def sleep_until(self, at_s: float) -> None:
        """Wait until a time or Ctrl-C."""
        self.wait_for(lambda: False, at_s - self.now_s())

    def wait_for_write(self, since_s: float) -> str | None:
        """Wait for the acknowledgment of a write that began after `since_s`. Return why none came, if none did."""

        def has_written() -> bool:
            return any(each.begun_s > since_s for each in list(self._clients.last_acknowledged.values()))

        deadline_s = since_s + self._options.recovery_timeout_s
        while not self.wait_for(has_written, min(SET_UP_AGAIN_S, deadline_s - self.now_s()), "waiting for a write"):
            if self._bed.stop.is_set():
                return None
            if delay_s := self._bed.ask(self._application.measure_delay_s):
                deadline_s = min(self.now_s(), since_s + delay_s) + self._options.recovery_timeout_s
            if self.now_s() >= deadline_s:
                waited = f"no write was acknowledged for {self.now_s() - since_s:.0f} s"
                return "; ".join([f"{waited} ({self._clients.last_error})", *self._explain_pods()])
            # If a fault took the table with it, its writes are lost, but that need not end the test.
            self._bed.loop.run(self._clients.set_up())
        return None

    def wait_for_pods(self, timeout_s: float, steady_s: float = 0.0) -> str | None:
        """Wait until all pods have been ready for `steady_s`, which one in a crash loop never is. Return why not."""
        begun_s = since_s = self.now_s()

        def are_ready() -> bool:
            nonlocal since_s
            if self._bed.ask(self._application.list_problems):
                since_s = self.now_s()
                return False
            return self.now_s() >= since_s + steady_s

        while not self.wait_for(are_ready, timeout_s + steady_s, "waiting for pods"):
            if self._bed.stop.is_set():
                break
            if self.now_s() > begun_s + timeout_s + self._bed.ask(self._application.measure_delay_s):
                return "; ".join(self._explain_pods()) or "its pods do not stay ready"
        return None

    def _explain_pods(self) -> list[str]:
        application = self._application
        problems = self._bed.ask(application.list_problems)[:3]
        if unready := self._bed.ask(lambda: [each for each in application.pods() if not application.is_ready(each)]):
            with contextlib.suppress(ApiError, TimeoutError):
                if line := self._bed.loop.run(application.read_last_log_line(unready[0])):
                    problems.append(f"the last log line of {meta.name(unready[0])} is {line[:300]!r}")
        return problems

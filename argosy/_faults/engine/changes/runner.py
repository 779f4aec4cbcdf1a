"""Runs a change, and turns the way it ended into an outcome."""

import asyncio
import functools
import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field

from argosy._base.errors import UserError, describe_error
from argosy._faults.engine import machine
from argosy._faults.engine.application.application import Application
from argosy._faults.engine.changes import operators
from argosy._faults.engine.changes.change import Change, NoEffect, Stuck
from argosy._faults.engine.changes.commands import Steps
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.engine.user_code import DaemonExecutor, call_function, confine_to_cluster
from argosy._faults.injection import Injection
from argosy._kube.objects.errors import ApiError
from argosy._sdk.blocking.loop_thread import LoopThread
from argosy._sdk.operators.threads import run_on
from argosy.deploy.spec.cluster import ClusterConfig

type ChangeAction = Callable[[Change, ChangeRunner], Awaitable[None]]
"""Makes a change and waits for its end. It may raise NoEffect, Stuck, StepFailed, Interrupted or ApiError."""


class StepFailed(Exception):
    """The user's step failed, so the state of the target is unknown."""


@dataclass
class Outcome:
    """How a change ended."""

    problem: str | None = None
    """Why it does not count as tested."""
    finding: Stuck | None = None
    has_failed: bool = False
    """Whether a step failed, after which the target's state is nobody's plan."""


@dataclass
class ChangeRunner:
    """Runs the changes of one run, in the application's event loop."""

    application: Application
    config: ClusterConfig
    chaos: Injection
    steps: Steps = field(default_factory=Steps)
    operator: operators.Operator | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        # A thread inherits its network from the one that starts it, so this must not be called in the clients' loop.
        self._thread = LoopThread()
        self._outside = self._thread.run(_prepare_loop())
        """An event loop in this machine's own network, where the user's steps find what they would in a terminal."""
        self._followed: list[Application] = []

    async def stop(self) -> None:
        """End any step that still runs, and stop following the operator."""
        self._thread.stop()
        for application in self._followed:
            await application.stop()

    async def find_operator(self, name: str) -> None:
        """Set `operator` to the named one, or else to any that the targets have. Raises UserError or ApiError."""
        if not name and (resources := await operators.list_custom_owners(self.application)):
            name = await operators.infer_operator(self.application, resources)
        if name:
            namespace, _, target = name.rpartition(":")
            owners = self.application.owners
            application = Application(owners.client, self.application.journal, namespace or owners.namespace)
            self._followed.append(application)
            await application.find_targets([target])
            await application.lock()
            self.operator = operators.Operator(application, self._kill_containers)

    def require_operator(self) -> operators.Operator:
        """Return the targets' operator. Raises NoEffect if there is none."""
        if self.operator is None:
            raise NoEffect(f"no operator's resource owns the target's pods; if it has one, {operators.ADVICE}")
        return self.operator

    async def run(self, action: ChangeAction, change: Change, *, kills: bool = False) -> Outcome:
        """Run a change to its end. With `kills`, the operator is killed in the middle of it."""
        try:
            await (self._run_with_kill(action, change) if kills else action(change, self))
        except Stuck as finding:
            return Outcome(finding=finding)
        except StepFailed as error:
            return Outcome(f"it failed: {error}", has_failed=True)
        except Interrupted:
            return Outcome("it was interrupted")
        except (NoEffect, ApiError, UserError, OSError) as error:
            return Outcome(describe_error(machine.find_trouble(error) or error))
        return Outcome()

    async def run_outside(self, run: Callable[[Mapping[str, str]], Awaitable[str | None]]) -> str | None:
        """Run a step with a kubeconfig that has only this cluster, because the user's context may be production."""
        with confine_to_cluster(self.config.name):
            return await run_on(self._outside, lambda: run(dict(os.environ)))

    async def _run_with_kill(self, action: ChangeAction, change: Change) -> None:
        operator = self.require_operator()
        is_excused = change.is_excused
        killed: str | None = None
        problem = "no pod was seen to terminate"

        async def kill() -> None:
            nonlocal killed, problem
            try:
                killed = await operator.kill()
            except (NoEffect, UserError, OSError) as error:  # The change is still to be finished.
                problem = describe_error(error)

        change.midway = kill
        change.is_excused = lambda: is_excused() or operator.is_down()
        try:
            await action(change, self)
        finally:
            if killed:
                change.text += f", and midway {killed}"
        if killed:
            await operator.wait_until_back(change)
            await change.wait_until_healthy("the recovery from the operator's death")
        elif change.step is None:  # A step runs only once, and may replace no pod or the operator itself.
            raise NoEffect(f"the operator was not killed midway: {problem}")

    async def _kill_containers(self, pods: Sequence[str], namespace: str) -> None:
        kill = functools.partial(self.chaos.pod.kill_container, *pods, namespace=namespace)
        await run_on(self._outside, lambda: call_function(kill))


async def _prepare_loop() -> asyncio.AbstractEventLoop:
    (loop := asyncio.get_running_loop()).set_default_executor(DaemonExecutor())
    return loop

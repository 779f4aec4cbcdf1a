"""Test that every public function that takes a callback either awaits an asynchronous one or rejects it.

The parameters are found by their types, so a new one fails the first test until it has a row here.
"""

import asyncio
import importlib
import inspect
import re
import sys
import warnings
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, TypeAliasType

import pytest

import argosy
from argosy import Client, CustomResource, Handler, Informer, Operator, Reconciler, SyncClient, Watch, real_host
from argosy._base.signatures import read_signature
from argosy._faults.engine.user_code import call_function
from argosy._sdk.operators import user_code, validation
from argosy.chaos import Chaos
from argosy.testing import SimulatedCluster, cluster_template
from tests.released.python_names import MODULES
from tests.support.scene import scene
from tests.unit.argosy._sdk.file_copy.test_copying import LocalExec
from tests.unit.argosy._sdk.jobs.test_run import add_pod, end, launch
from tests.unit.argosy._sdk.pod_logs.cluster import FakeCluster, fake_cluster

INTERNAL = {
    *("Jobs(get_launcher)", "SyncStream(unpack)", "RunningOperator(stop)"),
    *("TrafficProbe(on_sample)", "TrafficProbe(on_state)"),
}
"""Only Argosy calls these constructors."""
ALWAYS_AWAITED = {
    *("retry_conflicts(attempt)", "LeaderElector.run(lead)", "AggregatedServer(handler)"),
    *("Cluster.ask(work)", "SimulatedCluster.ask(work)", "BaseCluster.ask(work)"),
}
"""These must be asynchronous, and their own tests pass nothing else."""
AWAITED = {
    *(
        "Resource.wait(until)",
        "SyncResource.wait(until)",
        "CustomObjects.wait(until)",
        "SyncCustomObjects.wait(until)",
    ),
    *("Jobs.run(on_line)", "Jobs.attach(on_line)", "Jobs.run(on_wait)", "Jobs.attach(on_wait)"),
    "run_controllers(started)",
    *("Operator.on_startup(hook)", "Operator.on_shutdown(hook)"),
}
"""The tests below show that these are awaited."""


def check_watch(**options: Any) -> None:
    class Example(Reconciler):
        resource, watches = "ConfigMap", (Watch("Secret", **options),)

        async def reconcile(self, obj: Any) -> None: ...

    validation.check(Example)


def build_informer(**options: Any) -> Informer:
    return Informer(Client(LocalExec(), ["api"]).pods, real_host(), **options)


def call_sync_jobs(method: str, **options: Any) -> None:
    with SyncClient(lambda: Client(LocalExec(), ["api"])) as client:
        getattr(client.jobs, method)("j", **options)


REJECTED: dict[str, Callable[[Any], object]] = {
    **{f"Handler({name})": lambda f, name=name: Handler(**{name: f}) for name in ("added", "updated", "deleted")},
    **{
        f"Informer.add_handler({name})": lambda f, name=name: build_informer().add_handler(**{name: f})
        for name in ("added", "updated", "deleted")
    },
    "Informer(indexes)": lambda f: build_informer(indexes={"a": f}),
    "Informer(transform)": lambda f: build_informer(transform=f),
    "Informer.add_index(function)": lambda f: build_informer().add_index("a", f),
    "Informer.on_relist(callback)": lambda f: build_informer().on_relist(f),
    "LeaderElector(is_gone)": lambda f: argosy.LeaderElector(None, real_host(), None, f),
    **{
        f"Watch({name})": lambda f, name=name: check_watch(**{name: f})
        for name in ("references", "keys", "event_filter")
    },
    "SyncClient(connect)": SyncClient,
    **{
        f"SyncJobs.{method}({name})": lambda f, method=method, name=name: call_sync_jobs(method, **{name: f})
        for method in ("run", "attach")
        for name in ("on_line", "on_wait")
    },
    "BaseCluster.eventually(check)": lambda f: SimulatedCluster.eventually.__wrapped__(None, f),
    "cluster_template(set_up)": cluster_template,
    "Injection(on_lapse)": lambda f: Chaos("none", on_lapse=f),
    "Injection(on_unraised_miss)": lambda f: Chaos("none", on_unraised_miss=f),
}


def list_functions() -> Iterator[tuple[str, Any]]:
    """Yield each public function, constructor and method, under the name of the class that defines it."""
    for module in map(importlib.import_module, (*MODULES, "argosy.why.live", "argosy.testcontainers")):
        for value in (getattr(module, name) for name in module.__all__ if not name.startswith("_")):
            if inspect.ismodule(value):
                yield from ((name, each) for name, each in vars(value).items() if inspect.isfunction(each))
            elif inspect.isfunction(value):
                yield value.__name__, value
            for base in value.__mro__ if inspect.isclass(value) else ():
                for name, member in vars(base).items() if base.__module__.startswith("argosy.") else ():
                    if inspect.isfunction(function := getattr(member, "__func__", member)):
                        if name == "__init__":
                            yield base.__name__, function
                        elif not name.startswith("_"):
                            yield f"{base.__name__}.{name}", function


def is_callback(annotation: str, function: Any) -> bool:
    """Return whether a type has a function in it, also through an alias or a type variable."""
    bounds = {each.__name__: getattr(each, "__bound__", None) for each in function.__type_params__}
    modules = [each for name, each in sys.modules.items() if name.startswith("argosy.")]
    for word in re.findall(r"\b[A-Z]\w*", annotation):
        # A module may import an alias only for type checkers.
        scopes = (bounds, function.__globals__, *map(vars, modules))
        value = next((scope[word] for scope in scopes if word in scope), None)
        value = value.__value__ if isinstance(value, TypeAliasType) else value
        if word == "Callable" or (not inspect.isclass(value) and "Callable[" in repr(value)):
            return True
    return False


def test_every_callback_of_the_public_interface_is_listed() -> None:
    found = {
        f"{name}({parameter.name})"
        for name, function in list_functions()
        for parameter in read_signature(function).parameters.values()
        if is_callback(str(parameter.annotation), inspect.unwrap(function))
    }
    listed = INTERNAL | ALWAYS_AWAITED | AWAITED | REJECTED.keys()
    assert found == listed


@pytest.mark.parametrize("name", REJECTED)
def test_an_async_function_is_rejected(name: str) -> None:
    async def callback(*_: object) -> None: ...

    with pytest.raises((TypeError, ValueError), match="be async"), warnings.catch_warnings(action="ignore"):
        REJECTED[name](callback)


def test_a_lambda_that_returns_a_coroutine_is_no_true_condition(simulated_cluster: SimulatedCluster) -> None:
    with pytest.raises(TypeError, match="`check` cannot be async"):
        simulated_cluster.eventually(lambda: asyncio.sleep(0, False))


class Widget(CustomResource, group="example.com", version="v1"):
    pass


@scene(fake_cluster)
async def test_an_async_condition_is_awaited(cluster: FakeCluster) -> None:
    async def is_running(pod: dict) -> bool:
        return pod["status"]["phase"] == "Running"

    cluster.add_pod("p")
    waiting = asyncio.ensure_future(cluster.client.pods.wait("p", until=is_running))
    widgets = argosy.CustomObjects(Widget, cluster.client.pods)
    widgets._decode = dict
    with pytest.raises(argosy.ApiError, match="not in the expected state"):
        await widgets.wait("p", until=lambda _: asyncio.sleep(0, False), timeout_s=5)
    assert not waiting.done()
    cluster.start("p")
    assert (await waiting)["status"]["phase"] == "Running"


@scene(fake_cluster)
async def test_async_observers_and_hooks_are_awaited(cluster: FakeCluster) -> None:
    seen: list[str] = []

    def record(name: str) -> Callable[..., Awaitable[None]]:
        async def callback(*_: object) -> None:
            seen.append(name)

        return lambda _item=None: callback()

    await argosy.run_controllers(argosy.Context(None, real_host(), cluster.client), [], record("started"))
    await user_code.call(Operator("example").on_startup(record("hook")))
    running = await launch(cluster, on_line=record("run"), keep=True)
    add_pod(cluster, "p")
    cluster.start("p").write("a")
    cluster.finish("p")
    end(cluster, succeeded=1)
    await running
    await cluster.client.jobs.attach("j", on_line=record("attach"))
    assert seen == ["started", "hook", "run", "attach"]


def test_an_async_step_or_workload_is_awaited() -> None:
    assert asyncio.run(call_function(lambda: asyncio.sleep(0, "done"))) == "done"

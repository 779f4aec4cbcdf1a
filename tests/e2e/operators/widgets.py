"""A custom resource for the operator tests, and a way to run an operator in a thread of the test."""

import asyncio
import contextlib
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from argosy import Client, Condition, CustomResource, Host, JsonObject, Model, Operator, OperatorOptions
from argosy.testing import Cluster
from tests.support.ports import free_ports


class WidgetSpec(Model):
    text: str = ""
    source: str | None = None
    copies: int = 1


class WidgetStatus(Model):
    text: str | None = None
    observed_generation: int | None = None
    conditions: list[Condition] = []


class Widget(CustomResource, group="operators.test", version="v1", owns_crd=True):
    spec: WidgetSpec
    status: WidgetStatus | None = None


def install(cluster: Cluster, crd: JsonObject) -> None:
    cluster.apply(crd)
    cluster.wait(f"crd/{crd['metadata']['name']}", "condition=Established")


def create(cluster: Cluster, space: str, name: str, labels: dict[str, str] | None = None, **spec: Any) -> JsonObject:
    new = Widget(metadata={"name": name, "namespace": space, "labels": labels or {}}, spec=WidgetSpec(**spec))
    return cluster.ask(lambda client: Widget.resource(client).create(new.to_dict()))


def change(cluster: Cluster, space: str, name: str, **spec: Any) -> JsonObject:
    return cluster.ask(lambda client: Widget.resource(client).patch(name, {"spec": spec}, namespace=space))


def status(cluster: Cluster, space: str, name: str) -> JsonObject:
    return cluster.get("widget", name, "-n", space).get("status", {})


def config_map(name: str, space: str = "", **data: str) -> JsonObject:
    metadata = {"name": name, **({"namespace": space} if space else {})}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def fetch(port: int, path: str) -> tuple[int, str]:
    """Return the status code and body of an operator's endpoint, or 0 if nothing listens."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=30) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return 0, ""


@dataclass
class Running:
    port: int
    ended: Future[None]

    def metric(self, sample: str) -> float:
        lines = fetch(self.port, "/metrics")[1].splitlines()
        return next((float(line.split()[-1]) for line in lines if line.startswith(f"{sample} ")), 0.0)


@contextlib.contextmanager
def running(
    operator: Operator,
    cluster: Cluster,
    space: str,
    *,
    kubeconfig: Path | None = None,
    host: Host | None = None,
    **options: Any,
) -> Iterator[Running]:
    """Run an operator that watches only `space` unless told otherwise, and wait until it has stopped afterwards."""
    (port,) = free_ports(1)
    settings = {"watch_namespaces": [space], "own_namespace": space, "http_address": f"127.0.0.1:{port}", **options}

    async def run() -> None:
        async with Client.connect(kubeconfig or cluster.kubeconfig, patience_s=0) as client:
            await operator.run(OperatorOptions(**settings), client=client, host=host)

    loop, ended = asyncio.new_event_loop(), Future()
    task = loop.create_task(run())

    def drive() -> None:
        try:
            ended.set_result(loop.run_until_complete(task))
        except BaseException as error:
            ended.set_exception(error)
        loop.run_until_complete(loop.shutdown_asyncgens())

    thread = threading.Thread(target=drive)
    thread.start()
    try:
        yield Running(port, ended)
    finally:
        loop.call_soon_threadsafe(task.cancel)
        thread.join()
        loop.close()

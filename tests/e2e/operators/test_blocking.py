"""Code that blocks starves neither the Lease nor the probes and webhooks, and does not outlive the Lease."""

import sys
import threading
from typing import Any

import pytest

from argosy import Operator, Reconciler
from argosy.testing import Cluster
from tests.e2e.operators.widgets import Widget, create, fetch, running
from tests.root import ROOT

STUCK = """
import argosy, threading
from tests.e2e.operators.widgets import Widget

class Stuck(argosy.Reconciler):
    resource = Widget

    {} reconcile(self, widget):
        print("working", flush=True)
        threading.Event().wait()

argosy.Operator("stuck", [Stuck]).main()
"""


@pytest.fixture
def api(proxied: Cluster) -> Cluster:
    return proxied


def test_the_lease_probes_and_webhooks_work_while_the_event_loop_is_blocked(api: Cluster, space: str) -> None:
    blocked, released = threading.Event(), threading.Event()

    class Blocking(Reconciler):
        resource = Widget

        async def reconcile(self, widget: Widget) -> None:
            blocked.set()
            released.wait()

    operator = Operator("blocking", [Blocking])

    @operator.mutate(Widget)
    def plain(widget: Widget, request: Any) -> None:
        widget.spec.text = request.client.namespaces.get(space)["kind"]

    @operator.mutate(Widget)
    async def awaiting(widget: Widget, request: Any) -> None:
        widget.spec.source = (await request.client.namespaces.get(space))["kind"]

    def renewed() -> str:
        return api.get("lease", "blocking", "-n", space)["spec"]["renewTime"]

    def mutated() -> dict:
        new = {"apiVersion": "operators.test/v1", "kind": "Widget", "metadata": {"name": "b"}, "spec": {}}
        return api.ask(lambda client: Widget.resource(client).create(new, namespace=space, dry_run=True))["spec"]

    create(api, space, "a")
    with running(operator, api, space, webhook_address="127.0.0.1:0") as replica:
        try:
            api.eventually(blocked.is_set)
            first = renewed()
            api.eventually(lambda: fetch(replica.port, "/readyz"), equals=(200, "ok"))
            api.eventually(mutated, equals={"text": "Namespace", "source": "Namespace", "copies": 1})
            api.eventually(lambda: renewed() != first)
        finally:
            released.set()


@pytest.mark.parametrize(
    ("keyword", "reason"),
    [
        ("async def", "the shutdown timeout has passed"),
        pytest.param("def", "the shutdown timeout has passed", marks=pytest.mark.soak),
        pytest.param("async def", "the Lease is lost", marks=pytest.mark.soak),
        pytest.param("def", "the Lease is lost", marks=pytest.mark.soak),
    ],
)
def test_work_that_cannot_be_cancelled_ends_the_process(api: Cluster, space: str, keyword: str, reason: str) -> None:
    create(api, space, "a")
    flags = (
        "--own-namespace",
        space,
        "--watch-namespace",
        space,
        "--http-address=127.0.0.1:0",
        "--shutdown-timeout=0",
    )
    with api.spawn(
        sys.executable, "-c", STUCK.format(keyword), *flags, environment={"PYTHONPATH": str(ROOT)}
    ) as replica:
        api.eventually(lambda: "working" in replica.output())
        if "Lease" in reason:
            api.ask(lambda client: client.leases.patch("stuck", {"spec": {"holderIdentity": "b"}}, namespace=space))
        else:
            replica.process.terminate()
        assert replica.process.wait(60) == 1
        assert reason in replica.output()
    assert api.get("lease", "stuck", "-n", space)["spec"]["holderIdentity"]

"""Test the operator process: leader election, signals, HTTP endpoints, and warnings about missing permissions."""

import json
import signal
import sys
from pathlib import Path

import pytest

from argosy import CustomResource, LeadershipLost, Operator, Reconciler
from argosy.testing import Cluster
from tests.e2e.operators.widgets import Widget, WidgetSpec, create, fetch, install, running, status
from tests.root import ROOT
from tests.support.ports import free_ports

LEADS = 'leader_election_master_status{name="signing"}'
WITHOUT_SIGNAL_HANDLERS = """
import asyncio, sys
sys.modules["uvloop"] = None
asyncio.SelectorEventLoop.add_signal_handler = asyncio.AbstractEventLoop.add_signal_handler
"""


class Signing(Reconciler[Widget]):
    resource = Widget

    def __init__(self) -> None:
        self.signature = self.config

    async def reconcile(self, widget: Widget) -> None:
        widget.status.text = self.signature


def holder(api: Cluster, space: str) -> str:
    return api.get("lease", "signing", "-n", space)["spec"]["holderIdentity"]


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [each.getMessage() for each in caplog.records if each.levelname in ("WARNING", "ERROR")]


def test_one_replica_leads_and_hands_over_when_it_stops(api: Cluster, space: str) -> None:
    create(api, space, "a")
    first = running(Operator("signing", [Signing], config="first"), api, space, lease_s=600)
    leader = first.__enter__()
    try:
        api.eventually(lambda: status(api, space, "a")["text"], equals="first")
        success = 'controller_runtime_reconcile_total{controller="signing",result="success"}'
        api.eventually(lambda: leader.metric(success))
        assert leader.metric("process_cpu_seconds_total") > 0
        with running(Operator("signing", [Signing], config="second"), api, space) as standby:
            api.eventually(lambda: fetch(standby.port, "/readyz"), equals=(200, "ok"))
            assert (leader.metric(LEADS), standby.metric(LEADS)) == (1, 0)
            first.__exit__(None, None, None)
            api.eventually(lambda: status(api, space, "a")["text"], equals="second")
    finally:
        first.__exit__(None, None, None)


def test_the_operator_stops_when_another_takes_its_lease(api: Cluster, space: str) -> None:
    with running(Operator("signing", [Signing]), api, space) as operator:
        api.eventually(lambda: operator.metric(LEADS))
        taken = {"spec": {"holderIdentity": "another"}}
        api.ask(lambda client: client.leases.patch("signing", taken, namespace=space))
        with pytest.raises(LeadershipLost, match="another took over"):
            operator.ended.result(60)
    assert holder(api, space) == "another"


@pytest.mark.parametrize(
    ("number", "setup"),
    [
        (signal.SIGTERM, ""),
        pytest.param(signal.SIGINT, "", marks=pytest.mark.soak),
        pytest.param(signal.SIGTERM, WITHOUT_SIGNAL_HANDLERS, id="without-signal-handlers"),
    ],
)
def test_a_signal_releases_the_lease_and_exits_with_zero(api: Cluster, space: str, number: int, setup: str) -> None:
    program = f"{setup}\nimport argosy\nargosy.Operator('signing').main()"
    with api.spawn(sys.executable, "-c", program, "--own-namespace", space, "--http-address=127.0.0.1:0") as operator:
        api.eventually(lambda: "became leader" in operator.output())
        operator.process.send_signal(number)
        assert operator.process.wait(60) == 0
        assert "Traceback" not in operator.output()
    assert holder(api, space) == ""


def test_a_missing_crd_is_reported_once_and_awaited(
    api: Cluster, space: str, caplog: pytest.LogCaptureFixture
) -> None:
    class Late(CustomResource, group="late.test", version="v1"):
        spec: WidgetSpec

    class Lates(Signing):
        resource = Late

    with running(Operator("signing", [Lates]), api, space) as operator:
        api.eventually(lambda: warnings(caplog))
        assert fetch(operator.port, "/readyz") == (503, "waiting for access to lates.late.test\n")
        assert fetch(operator.port, "/healthz") == (200, "ok")
        install(api, Late.crd())
        api.eventually(lambda: fetch(operator.port, "/readyz"), equals=(200, "ok"))
    (warning,) = warnings(caplog)
    assert "resource=lates.late.test" in warning and "install its CRD" in warning


def test_an_unreachable_server_is_reported_once(
    api: Cluster, space: str, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    server = f"https://127.0.0.1:{free_ports(1)[0]}"
    config = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "users": [{"name": "u", "user": {"token": "t"}}],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(config))
    with running(Operator("signing", [Signing]), api, space, kubeconfig=tmp_path / "kubeconfig"):
        api.eventually(lambda: warnings(caplog))
    (warning,) = warnings(caplog)
    assert "cannot reach the API server" in warning and "widgets.operators.test" in warning and server in warning


PROGRAM = """
import argosy
from tests.e2e.operators.widgets import Widget, config_map

class Undeclared(argosy.Reconciler):
    resource = Widget

    async def reconcile(self, widget):
        await self.client.configmaps.apply(config_map(widget.name, widget.namespace))
        widget.status.text = "done"

operator = argosy.Operator("undeclared", [Undeclared])
if __name__ == "__main__":
    operator.main()
"""


def test_a_missing_permission_is_reported_once_for_all_objects(api: Cluster, space: str) -> None:
    declared: dict = {"__name__": "declared"}
    exec(PROGRAM, declared)
    api.apply(
        *(
            each
            for each in declared["operator"].manifests(namespace=space, watch_namespaces=[space])
            if each["kind"] in ("ServiceAccount", "Role", "RoleBinding")
        )
    )
    for name in "abc":
        create(api, space, name)
    flags = ("--own-namespace", space, "--watch-namespace", space, "--http-address=127.0.0.1:0")
    with api.spawn(
        sys.executable,
        "-c",
        PROGRAM,
        *flags,
        service_account=f"{space}/undeclared",
        environment={"PYTHONPATH": str(ROOT)},
    ) as operator:
        api.eventually(lambda: sum(each["count"] for each in api.get("events", "-n", space)["items"]) > 6)
        rule = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create", "patch"]}
        rules = [*api.get("role", "undeclared", "-n", space)["rules"], rule]
        api.ask(lambda client: client.roles.patch("undeclared", {"rules": rules}, namespace=space))
        api.eventually(lambda: [status(api, space, name)["text"] for name in "abc"], equals=["done"] * 3)
        (warning,) = (line for line in operator.output().splitlines() if " I " not in line)
    assert f"grant system:serviceaccount:{space}:undeclared the verb patch on configmaps" in warning


def test_an_operator_for_the_released_api_warns_of_a_missing_crd_and_then_works(api: Cluster, space: str) -> None:
    examples = ROOT / "deploy/examples/sdk"
    with api.spawn(sys.executable, Path(__file__).with_name("released_operator.py")) as operator:
        assert "resource=websites.example.com" in api.eventually(operator.output)
        api.kubectl("apply", "-f", examples / "websites.yaml")
        api.eventually(lambda: api.kubectl("apply", "-f", examples / "hello.yaml", "-n", space))
        api.wait("website/hello", "jsonpath={.status.ready}=0", "-n", space)
        assert len(operator.output().splitlines()) == 1

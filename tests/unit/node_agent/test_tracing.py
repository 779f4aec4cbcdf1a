"""Tests for the kubelet's tracing settings and spans."""

import asyncio
from functools import partial

import pytest

from argosy._base.config_file.documents import parse_documents
from argosy._base.host import SeededRng
from argosy._servers.daemon.flags import parse_partial
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Methods
from argosy.deploy.config import kubelet
from argosy.node_agent.config import Config
from argosy.node_agent.hollow import hollow_agent
from argosy.node_agent.kubelet_api.configz import build_configz
from argosy.node_agent.runtime.cri import RUNTIME_SERVICE, CriRuntime
from argosy.node_agent.runtime.interface import RuntimeFailure
from argosy.node_agent.runtime.traced import TracedChannel
from tests.unit.node_agent.node_world import make_pod, run_on_node
from tests.unit.trace_collector import Collector, attributes


def test_the_field_is_validated_and_shown_in_configz() -> None:
    def shown(text):
        flags, _ = kubelet.flags_from_document(parse_documents("k.yaml", f"tracing: {text}")[0])
        return build_configz(Config(**parse_partial(Config, flags)))["kubeletconfig"].get("tracing")

    assert shown("null") is None
    assert shown("{samplingRatePerMillion: 5}") == {"endpoint": "localhost:4317", "samplingRatePerMillion": 5}
    with pytest.raises(ValueError, match=r"tracing\.samplingRatePerMillion"):
        shown("{samplingRatePerMillion: -1}")


def test_pod_syncs_are_traced(monkeypatch) -> None:
    collector = Collector()

    async def body(world):
        async with collector.tracer(MemoryNetwork(SeededRng(1)).host("node"), "localhost:4317") as tracer:
            monkeypatch.setattr(hollow_agent, "Machine", partial(hollow_agent.Machine, tracer=tracer))
            agent = world.start()
            world.api.put("pods", make_pod())
            await world.wait_for_ready("default/web")
            (worker,) = agent.pods.workers.values()
            worker.on_object_deleted()
            await world.wait_until(lambda: worker.is_removed)

    run_on_node(body, start=False)
    first = attributes(collector.named("syncPod")[0])
    assert (first["k8s.pod"], first["k8s.pod.update_type"]) == ("default/web", "create")
    assert collector.named("syncTerminatingPod")


def test_cri_calls_are_traced_and_pass_the_trace_on() -> None:
    collector, parents = Collector(), []

    async def version(_request, call):
        parents.append(call.metadata["traceparent"])
        return b""

    async def main():
        network = MemoryNetwork(SeededRng(1)).host("node")
        await network.serve("runtime:1", Methods({RUNTIME_SERVICE + "Version": version}))
        async with collector.tracer() as tracer:
            runtime = CriRuntime(TracedChannel(network.dial("runtime:1"), tracer))
            await runtime.version()
            with pytest.raises(RuntimeFailure):
                await runtime.health()

    asyncio.run(main())
    good, bad = collector.spans
    assert good.name == "runtime.v1.RuntimeService/Version"
    assert parents == [f"00-{good.trace_id.hex()}-{good.span_id.hex()}-01"]
    assert (attributes(bad)["rpc.response.status_code"], bad.status.code) == ("UNIMPLEMENTED", 2)

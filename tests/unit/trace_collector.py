"""An OTLP collector for the tests of tracing."""

import contextlib

from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as pb

from argosy._base.config_file.tracing import MAX_RATE, TracingSettings
from argosy._base.host import real_host
from argosy._servers.daemon.tracing import Tracer
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Methods


def attributes(span) -> dict:
    return {item.key: getattr(item.value, item.value.WhichOneof("value")) for item in span.attributes}


class Collector:
    def __init__(self) -> None:
        self.spans = []
        self.methods = Methods({f"/{pb.DESCRIPTOR.services_by_name['TraceService'].full_name}/Export": self.export})

    async def export(self, request, _call) -> bytes:
        for resource in pb.ExportTraceServiceRequest.FromString(request).resource_spans:
            self.spans += [span for scope in resource.scope_spans for span in scope.spans]
        return b""

    def named(self, name: str) -> list:
        return [span for span in self.spans if span.name == name]

    @contextlib.asynccontextmanager
    async def tracer(self, network=None, address="127.0.0.1:0"):
        """Listen, by default on loopback, and yield a tracer whose spans have arrived when the block ends."""
        network = network or Http2Network()
        server = await network.serve(address, self.methods)
        tracer = Tracer(TracingSettings(server.address, MAX_RATE), real_host(), network, {})
        try:
            yield tracer
            await tracer.exporter.flush()
        finally:
            await tracer.exporter.close()
            await server.stop(0)

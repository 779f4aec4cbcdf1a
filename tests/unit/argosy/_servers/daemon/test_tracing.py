"""Tests for spans and their export to a collector on loopback."""

import asyncio

import pytest

from argosy._servers.daemon import span_export
from argosy._wire.rpc import Code, RpcError
from tests.unit.trace_collector import Collector, attributes


def collect(body, collector=None) -> list:
    collector = collector or Collector()

    async def main():
        async with collector.tracer() as tracer:
            await body(tracer)

    asyncio.run(main())
    return collector.spans


async def emit(tracer, *names) -> None:
    for name in names:
        with tracer.span(name, {"text": name}):
            pass


def test_a_task_that_outlives_its_span_starts_a_new_trace() -> None:
    async def body(tracer):
        with pytest.raises(ValueError), tracer.span("outer", {}):
            await emit(tracer, "child")
            later = asyncio.create_task(emit(tracer, "later"))
            raise ValueError("broken")
        await later

    child, outer, later = collect(body)
    assert child.parent_span_id == outer.span_id and "broken" in outer.status.message
    assert later.trace_id != outer.trace_id


def test_text_is_shortened_and_made_valid() -> None:
    (span,) = collect(lambda tracer: emit(tracer, "\udcff" + "é" * 5000))
    assert span.name == attributes(span)["text"] == "?" + "é" * 511


def test_a_full_queue_keeps_the_newest_spans(monkeypatch) -> None:
    monkeypatch.setattr(span_export, "MAX_QUEUED_SPANS", 3)
    monkeypatch.setattr(span_export, "MAX_BATCH_SPANS", 2)
    assert [span.name for span in collect(lambda tracer: emit(tracer, *"abcde"))] == list("cde")


def test_an_outage_is_logged_once_and_export_resumes(caplog) -> None:
    class Failing(Collector):
        async def export(self, request, call):
            if b"dropped" in request:
                raise RpcError(Code.UNAVAILABLE, "away")
            return await super().export(request, call)

    async def body(tracer):
        for name in ("dropped", "dropped", "kept"):
            await emit(tracer, name)
            await tracer.exporter.flush()

    assert [span.name for span in collect(body, Failing())] == ["kept"]
    assert caplog.text.count("cannot export spans") == 1


def test_a_hung_collector_does_not_block_shutdown(monkeypatch) -> None:
    for name, value in (("EXPORT_PERIOD_S", 0), ("CLOSE_TIMEOUT_S", 0), ("EXPORT_TIMEOUT_S", None)):
        monkeypatch.setattr(span_export, name, value)
    called = asyncio.Event()

    class Hung(Collector):
        async def export(self, request, call):
            called.set()
            await asyncio.Future()

    async def body(tracer):
        await emit(tracer, "a")
        tracer.exporter.start()
        await called.wait()
        await tracer.exporter.close()

    assert not collect(body, Hung())

"""An in-memory API server with a kubelet whose pods and logs a test drives by hand.

Logs follow Kubernetes: `sinceTime` is rounded down and applied to each line, a request reads only the newest file,
and a response ends cleanly when the kubelet dies.
"""

import asyncio
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

import orjson

from argosy import Client, real_host
from argosy._base.host import SeededRng
from argosy._base.pb import api_pb2 as pb
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import errors, meta, times
from argosy._sdk.caller import SERVICE, STATUS_KEY
from argosy._sdk.pod_logs.lines import LOSS_NOTICE
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Call, Code, Methods, RpcError
from tests.support.memory_api import MemoryApi
from tests.support.scene import Body

EPOCH_S = 1_800_000_000
CHUNK_BYTES = 50
POD_SPEC = {"restartPolicy": "Never", "nodeName": "node", "containers": [{"name": "main"}]}


def timestamp(at_s: float) -> str:
    return times.rfc3339_micro(EPOCH_S + at_s).replace("Z", "000Z")


@dataclass
class FakeRun:
    started_at: str
    lines: list[tuple[str, bytes]] = field(default_factory=list)
    rotated_count: int = 0
    skipped: range = range(0)
    """The lines that a followed response leaves out, as Kubernetes' kubelet does with files that it has missed."""
    exit_code: int | None = None
    reason: str = ""

    def write(self, *texts: str, at_s: float | None = None, end: str = "\n") -> None:
        """Append lines that all have one timestamp."""
        moment = timestamp(asyncio.get_running_loop().time() if at_s is None else at_s)
        self.lines += [(moment, (text + end).encode()) for text in texts]

    def state(self) -> dict:
        if self.exit_code is None:
            return {"running": {"startedAt": self.started_at}}
        reason = self.reason or ("Error" if self.exit_code else "Completed")
        return {"terminated": {"startedAt": self.started_at, "exitCode": self.exit_code, "reason": reason}}


class FakeCluster:
    client: Client

    def __init__(self) -> None:
        self.api = MemoryApi(real_host())
        self.network = MemoryNetwork(SeededRng(1))
        self.runs: dict[tuple[str, str], list[FakeRun]] = {}
        self.backing_off: set[tuple[str, str]] = set()
        self.is_kubelet_up = True
        self.is_kubelet_frozen = False
        self.cuts: list[int] = []
        """After how many bytes each of the next responses ends."""
        self.error_text = b""
        self.log_requests: list[dict] = []
        self.watch_count = 0

    async def serve(self) -> None:
        methods = self.api.methods()
        watch = methods.stream[SERVICE + "Watch"]

        def count_watch(requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
            self.watch_count += 1
            return watch(requests, call)

        streams = {SERVICE + "Watch": count_watch, SERVICE + "Log": self._log}
        await self.network.host("api").serve("api:1", Methods(methods.unary, streams))

    def connect(self) -> Client:
        client = Client(self.network.host("user"), ["api:1"], patience_s=15)
        client.use_namespace("default")
        return client

    async def restart_api(self, down_s: float) -> None:
        self.network.crash("api")
        await asyncio.sleep(down_s)
        await self.serve()

    def add_pod(self, name: str, spec: dict | None = None, **metadata: object) -> None:
        metadata |= {"name": name, "namespace": "default"}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": POD_SPEC | (spec or {})}
        self.api.put("pods", pod | {"status": {"phase": "Pending"}})

    def start(self, pod: str, container: str = "main", *, is_reported: bool = True) -> FakeRun:
        run = FakeRun(times.rfc3339(EPOCH_S + asyncio.get_running_loop().time()))
        self.runs.setdefault((pod, container), []).append(run)
        self.backing_off.discard((pod, container))
        if is_reported:
            self.report(pod)
        return run

    def report(self, pod: str, phase: str = "Running") -> None:
        """Update the pod's status from its runs."""
        statuses = []
        for key, runs in self.runs.items():
            states = [run.state() for run in runs] + [{"waiting": {"reason": "CrashLoopBackOff"}}] * (
                key in self.backing_off
            )
            last = {"lastState": states[-2]} if states[1:] else {}
            if key[0] == pod:
                statuses.append({"name": key[1], "restartCount": len(runs) - 1, "state": states[-1], **last})
        self.api.change("pods", f"default/{pod}", {"status": {"phase": phase, "containerStatuses": statuses}})

    def finish(self, pod: str, exit_code: int = 0) -> None:
        self.runs[pod, "main"][-1].exit_code = exit_code
        self.report(pod, "Failed" if exit_code else "Succeeded")

    def _find_run(self, name: str, options: dict) -> FakeRun:
        if (pod := self.api.one("pods", f"default/{name}")) is None:
            raise errors.not_found("", "pods", name)
        if not options.get("container") and meta.spec(pod)["containers"][1:]:
            raise errors.bad_request("a container name must be specified")
        if not self.is_kubelet_up:
            raise errors.internal("connection refused")
        key = (name, options.get("container", "main"))
        back = 2 if options["previous"] and key not in self.backing_off else 1
        if len(self.runs.get(key, ())) < back:
            raise errors.bad_request("the container was not found")
        return self.runs[key][-back]

    async def _log(self, requests: AsyncIterator[bytes], _call: Call) -> AsyncIterator[bytes]:
        request = pb.LogRequest.FromString(await anext(requests))
        self.log_requests.append(options := orjson.loads(request.options_json))
        try:
            run = self._find_run(request.target.name, options)
        except errors.ApiError as error:
            raise RpcError(Code.UNKNOWN, "", {STATUS_KEY: orjson.dumps(error.status)}) from None
        if self.error_text:
            yield pb.Chunk(data=self.error_text).SerializeToString()
            return
        index = max(run.rotated_count, len(run.lines) - options.get("tailLines", len(run.lines)))
        left = min(options.get("limitBytes", 1 << 40), self.cuts.pop(0) if self.cuts else 1 << 40)
        while left and self.is_kubelet_up:
            if not self.is_kubelet_frozen:
                skipped = run.skipped if options.get("follow") else ()
                unread = [each for number, each in enumerate(run.lines[index:], index) if number not in skipped]
                recent = [each for each in unread if each[0][:19] >= options.get("sinceTime", "")[:19]]
                data = b"".join((f"{at} ".encode() * options["timestamps"]) + text for at, text in recent)
                data = re.sub(rb"\S+ (?=%s)" % re.escape(LOSS_NOTICE), b"", data)[:left]
                index, left = len(run.lines), left - len(data)
                is_last = not options.get("follow") or run.exit_code is not None
                size = max(CHUNK_BYTES, len(data) // 20)
                for start in range(0, len(data), size):
                    yield pb.Chunk(data=data[start : start + size]).SerializeToString()
                if is_last:
                    return
            await asyncio.sleep(0.1)


def fake_cluster(test: Body) -> None:
    async def main() -> None:
        cluster = FakeCluster()
        await cluster.serve()
        async with asyncio.timeout(3600), cluster.connect() as cluster.client:
            await test(cluster)

    virtual.run(main())


def collect[T](items: AsyncIterator[T]) -> tuple[list[T], asyncio.Future[None]]:
    """Return a list that a new task fills from an iterator, and that task."""
    found: list[T] = []

    async def read() -> None:
        async for item in items:
            found.append(item)  # the caller reads the list meanwhile

    return found, asyncio.ensure_future(read())

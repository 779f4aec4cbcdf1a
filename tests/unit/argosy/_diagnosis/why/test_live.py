"""Test what `argosy why` fetches, and what it reports when the cluster does not respond."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field, replace
from types import SimpleNamespace

from argosy._diagnosis.why import live
from argosy._kube.objects import errors, meta, selectors
from argosy._sdk.jobs import failures
from argosy._sdk.jobs.results import JobResult
from argosy._sdk.pod_logs.lines import LogLine
from argosy._sdk.results import ObjectList
from argosy.control_plane.autoscaler.nodes.status import ScanReport, StatusRenderer
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._diagnosis.why.objects import (
    CLUSTER_SCOPED_KINDS,
    VERSIONS,
    build_object,
    condition,
    crash_loop_status,
    deployment,
    event,
    node,
    pod,
    running_status,
    terminated_state,
    waiting_status,
)

KINDS = (
    "Pod",
    "Node",
    "Event",
    "Secret",
    "Namespace",
    "Deployment",
    "ReplicaSet",
    "NetworkPolicy",
    "Service",
    "ConfigMap",
    "Job",
)


@dataclass
class FakeClient:
    """A fake for both a client and its resources. Kind names serve as plurals.
    `troubles` maps a kind, `log` or `discovery` to an error to raise, or to None to hang.
    """

    objects: list[dict]
    troubles: dict[str, errors.ApiError | None] = field(default_factory=dict)
    calls: list[str] = field(default_factory=list)
    kind: str = ""
    is_outline: bool = False
    earlier: list[dict] = field(default_factory=list)
    """One object's earlier versions, oldest first. Any before them have been compacted."""

    async def _call(self, what: str, name: str = "") -> None:
        self.calls.append(f"{what} {name}".strip())
        if what in self.troubles:
            raise self.troubles[what] or await asyncio.Future()

    async def get_raw(self, path: str) -> dict:
        await self._call("discovery")
        groups = []
        for kind in KINDS if path == "/apis" else ():
            group, _, version = VERSIONS.get(kind, "v1").rpartition("/")
            served = {"resource": kind, "responseKind": {"kind": kind}, "verbs": ["list", "delete"]}
            served["scope"] = "Cluster" if kind in CLUSTER_SCOPED_KINDS else "Namespaced"
            groups.append({"metadata": {"name": group}, "versions": [{"version": version, "resources": [served]}]})
        return {"items": groups}

    def resource(self, _group: str, _version: str, plural: str) -> FakeClient:
        return replace(self, kind=plural)

    def metadata_only(self) -> FakeClient:
        return replace(self, is_outline=True)

    @property
    def pods(self) -> FakeClient:
        return self

    async def get(self, name: str, namespace: str) -> dict:
        await self._call(self.kind, name)
        for each in self.objects:
            if (each["kind"], meta.namespace(each), meta.name(each)) == (self.kind, namespace, name):
                return meta.copy_object(each)
        raise errors.status_error(404, "NotFound", "not found")

    async def list(
        self, namespace: str, labels: str = "", fields: str = "", resource_version: str = "", limit: int = 0
    ) -> ObjectList:
        if resource_version:
            await self._call("version", resource_version)
            then = [each for each in self.earlier if int(meta.resource_version(each)) <= int(resource_version)]
            if not then:
                raise errors.expired("too old resource version")
            return ObjectList(then[-1:], resource_version)
        await self._call(self.kind, "outlines" if self.is_outline else labels or fields)
        found = [
            each for each in self.objects if each["kind"] == self.kind and namespace in ("", meta.namespace(each))
        ]
        found = [each for each in found if selectors.parse(labels).matches(meta.labels(each))]
        return ObjectList(list(map(meta.outline if self.is_outline else meta.copy_object, found)), "1")

    async def request(self, _method: str, path: str, **_: object) -> SimpleNamespace:
        """Respond to a request for a pod's facts as Kubernetes does, with an empty log."""
        await self._call("facts", path.split("/")[-2])
        return SimpleNamespace(status=200, body=b"", raise_for_status=lambda: None)

    async def logs(self, name: str, **_: object) -> AsyncIterator[str]:
        await self._call("log", name)
        yield "no database"


SHOP = build_object("Namespace", "shop")


@scene(virtual_time)
async def test_only_what_is_needed_is_fetched() -> None:
    api = FakeClient([*deployment(*[crash_loop_status(1)] * 50), node()])
    assert "| no database" in str(await live.why(api, api.objects[0]))
    assert [call for call in api.calls if call.startswith(("Pod", "log", "Secret"))] == [
        "Pod app=web",
        *["log web-1-0"] * 2,
    ]


@scene(virtual_time)
async def test_a_node_that_does_not_answer_costs_only_the_log() -> None:
    api = FakeClient([pod(state=crash_loop_status(1)), node()], {"log": None})
    began_s = asyncio.get_running_loop().time()
    told = await live.why(api, api.objects[0])
    assert told.findings and told.gaps == ("the log of pod/web: its node did not respond in time",)
    assert asyncio.get_running_loop().time() - began_s < live.TIMEOUT_S


@scene(virtual_time)
async def test_a_node_that_is_known_to_be_lost_is_asked_for_no_log() -> None:
    api = FakeClient([pod(state=crash_loop_status(1)), node(ready="Unknown")], {"log": None})
    assert (await live.why(api, api.objects[0])).gaps == ()


@scene(virtual_time)
async def test_given_object_is_explained_when_the_api_is_unavailable() -> None:
    for trouble in (None, errors.unavailable("connection refused")):
        api, began_s = FakeClient([], {"discovery": trouble}), asyncio.get_running_loop().time()
        told = await live.why(api, pod(state=crash_loop_status(1)))
        assert asyncio.get_running_loop().time() - began_s <= live.TIMEOUT_S + 0.01
        assert "exit code 1" in told.findings[0].cause and told.gaps
        (whole,) = await live.unwell(api, "shop")
        assert str(whole).startswith("namespace/shop was not checked") and not whole.is_healthy


@scene(virtual_time)
async def test_forbidden_object_is_reported_as_neither_missing_nor_healthy() -> None:
    forbidden = errors.status_error(403, "Forbidden", "no")
    held = pod(
        state=waiting_status("CreateContainerConfigError"), container={"envFrom": [{"secretRef": {"name": "a"}}]}
    )
    told = await live.why(FakeClient([held, node()], {"Secret": forbidden}), held)
    assert "does not exist" not in str(told) and told.gaps == ("secret/a: permission denied",)
    objects = deployment(running_status(), readyReplicas=1)
    objects.append(build_object("Service", "web", spec={"selector": {"app": "web", "a": "b"}}))
    for each in (objects[0], objects[-1]):
        told = await live.why(FakeClient(objects, {"Pod": forbidden}), each)
        assert not told.is_healthy and not told.findings, str(told)


@scene(virtual_time)
async def test_secrets_are_listed_without_their_data() -> None:
    api = FakeClient([SHOP, build_object("Secret", "login", data={"a": "c2VzYW1l"})])
    assert await live.unwell(api, "shop") == []
    assert [call for call in api.calls if call.startswith("Secret")] == ["Secret outlines"]


@scene(virtual_time)
async def test_api_calls_do_not_grow_with_the_number_of_problems() -> None:
    pods = [pod(f"p{at}", waiting_status("ContainerCreating"), container={"image": str(at)}) for at in range(200)]
    api = FakeClient([SHOP, node(), *pods])
    assert len(await live.unwell(api, "shop")) == 200
    assert len(api.calls) < 20


@scene(virtual_time)
async def test_missing_object_suggests_a_similar_name_or_other_namespace() -> None:
    api = FakeClient([pod("web"), pod("api", metadata={"namespace": "other"})])
    assert (await live.why(api, pod("wbe"))).findings[0].command == "argosy why pod/web -n shop"
    assert (await live.why(api, pod("api"), context="c")).findings[
        0
    ].command == "argosy why pod/api -n other --context c"


@scene(virtual_time)
async def test_the_autoscalers_problems_are_shown_for_a_pending_pod_and_for_its_namespace() -> None:
    refusal = condition("PodScheduled", "False", message="0/1 nodes are available: 1 Insufficient cpu.")
    pending = {**pod(spec={"nodeName": ""}), "status": {"phase": "Pending", "conditions": [refusal]}}
    for problem in ("the provider is down", ""):
        status = StatusRenderer().build_config_map("cluster-autoscaler-status", ScanReport(problem=problem), 0.0)
        api = FakeClient([pending, node(), status, build_object("Namespace", "kube-system")])
        assert ("the provider is down" in str(await live.why(api, pending))) == bool(problem)
        found = await live.unwell(api, "kube-system")
        assert [each.findings[0].evidence for each in found] == ([(problem,)] if problem else [])


@scene(virtual_time)
async def test_writes_that_only_raise_the_generation_are_found_in_earlier_versions() -> None:
    async def diagnose(*versions: tuple[int, str]) -> tuple[list[str], int]:
        written = [
            build_object(
                "NetworkPolicy",
                "deny",
                metadata={"generation": generation, "resourceVersion": str(10 * at)},
                spec={"podSelector": {"matchLabels": {"app": app}}},
            )
            for at, (generation, app) in enumerate(versions, 1)
        ]
        api = FakeClient(written[-1:], earlier=written[:-1])
        told = await live.why(api, written[-1])
        assert not told.gaps
        return [each.reason for each in told.findings], sum(call.startswith("version") for call in api.calls)

    assert await diagnose((1, "a"), (2, "a"), (3, "a"), (4, "a")) == (["needless_writes"], 2)
    assert await diagnose((5, "a"), (6, "a"), (6, "a"), (7, "a")) == (["needless_writes"], 3)
    assert await diagnose((1, "a"), (2, "a"), (3, "a"), (4, "b")) == ([], 1)
    assert await diagnose((1, "a"), (2, "b"), (3, "b")) == ([], 2)
    assert await diagnose((9, "a")) == ([], 1)
    assert await diagnose((1, "a"), (2, "a")) == ([], 0)


@scene(virtual_time)
async def test_warnings_of_all_namespaces_cost_one_request() -> None:
    pods = [pod(metadata={"namespace": f"team-{at}"}) for at in range(50)]
    warning = event(pods[7], "Broken", "no disk", metadata={"namespace": "team-7"})
    api = FakeClient([node(), warning, *pods])
    assert [each.namespace for each in await live.unwell(api, None)] == ["team-7"]
    assert sum(call.startswith("Event") for call in api.calls) < 5


@scene(virtual_time)
async def test_a_log_may_take_half_of_the_timeout() -> None:
    api, began_s = (
        FakeClient([pod(state=crash_loop_status(1)), node()], {"log": None}),
        asyncio.get_running_loop().time(),
    )
    await live.why(api, api.objects[0], timeout_s=60)
    assert round(asyncio.get_running_loop().time() - began_s) == 30


@scene(virtual_time)
async def test_facts_that_are_lacking_are_named_but_cost_no_verdict() -> None:
    crashing, served = (
        pod(state=crash_loop_status(1)),
        build_object("Service", "web", spec={"selector": {"app": "web"}}),
    )
    told = await live.why(FakeClient([crashing, node()]), crashing)
    assert "are unknown: only the nodes of Argosy" in str(told) and "--trace" not in str(told)
    forbidden = errors.status_error(403, "Forbidden", "no")
    api = FakeClient([served, pod(), node()], {"facts": forbidden})
    assert "is unknown: permission denied" not in str(told := await live.why(api, pod())) and told.is_healthy
    told = await live.why(FakeClient([crashing, node()], {"NetworkPolicy": forbidden}), crashing)
    assert not told.gaps


@scene(virtual_time)
async def test_a_job_that_its_run_has_deleted_is_explained_from_the_error() -> None:
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": {"spec": {"containers": [{"name": "app"}]}}}
    status = {"conditions": [condition("Failed", reason="BackoffLimitExceeded")]}
    job = build_object("Job", "load", spec=spec, status=status)
    state, never = {"state": terminated_state(3)}, {"restartPolicy": "Never"}
    failed = pod("load-1", state, owner=job, spec=never, status={"phase": "Failed"})
    result = JobResult(job, [failed], [LogLine("load-1", "app", 0, "", "no such table")], [])
    error = failures.build_error(failures.Failure("BackoffLimitExceeded", "has failed"), failures.Cause(), result)
    api = FakeClient([node(), SHOP])
    told = await live.why(api, error)
    assert "no longer exists" in told.summary and "code 3" in str(told) and "| no such table" in str(told)
    assert not any("load" in each.command for each in told.findings)
    assert "it has given up: BackoffLimitExceeded" in str(await live.why(api, job))
    assert "code 3" in str(await live.why(api, failed))
    for unknown in (meta.outline(job), pod()):  # One has no status, and the other was healthy.
        assert (await live.why(api, unknown)).summary == "it does not exist"
    api.objects.append(build_object("Job", "load", spec=spec, metadata={"uid": "later"}))
    assert await live.why(api, error) == told

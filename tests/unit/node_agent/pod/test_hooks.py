"""Tests for lifecycle hooks: when they run, their requests, and the effect of failures."""

import asyncio

import pytest

from argosy._kube.objects.types import JsonObject
from argosy._wire.http import HttpError, MemoryHttpClient, Request, Response
from argosy.node_agent.pod.probes.http_action import build_url, resolve_port
from argosy.node_agent.runtime.interface import ExecResult
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node
from tests.unit.node_agent.pod.probe_cases import SUBJECT


def test_ports_are_found_by_name() -> None:
    assert resolve_port(SUBJECT.container, "web") == 8080
    assert resolve_port(SUBJECT.container, 99) == 99
    assert resolve_port(SUBJECT.container, "99") == 99
    with pytest.raises(ValueError, match="couldn't find port"):
        resolve_port(SUBJECT.container, "none")


@pytest.mark.parametrize(
    ("path", "sent"),
    [
        ("/a b", "/a%20b"),
        ("/€", "/%E2%82%AC"),
        ("ready?deep=1&of=a b", "/ready?deep=1&of=a%20b"),
        ("/a%20b", "/a%20b"),
        ("/100%", "/100%25"),
        ("/x#y", "/x"),
    ],
)
def test_paths_are_sent_encoded(path: str, sent: str) -> None:
    """The encoding matches Go's `url.Parse` and `String`, as upstream's `formatURL` uses them."""
    assert build_url({"path": path}, 80, "10.0.0.1") == f"http://10.0.0.1:80{sent}"


def container_with_hook(name: str, hook: str, port: int, **more: object) -> JsonObject:
    action = {"httpGet": {"port": port, "path": "/hook", "host": "hooks.test"}}
    return {"name": name, "image": "busybox:1", "lifecycle": {hook: action}, **more}


def serve_hook(world: World, port: int, status: int, asked: list[tuple[int, float]], take_s: float = 0.0) -> None:
    """Serve one hook, and append the port and time of each request to `asked`."""

    async def handler(_request: Request) -> Response:
        asked.append((port, round(asyncio.get_running_loop().time(), 1)))
        await asyncio.sleep(take_s)
        return Response(status, {}, b"")

    assert world.agent is not None and isinstance(world.agent.machine.http, MemoryHttpClient)
    world.agent.machine.http.serve(f"hooks.test:{port}", handler)


@pytest.mark.parametrize("status", [404, 500])
@scene(run_on_node)
async def test_http_hook_ignores_the_response_status(world: World, *, status: int) -> None:
    """Upstream's `runHTTPHandler` fails only if the connection does."""
    asked: list[tuple[int, float]] = []
    serve_hook(world, 81, status, asked)
    serve_hook(world, 82, status, asked)
    container = container_with_hook("main", "postStart", 81)
    container["lifecycle"].update(container_with_hook("main", "preStop", 82)["lifecycle"])
    world.api.put("pods", make_pod(containers=[container]))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert [port for port, _ in asked] == [81, 82]
    assert world.events("FailedPostStartHook") == world.events("FailedPreStopHook") == []


@scene(run_on_node)
async def test_http_hook_fails_on_connection_refused(world: World) -> None:
    world.api.put("pods", make_pod(containers=[container_with_hook("main", "postStart", 83)]))
    await world.wait_until(lambda: world.events("FailedPostStartHook"))
    await world.wait_until(lambda: world.container("default/web").get("state", {}).get("waiting", {}).get("message"))
    assert "connection refused" in world.container("default/web")["state"]["waiting"]["message"]


@pytest.mark.parametrize("hook", ["PostStart", "PreStop"])
@scene(run_on_node)
async def test_a_failed_hooks_event_has_neither_its_command_nor_its_output(world: World, *, hook: str) -> None:
    world.runtime.exec_results["login --password=in-command"] = ExecResult(1, b"in-stdout", b"in-stderr")
    lifecycle = {hook[0].lower() + hook[1:]: {"exec": {"command": ["login", "--password=in-command"]}}}
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "busybox:1", "lifecycle": lifecycle}]))
    if hook == "PreStop":
        await world.wait_for_ready("default/web")
        await world.delete("web")
    await world.wait_until(lambda: world.events(f"Failed{hook}Hook"))
    assert world.events(f"Failed{hook}Hook")[0] == f"{hook}Hook failed"


@scene(run_on_node)
async def test_https_hook_falls_back_to_http(world: World) -> None:
    """Upstream ignored the HTTPS scheme before 1.25, so it falls back too and reports an Event."""
    asked: list[str] = []

    async def handler(request: Request) -> Response:
        asked.append(request.url)
        if request.url.startswith("https:"):
            raise HttpError(f"{request.url}: [ssl: wrong_version_number] wrong version number (_ssl.c:992)")
        return Response(200, {}, b"")

    assert world.agent is not None and isinstance(world.agent.machine.http, MemoryHttpClient)
    world.agent.machine.http.serve("hooks.test:84", handler)
    container = container_with_hook("main", "postStart", 84)
    container["lifecycle"]["postStart"]["httpGet"]["scheme"] = "HTTPS"
    world.api.put("pods", make_pod(containers=[container]))
    await world.wait_for_ready("default/web")
    assert asked == ["https://hooks.test:84/hook", "http://hooks.test:84/hook"]
    assert world.events("LifecycleHTTPFallback") == [
        "request to HTTPS lifecycle hook hooks.test:84 got HTTP response, retry with HTTP succeeded"
    ]


@scene(run_on_node)
async def test_all_pre_stop_hooks_begin_at_once_and_only_signals_have_an_order(world: World) -> None:
    """Upstream's `killContainer` runs the hook, then `waitForTurn`, then sends SIGTERM with the remaining grace
    period.
    """
    asked: list[tuple[int, float]] = []
    for port in (91, 92, 93):
        serve_hook(world, port, 200, asked, take_s=4.0)
    sidecars = [
        container_with_hook(name, "preStop", port, restartPolicy="Always")
        for name, port in (("one", 91), ("two", 92))
    ]
    pod = make_pod(initContainers=sidecars, containers=[container_with_hook("main", "preStop", 93)])
    pod["metadata"]["annotations"] = {"fake.argosy.dev/stop-after-s": "2"}
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    await world.delete("web")
    begun = asyncio.get_running_loop().time()
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Failed")
    assert sorted(port for port, _ in asked) == [91, 92, 93]
    assert all(at - begun < 1 for _, at in asked), "none waits for another container"
    ends = [world.container("default/web", name)["state"]["terminated"] for name in ("main", "two", "one")]
    times = [end["finishedAt"] for end in ends]
    assert times == sorted(times) and len(set(times)) == 3, "main, then sidecars from the last to the first"
    assert asyncio.get_running_loop().time() - begun == pytest.approx(4 + 3 * 2, abs=1)
    assert [end["exitCode"] for end in ends] == [143, 143, 143]


@scene(run_on_node)
async def test_a_container_that_takes_all_the_time_leaves_its_sidecar_two_seconds(world: World) -> None:
    sidecar = {"name": "side", "image": "busybox:1", "restartPolicy": "Always"}
    notes = {"fake.argosy.dev/stop-after-s.main": "100", "fake.argosy.dev/stop-after-s.side": "1"}
    pod = make_pod(initContainers=[sidecar], terminationGracePeriodSeconds=10, annotations=notes)
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Failed", limit_s=14)
    assert world.container("default/web")["state"]["terminated"]["exitCode"] == 137
    assert world.container("default/web", "side")["state"]["terminated"]["exitCode"] == 143


def record_stops(world: World, monkeypatch: pytest.MonkeyPatch) -> list[tuple[float, int]]:
    """Return a list that receives the time and the grace period of each SIGTERM."""
    stops: list[tuple[float, int]] = []
    stop = world.runtime.stop_container

    async def recording(container_id: str, timeout_s: int) -> None:
        stops.append((asyncio.get_running_loop().time(), timeout_s))
        await stop(container_id, timeout_s)

    monkeypatch.setattr(world.runtime, "stop_container", recording)
    return stops


@pytest.mark.parametrize(("hook_s", "left_s"), [(0.01, 10), (0.9, 10), (3.5, 7), (9.5, 2), (50, 2)])
@scene(run_on_node)
async def test_only_whole_seconds_of_a_hook_shorten_the_grace_period(
    world: World, *, monkeypatch, hook_s: float, left_s: int
) -> None:
    stops = record_stops(world, monkeypatch)
    serve_hook(world, 81, 200, [], take_s=hook_s)
    containers = [container_with_hook("main", "preStop", 81)]
    world.api.put("pods", make_pod(containers=containers, terminationGracePeriodSeconds=10))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert [grace_s for _, grace_s in stops] == [left_s]
    assert world.events("FailedPreStopHook") == (["PreStopHook failed"] if hook_s > 10 else [])


@scene(run_on_node)
async def test_http_hook_may_take_minutes(world: World) -> None:
    serve_hook(world, 81, 200, [], take_s=200)
    world.api.put("pods", make_pod(containers=[container_with_hook("main", "postStart", 81)]))
    await asyncio.sleep(205)
    assert (world.condition("default/web", "Ready"), world.events("FailedPostStartHook")) == ("True", [])


@scene(run_on_node)
async def test_http_hook_follows_a_redirect_on_its_host(world: World) -> None:
    async def redirect(_request: Request) -> Response:
        return Response(308, {"location": "http://hooks.test:82/hook/"}, b"")

    asked: list[tuple[int, float]] = []
    serve_hook(world, 82, 200, asked)
    assert world.agent is not None and isinstance(world.agent.machine.http, MemoryHttpClient)
    world.agent.machine.http.serve("hooks.test:81", redirect)
    world.api.put("pods", make_pod(containers=[container_with_hook("main", "postStart", 81)]))
    await world.wait_for_ready("default/web")
    assert [port for port, _ in asked] == [82]


@scene(run_on_node)
async def test_failed_post_start_hook_stops_the_container_like_any_other(world: World) -> None:
    """It gets a Killing Event and its preStop hook, and is shown as terminated if it will not restart."""
    asked: list[tuple[int, float]] = []
    serve_hook(world, 82, 200, asked)
    container = container_with_hook("main", "postStart", 83)
    container["lifecycle"].update(container_with_hook("main", "preStop", 82)["lifecycle"])
    other = {"name": "other", "image": "busybox:1"}
    world.api.put("pods", make_pod(containers=[container, other], restartPolicy="Never"))
    await asyncio.sleep(10)
    assert world.events("Killing") == ["FailedPostStartHook"]
    assert [port for port, _ in asked] == [82]
    assert list(world.container("default/web")["state"]) == ["terminated"]


@scene(run_on_node)
async def test_deleting_the_pod_does_not_cut_a_running_pre_stop_hook_short(world: World, *, monkeypatch) -> None:
    stops = record_stops(world, monkeypatch)
    asked: list[tuple[int, float]] = []
    serve_hook(world, 81, 200, asked, take_s=15)
    world.api.put("pods", make_pod(containers=[container_with_hook("main", "preStop", 81)]))
    await world.wait_for_ready("default/web")
    changed = container_with_hook("main", "preStop", 81, image="other:1")
    world.api.change("pods", "default/web", {"spec": {"containers": [changed]}})
    await world.wait_until(lambda: asked)
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)
    (_, hook_at), (signal_at, _) = asked[0], stops[0]
    assert signal_at - hook_at == pytest.approx(15, abs=0.2)

"""Test that a followed log has each line exactly once, or says that it does not."""

import asyncio
import random
from datetime import UTC, datetime

import pytest

from argosy import ApiError, ApiWarning
from argosy._sdk.pod_logs.lines import LOSS_NOTICE, MAX_LINE_BYTES, LineSplitter
from tests.support.scene import scene
from tests.unit.argosy._sdk.pod_logs.cluster import EPOCH_S, FakeCluster, FakeRun, collect, fake_cluster, timestamp

RESTARTING = {"restartPolicy": "OnFailure"}


async def follow(cluster: FakeCluster, *texts: str, **options: object) -> tuple[FakeRun, list[str], asyncio.Future]:
    """Start a pod that writes these lines, and follow it for a moment."""
    cluster.add_pod("p")
    run = cluster.start("p")
    run.write(*texts)
    lines, reading = collect(cluster.client.pods.logs("p", follow=True, **options))
    await asyncio.sleep(2)
    return run, lines, reading


@pytest.mark.parametrize("seed", range(12))
@scene(fake_cluster)
async def test_no_line_is_lost_or_repeated_whatever_breaks(cluster: FakeCluster, *, seed: int) -> None:
    rng = random.Random(seed)
    run, lines, reading = await follow(cluster)
    for _ in range(25):
        # Lines repeat, share timestamps, and are slightly out of order.
        at_s = asyncio.get_running_loop().time() - rng.random() / 2
        run.write(*rng.choices(["a", "b", "", "é\r"], k=rng.randrange(6)), at_s=at_s)
        if not cluster.cuts:
            cluster.cuts = [rng.randrange(1, 300)]
        fault = rng.choice(["api", "kubelet", "none"])
        cluster.is_kubelet_up = fault != "kubelet"
        await (cluster.restart_api(rng.random() * 3) if fault == "api" else asyncio.sleep(rng.random() * 3))
    cluster.is_kubelet_up, cluster.cuts = True, []
    run.write("no ending", end="")
    cluster.finish("p")
    await reading
    assert lines == [text.decode().removesuffix("\n") for _, text in run.lines]


@pytest.mark.parametrize("cut", [33, 34, 66])
@scene(fake_cluster)
async def test_a_finished_log_that_is_cut_among_equal_lines_is_completed(cluster: FakeCluster, *, cut: int) -> None:
    cluster.add_pod("p")
    cluster.start("p").write(*"xxxx")
    cluster.finish("p")
    cluster.cuts = [cut]
    assert [line async for line in cluster.client.pods.logs("p", follow=True)] == [*"xxxx"]


@scene(fake_cluster)
async def test_it_waits_for_its_container_and_needs_no_watch(cluster: FakeCluster) -> None:
    cluster.add_pod("p")
    lines, reading = collect(cluster.client.pods.logs("p", follow=True, tail_lines=0))
    await asyncio.sleep(600)
    cluster.start("p").write("result")
    cluster.finish("p")
    await reading
    assert (lines, cluster.watch_count) == (["result"], 0)


@pytest.mark.parametrize(("tail", "expected"), [(0, "d"), (2, "bcd")])
@scene(fake_cluster)
async def test_a_tail_resumes_where_it_was(cluster: FakeCluster, *, tail: int, expected: str) -> None:
    run, lines, reading = await follow(cluster, *"abc", tail_lines=tail)
    await cluster.restart_api(0)
    run.write("d", at_s=0)
    cluster.finish("p")
    await reading
    assert lines == [*expected]


@pytest.mark.parametrize("later", [["c"], []], ids=["more lines", "an empty file"])
@scene(fake_cluster)
async def test_lines_that_were_rotated_away_raise(cluster: FakeCluster, *, later: list[str]) -> None:
    run, lines, reading = await follow(cluster, "a")
    cluster.is_kubelet_up = False
    await asyncio.sleep(5)
    run.write("b")
    run.rotated_count = 2
    run.write(*later)
    cluster.is_kubelet_up = True
    cluster.finish("p")
    with pytest.raises(ApiError, match="may be missing: the log was rotated") as caught:
        await reading
    assert (caught.value.code, lines) == (410, ["a"])


@scene(fake_cluster)
async def test_a_deleted_pod_is_a_gap_only_if_its_log_was_interrupted(cluster: FakeCluster) -> None:
    run, lines, reading = await follow(cluster, "a")
    run.write("bye")
    run.exit_code = 0
    cluster.api.remove("pods", "default/p")
    await reading
    assert lines == ["a", "bye"]
    cluster.runs.clear()
    _, _, reading = await follow(cluster, "a")
    cluster.is_kubelet_frozen = True  # A lost node never ends its response.
    cluster.api.remove("pods", "default/p")
    with pytest.raises(ApiError, match="the pod was deleted before its log was read"):
        await reading


@scene(fake_cluster)
async def test_an_error_in_the_body_is_no_line_and_an_outage_has_a_limit(cluster: FakeCluster) -> None:
    cluster.error_text = b"unable to retrieve container logs for containerd://1"
    _, lines, reading = await follow(cluster, "a")
    cluster.error_text = b""
    await asyncio.sleep(5)
    cluster.is_kubelet_up = False
    await asyncio.sleep(110)
    assert (lines, reading.done()) == (["a"], False)
    with pytest.raises(ApiError, match="connection refused"):
        await reading


@pytest.mark.parametrize(
    ("status", "message"),
    [
        ({"phase": "Failed"}, "has no log"),
        ({"containerStatuses": [{"name": "main", "state": {"waiting": {"reason": "InvalidImageName"}}}]}, "cannot"),
    ],
)
@scene(fake_cluster)
async def test_a_container_that_never_starts_raises(cluster: FakeCluster, *, status: dict, message: str) -> None:
    cluster.add_pod("p")
    cluster.api.change("pods", "default/p", {"status": status})
    with pytest.raises(ApiError, match=message):
        await anext(cluster.client.pods.logs("p", follow=True))


@pytest.mark.parametrize("follows", [False, True])
@scene(fake_cluster)
async def test_since_time_is_exact_and_the_default_container_is_used(cluster: FakeCluster, *, follows: bool) -> None:
    annotations = {"kubectl.kubernetes.io/default-container": "main"}
    cluster.add_pod("p", {"containers": [{"name": "proxy"}, {"name": "main"}]}, annotations=annotations)
    run = cluster.start("p")
    for text, at_s in zip("abc", (1.25, 1.5, 1.75), strict=True):
        run.write(text, at_s=at_s)
    cluster.finish("p")
    logs = cluster.client.pods.logs
    for since in (timestamp(1.5), datetime.fromtimestamp(EPOCH_S + 1.5, UTC)):
        assert [line async for line in logs("p", follow=follows, since_time=since)] == ["b", "c"]
    assert [line async for line in logs("p", follow=follows, limit_bytes=3)] == ["a", "b"]
    await anext(logs("p", follow=follows, since_s=1.5))
    assert any(each.get("sinceSeconds") == 2 for each in cluster.log_requests)
    with pytest.raises(ApiError, match="with a time zone"):
        await anext(logs("p", since_time=datetime(2026, 1, 1)))


@pytest.mark.parametrize("size", [1000, MAX_LINE_BYTES + 1, 4 * MAX_LINE_BYTES])
def test_a_long_line_is_split_between_characters_wherever_the_chunks_end(size: int) -> None:
    data, splitter = ("x" + "€" * MAX_LINE_BYTES + "\n").encode(), LineSplitter()
    parts = [part for start in range(0, len(data), size) for part in splitter.split(data[start : start + size])]
    assert "".join(part.decode() for part in parts) == data.decode()
    assert parts == LineSplitter().split(data)
    assert max(map(len, parts)) <= MAX_LINE_BYTES


@scene(fake_cluster)
async def test_a_workload_is_followed_through_new_pods_until_it_is_deleted(cluster: FakeCluster) -> None:
    web = {"kind": "Deployment", "metadata": {"name": "web", "namespace": "default"}}
    cluster.api.put("deployments", web | {"spec": {"selector": {"matchLabels": {"app": "web"}}}})
    for name, app in (("old", "web"), ("other", "db")):
        cluster.add_pod(name, labels={"app": app})
        cluster.start(name).write("1", "2")
    assert [pod["metadata"]["name"] for pod in await cluster.client.deployments.list_pods("web")] == ["old"]
    lines, reading = collect(cluster.client.deployments.follow_logs("web", tail_lines=1))
    await asyncio.sleep(1)
    cluster.add_pod("new", labels={"app": "web"})
    cluster.start("new").write("3", "4")
    await cluster.restart_api(20)
    cluster.api.remove("deployments", "default/web")
    cluster.finish("old")
    cluster.finish("new")
    await reading
    assert list(map(str, lines)) == ["old/main: 2", "new/main: 3", "new/main: 4"]


@pytest.mark.parametrize("backs_off", [False, True])
@scene(fake_cluster)
async def test_runs_are_told_apart_while_the_status_lags(cluster: FakeCluster, *, backs_off: bool) -> None:
    cluster.add_pod("p", RESTARTING)
    first = cluster.start("p")
    first.write("first", at_s=0.1)
    first.exit_code = 1
    second = cluster.start("p", is_reported=False)
    second.write("second", at_s=0.2)
    second.exit_code = 1
    if backs_off:  # The kubelet now serves only the second run.
        cluster.backing_off.add(("p", "main"))
    lines, reading = collect(cluster.client.pods.follow_logs("p"))
    await asyncio.sleep(1)
    cluster.report("p")
    await asyncio.sleep(10)
    cluster.start("p").write("third")
    cluster.finish("p")
    await reading
    found = [(line.restart_count, "gap" if line.is_gap else line.text) for line in lines]
    assert found == [(0, "gap" if backs_off else "first"), (1, "second"), (2, "third")]


@scene(fake_cluster)
async def test_a_run_that_ended_during_an_outage_is_finished_from_the_previous_log(cluster: FakeCluster) -> None:
    cluster.add_pod("p", RESTARTING)
    first = cluster.start("p")
    first.write("a")
    lines, reading = collect(cluster.client.pods.follow_logs("p"))
    await asyncio.sleep(2)
    cluster.is_kubelet_up = False
    await asyncio.sleep(2)
    first.write("b")
    first.exit_code = 1
    await asyncio.sleep(2)
    cluster.start("p", is_reported=False).write("c")
    cluster.is_kubelet_up = True
    await asyncio.sleep(10)
    cluster.finish("p")
    await reading
    assert [(line.restart_count, line.text) for line in lines] == [(0, "a"), (0, "b"), (1, "c")]


@scene(fake_cluster)
async def test_a_container_that_was_replaced_before_it_started_is_no_gap(cluster: FakeCluster) -> None:
    cluster.add_pod("p")
    run = cluster.start("p")
    run.write("a")
    run.exit_code = 0
    status = {"phase": "Succeeded", "containerStatuses": [{"name": "main", "restartCount": 1, "state": run.state()}]}
    cluster.api.change("pods", "default/p", {"status": status})
    assert [line.text async for line in cluster.client.pods.follow_logs("p")] == ["a"]


@pytest.mark.parametrize(
    ("skipped", "expected"), [(range(0), ["b", "c"]), (range(50, 51), ["gap", "c"]), (range(50, 52), ["gap"])]
)
@scene(fake_cluster)
async def test_a_slow_reader_notices_a_file_that_the_kubelet_skips_in_silence(
    cluster: FakeCluster, *, skipped: range, expected: list[str]
) -> None:
    cluster.add_pod("p")
    run = cluster.start("p")
    run.write(*map(str, range(50)))
    run.skipped = skipped
    lines = cluster.client.pods.follow_logs("p")
    await anext(lines)
    for text in "bc":
        await asyncio.sleep(10)
        run.rotated_count = len(run.lines)
        run.write(text)
    await asyncio.sleep(10)
    run.rotated_count += len(skipped) == 2
    cluster.finish("p")
    assert ["gap" if line.is_gap else line.text async for line in lines][49:] == expected


@scene(fake_cluster)
async def test_the_kubelets_notice_is_a_gap_and_only_a_warning_at_the_start(cluster: FakeCluster) -> None:
    cluster.add_pod("p")
    notice = LOSS_NOTICE.decode().strip()
    cluster.start("p").write(notice, "a", notice, "b")
    cluster.finish("p")
    lines = ["gap" if line.is_gap else line.text async for line in cluster.client.pods.follow_logs("p")]
    assert lines == ["gap", "a", "gap", "b"]
    cluster.client.reports_warnings = True
    texts = cluster.client.pods.logs("p", follow=True)
    with pytest.warns(ApiWarning, match="rotated"):
        assert await anext(texts) == "a"
    with pytest.raises(ApiError, match="rotated"):
        await anext(texts)

"""Tests that the web UI blames what a failed test waited for, and hides no cause behind a pod that looks ready."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Locator, Page, expect

from argosy._diagnosis.pod_facts import Listener, PodFacts
from argosy._kube.objects.times import rfc3339
from tests.page.browser import inspector, open_page, side_pane, url_of
from tests.page.recordings import CRASHING, NO_IMAGE, RUNNING, START_TIME_S, RecordingBuilder
from tests.page.test_following import LiveRun, run
from tests.page.test_present import add_wrong_target_port, address

__all__ = ["address", "run"]
KUBELET = "system:node:node-1"
EARLIER = "This probably belongs to an earlier test"
LIVENESS = {"livenessProbe": {"tcpSocket": {"port": 81}}}


def add_deployment(
    run: RecordingBuilder, t: float, name: str, status: dict | None, container: dict | None = None
) -> str:
    """Record a Deployment, and return the key of its pod. Without a `status`, it has none yet."""
    metadata = {"labels": {"app": name}}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}}
    counts = {"replicas": 1, "updatedReplicas": 1, "observedGeneration": 1} if status else {}
    top = run.create(t, "Deployment", name, metadata={"generation": 1}, spec=spec, status=counts)
    below = run.create(t, "ReplicaSet", f"{name}-1", owner=top, metadata=metadata, spec=spec)
    if status is None:
        return below
    pod_spec = {"nodeName": "node-1", "containers": [{"name": "app", "image": "shop:1", **(container or {})}]}
    return run.create(t, "Pod", f"{name}-1-a", owner=below, metadata=metadata, spec=pod_spec, status=status)


def kill_by_probe(run: RecordingBuilder, t: float, pod: str, restarts: int) -> None:
    """Record that a liveness probe on the wrong port has killed a container, which is ready again."""
    about = {"kind": "Pod", **run.objects[pod]["metadata"], "fieldPath": "spec.containers{app}"}
    for reason, message in (
        ("Unhealthy", "Liveness probe failed: dial tcp 10.0.0.1:81: connect: connection refused"),
        ("Killing", "Container app failed liveness probe, will be restarted"),
    ):
        said = {"reason": reason, "message": message, "lastTimestamp": rfc3339(START_TIME_S + t - 1)}
        run.create(t, "Event", f"{reason}-{t}", KUBELET, involvedObject=about, **said)
    state = {"state": {"running": {"startedAt": rfc3339(START_TIME_S + t)}}, "restartCount": restarts}
    again = {**RUNNING["containerStatuses"][0], **state, "lastState": {"terminated": {"exitCode": 137}}}
    run.patch(t, pod, KUBELET, status={"containerStatuses": [again]})
    run.facts(t, pod, PodFacts(listeners_when_killed={"app": (Listener("TCP", "::", 80),)}))


@pytest.fixture
def recorded() -> RecordingBuilder:
    recorded = RecordingBuilder()
    recorded.node("node-1")
    return recorded


@contextmanager
def open_failure(browser: Browser, recorded: RecordingBuilder, directory: Path) -> Iterator[tuple[Page, Locator]]:
    """Open a recording, and yield its page and the findings in the left pane."""
    with open_page(browser, url_of(recorded, directory)) as page:
        yield page, side_pane(page).get_by_role("article")


def test_a_labels_key_names_no_deployment(browser: Browser, recorded: RecordingBuilder, tmp_path: Path) -> None:
    add_deployment(recorded, 0, "app", NO_IMAGE)
    recorded.begin()
    add_deployment(recorded, 1, "billing", CRASHING)
    recorded.step(2, "wait pod condition=Ready -l app=billing", fails_at=9)
    recorded.fail(9)
    with open_failure(browser, recorded, tmp_path) as (_, findings):
        expect(findings.first).to_contain_text("crashes with exit code 3Pod billing-1-a")
        expect(findings.nth(1)).to_contain_text(EARLIER)


def test_an_older_deployment_that_breaks_during_the_test_is_not_blamed(
    browser: Browser, recorded: RecordingBuilder, tmp_path: Path
) -> None:
    shop = add_deployment(recorded, 0, "shop", RUNNING)
    recorded.begin()
    add_deployment(recorded, 1, "billing", CRASHING)
    recorded.patch(2, shop, KUBELET, status=NO_IMAGE)
    recorded.step(3, "kubectl rollout status deployment/billing", fails_at=9)
    recorded.fail(9)
    with open_failure(browser, recorded, tmp_path) as (_, findings):
        expect(findings.first).to_contain_text("crashes with exit code 3Pod billing-1-a")
        expect(findings.nth(1)).to_contain_text(EARLIER)


def test_a_live_page_shows_a_cause_while_the_pod_is_ready_between_restarts(
    browser: Browser, run: LiveRun, address: str
) -> None:
    kill_by_probe(run, 5, add_deployment(run, 1, "shop", RUNNING, LIVENESS), restarts=2)
    run.publish()
    with open_page(browser, address) as page:
        expect(side_pane(page)).to_contain_text("keeps restarting because its liveness probe fails")
        run.add(70, "usage", nodes={})
        run.publish()
        expect(side_pane(page)).to_contain_text("Everything is ready")


def test_a_first_restart_names_the_liveness_probe(
    browser: Browser, recorded: RecordingBuilder, tmp_path: Path
) -> None:
    recorded.begin()
    kill_by_probe(recorded, 5, add_deployment(recorded, 1, "shop", RUNNING, LIVENESS), restarts=1)
    recorded.fail(6)
    with open_failure(browser, recorded, tmp_path) as (_, findings):
        expect(findings.first).to_contain_text("restarted once, because its liveness probe failed")
        expect(findings.first).to_contain_text("listens on [::]:80, and not on port 81")


def test_a_test_without_a_cause_does_not_open_on_an_earlier_tests_pod(
    browser: Browser, recorded: RecordingBuilder, tmp_path: Path
) -> None:
    add_deployment(recorded, 0, "shop", NO_IMAGE)
    recorded.begin()
    recorded.fail(1)
    with open_failure(browser, recorded, tmp_path) as (page, findings):
        expect(side_pane(page)).to_contain_text("No likely cause was found")
        expect(findings.first).to_contain_text(EARLIER)
        expect(inspector(page)).to_have_count(0)


def test_a_failure_right_after_apply_gets_the_cause_that_showed_a_moment_later(
    browser: Browser, recorded: RecordingBuilder, tmp_path: Path
) -> None:
    recorded.begin()
    below = add_deployment(recorded, 1, "shop", None)
    recorded.fail(1.01)
    recorded.pod(1.31, "shop-1-a", status=NO_IMAGE, owner=below, metadata={"labels": {"app": "shop"}})
    with open_failure(browser, recorded, tmp_path) as (page, findings):
        expect(findings.first).to_contain_text("image")
        expect(findings.first).to_contain_text("This showed 0.3 s after the test had failed")
        expect(inspector(page)).to_contain_text("Deployment shop")


def test_a_programming_error_gets_no_cause(browser: Browser, recorded: RecordingBuilder, tmp_path: Path) -> None:
    recorded.begin()
    recorded.add(1, "fault", id="", state="struck", kind="kill", targets=["node-1"], text="node-1 killed")
    recorded.fail(2, "TypeError: object of type 'NoneType' has no len()")
    recorded.lines[-1]["programming_error"] = True
    with open_failure(browser, recorded, tmp_path) as (page, findings):
        expect(side_pane(page)).to_contain_text("a mistake in the test's own code")
        expect(findings).to_have_count(0)


def test_a_services_cause_spells_a_pod_as_kubectl_does(browser: Browser, run: LiveRun, address: str) -> None:
    add_wrong_target_port(run, 1, "shop")
    run.publish()
    with open_page(browser, address) as page:
        expect(side_pane(page)).to_contain_text("pod/db listens on")


def test_a_narrow_live_page_has_room_for_the_search_and_the_clock(
    browser: Browser, run: LiveRun, address: str
) -> None:
    run.publish(5)
    with open_page(browser, f"{address}&t=2", 360, 640) as page:
        expect(page.get_by_role("button", name="Go live")).to_be_visible()
        assert page.get_by_role("searchbox").bounding_box()["width"] >= 100
        assert page.locator(".now").evaluate("clock => clock.scrollWidth <= clock.clientWidth")

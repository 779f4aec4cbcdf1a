"""Tests that a live page tells the present from the past, and that its links, keys and panes work as they look."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from argosy._diagnosis.pod_facts import Listener, PodFacts
from argosy._diagnosis.ui.actions import ClusterActions
from tests.page.browser import inspector, open_page, open_view, side_pane, slider_time, url_of
from tests.page.recordings import CRASHING, NO_IMAGE, START_TIME_S, RecordingBuilder
from tests.page.test_following import LiveRun, run, wait_for_time

__all__ = ["run"]
CLIPBOARD = ["clipboard-read", "clipboard-write"]


@pytest.fixture
def address(run: LiveRun) -> Iterator[str]:
    with run.serve() as server:
        server.actions = ClusterActions("shop", "/nowhere", has_faults=False)
        yield server.url


def add_crashing_deployment(run: RecordingBuilder) -> str:
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}}
    metadata = {"labels": {"app": "web"}}
    top = run.create(1, "Deployment", "web", spec=spec, status={"replicas": 1, "updatedReplicas": 1})
    below = run.create(1, "ReplicaSet", "web-1", owner=top, metadata=metadata, spec=spec)
    pod = run.pod(1, "web-1-a", status=CRASHING, owner=below, metadata=metadata)
    for number in range(8):
        run.log(2, pod, f"frame {number} of the crash", restart=3)
    run.patch(3, pod, metadata={"annotations": {"seen": "yes"}})
    return top


def test_the_past_is_not_called_live(browser: Browser, run: LiveRun, address: str) -> None:
    run.publish(5)
    with open_page(browser, f"{address}&t=2") as page:
        run.patch(6, run.cart, status=NO_IMAGE)
        run.publish()
        expect(page.locator(".badge")).to_have_text("Showing the past")
        expect(side_pane(page)).to_contain_text("Everything was ready at 2.00 s")
        page.get_by_role("button", name="Go live").click()
        expect(page.locator(".badge")).to_have_text("Live")
        expect(side_pane(page)).not_to_contain_text("Everything")


def test_copying_a_link_is_confirmed_and_does_not_freeze_the_page(
    browser: Browser, run: LiveRun, address: str
) -> None:
    run.publish(5)
    with open_page(browser, address, permissions=CLIPBOARD) as page:
        page.clock.install()  # The confirmation must not end while the test is slow.
        page.clock.set_fixed_time(0)
        page.get_by_role("button", name="Copy a link").click()
        run.publish(1)
        wait_for_time(page, 6)
        expect(page.get_by_role("button", name="Copied")).to_be_visible()
        assert f"at={START_TIME_S + 5:.6f}" in page.evaluate("navigator.clipboard.readText()")
        page.reload()
        expect(page.locator(".badge")).to_have_text("Live")


def test_a_link_names_its_moment_whenever_the_dashboard_started(browser: Browser, run: LiveRun, address: str) -> None:
    run.publish(5)
    with open_page(browser, f"{address}&at={START_TIME_S + 2.5}") as page:
        assert slider_time(page) == 2.5
        page.goto(f"{address.partition('#')[0]}#at={START_TIME_S - 60}")
        expect(page.get_by_role("alert")).to_contain_text("earlier than this timeline")


def test_space_scrolls_the_yaml_and_elsewhere_pauses(browser: Browser, run: LiveRun, address: str) -> None:
    long = run.create(1, "ConfigMap", "long", data={f"key-{number}": "value" for number in range(200)})
    run.publish(5)
    with open_page(browser, f"{address}&object={long}&tab=yaml") as page:
        pane = inspector(page).get_by_role("group", name="YAML")
        pane.get_by_text("key-0:").click()
        page.keyboard.press("Space")
        expect(pane).not_to_have_js_property("scrollTop", 0)
        expect(page.locator(".badge")).to_have_text("Live")
        page.get_by_role("heading", level=1).click()
        page.keyboard.press("Space")
        expect(page.locator(".badge")).to_have_text("Showing the past")
        assert slider_time(page) == 5


def test_a_visible_status_can_be_searched_for(browser: Browser, run: LiveRun, address: str) -> None:
    run.pod(1, "till", status=NO_IMAGE)
    run.publish(2)
    with open_page(browser, address) as page:
        page.get_by_role("searchbox").fill("ImagePullBackOff")
        overview = open_view(page, "Overview")
        expect(overview.get_by_role("button", name="Pod cart")).to_have_count(0)
        expect(overview.get_by_role("button", name="Pod till")).to_have_count(2)
        expect(side_pane(page).locator(".finding").get_by_role("button", name="Pod till")).to_be_visible()


def test_a_long_cause_leaves_the_actions_and_its_log_in_view(browser: Browser, run: LiveRun, address: str) -> None:
    top = add_crashing_deployment(run)
    run.publish()
    with open_page(browser, f"{address}&object={top}", 1280, 800) as page:
        expect(inspector(page)).to_contain_text("frame 7")
        for name in ("Scale", "Restart"):
            expect(inspector(page).get_by_role("button", name=name)).to_be_in_viewport(ratio=1)
        log = side_pane(page).get_by_text("frame 7 of the crash")
        expect(log).to_be_visible()
        assert log.evaluate("each => each.scrollHeight <= each.clientHeight")
        expect(page.locator("body")).not_to_contain_text("a recording")


def add_wrong_target_port(run: RecordingBuilder, t: float, namespace: str) -> None:
    metadata = {"namespace": namespace, "labels": {"app": "db"}}
    pod = run.pod(t, "db", metadata=metadata)
    spec = {"selector": {"app": "db"}, "ports": [{"port": 80, "targetPort": 9090}]}
    run.create(t, "Service", "db", metadata=metadata, spec=spec)
    run.facts(t + 1, pod, PodFacts(listeners=(Listener("TCP", "::", 8080),)))


def test_a_live_page_names_what_only_the_node_observes(browser: Browser, run: LiveRun, address: str) -> None:
    add_wrong_target_port(run, 1, "shop")
    run.publish()
    with open_page(browser, address) as page:
        expect(side_pane(page)).to_contain_text("listens on [::]:8080, and not on port 9090")


def test_a_failed_test_gets_its_own_cause_and_not_an_earlier_tests(browser: Browser, tmp_path: Path) -> None:
    recorded = RecordingBuilder()
    recorded.node("node-1")
    recorded.create(0, "Service", "db", metadata={"namespace": "one"}, spec={"selector": {"app": "bd"}})
    recorded.begin()
    add_wrong_target_port(recorded, 1, "two")
    recorded.step(3, "wait deployment/db condition=Available -n two")
    recorded.fail(4)
    with open_page(browser, url_of(recorded, tmp_path)) as page:
        first, other = (side_pane(page).locator(".finding").nth(at) for at in (0, 1))
        expect(first).to_contain_text("and not on port 9090")
        expect(other).to_contain_text("This probably belongs to an earlier test")

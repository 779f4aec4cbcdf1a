"""The injector's core expires injections, survives its own restart, and records lapses."""

import dataclasses
from pathlib import Path

import pytest

from argosy._base.host import real_host
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.effects import EffectKind
from argosy.node_agent.faults.injection import Injection, Lapse
from argosy.node_agent.faults.reconciler import Reconciler

DELAY = Injection("a", {"delay": {}}, deadline_s=200.0, fault_uid="f", pod_uid="p", pod_key="default/web")


class Node:
    """A clock, and an effect that does what the test says."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.time_s = 100.0
        self.active = []
        self.outcomes = {}
        self.is_broken = False

    def now(self) -> float:
        return self.time_s

    monotonic = now

    def apply(self, injections):
        if self.is_broken:
            raise OSError("nft failed")
        self.active = injections
        outcomes, self.outcomes = self.outcomes, {}
        return outcomes

    def start_injector(self, boot_id: str = "first") -> Reconciler:
        kinds = {"network": EffectKind(f"{__name__}:find_effect", ("delay",))}
        return Reconciler(dataclasses.replace(real_host(), clock=self), self.directory, boot_id, kinds)


def find_effect(host, _directory):
    return host.clock


@pytest.fixture
def node(tmp_path: Path) -> Node:
    node = Node(tmp_path)
    node.start_injector().apply([DELAY])
    return node


def test_successor_keeps_an_injection_until_its_deadline(node: Node) -> None:
    injector = node.start_injector()
    injector.apply()
    assert node.active == [DELAY] and not injector.finish()
    node.time_s = 200.0
    injector.apply()
    assert node.active == [] and injector.finish()


def test_injections_are_undone_after_a_reboot(node: Node) -> None:
    node.start_injector("second").apply()
    assert node.active == []


@pytest.mark.parametrize(
    ("request_", "time_s", "ended_s"), [(None, 130.0, 130.0), ([], 130.0, 130.0), (None, 250.0, 200.0)]
)
def test_lapse_starts_at_the_last_check_even_if_the_fault_is_ending(node: Node, request_, time_s, ended_s) -> None:
    node.time_s = time_s
    node.outcomes = {"a": Outcome(lapse="the relay died")}
    node.start_injector().apply(request_)
    (lapse,) = node.start_injector().response().lapses
    assert lapse == Lapse(DELAY.subject, lapse.reason, 100.0, ended_s)


def test_effect_that_ends_with_its_sandbox_is_no_lapse(node: Node) -> None:
    (netns := node.directory / "netns").touch()
    injector = node.start_injector()
    injector.apply([Injection("b", {"delay": {}}, netns=str(netns))])
    netns.unlink()
    node.outcomes = {"b": Outcome(lapse="the rules are gone")}
    injector.apply()
    assert node.active == injector.response().lapses == []


def test_effect_that_cannot_be_undone_is_reported_and_retried(node: Node) -> None:
    injector = node.start_injector()
    node.is_broken = True
    injector.apply([])
    assert injector.response().unhealed == [DELAY.subject] and not injector.finish()
    node.is_broken = False
    injector.apply([])
    assert node.active == injector.response().unhealed == [] and injector.finish()


def test_unknown_effect_is_an_error(node: Node) -> None:
    injector = node.start_injector()
    injector.apply([Injection("b", {"future": {}})])
    assert "does not support" in injector.response().errors["b"]
    injector.apply([])
    assert injector.response().unhealed == []


def test_warning_outlasts_its_injection(node: Node) -> None:
    injector = node.start_injector()
    node.outcomes = {"a": Outcome(warning="too fast")}
    injector.apply([])
    assert [each.text for each in injector.response().warnings] == ["too fast"]

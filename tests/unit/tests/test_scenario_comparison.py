"""Tests that the comparison with a real cluster sees differences, and excuses only those that the manual lists."""

from tests.peers.scenarios.catalog import SCENARIOS
from tests.peers.scenarios.objects import build, owned_by
from tests.peers.scenarios.replay import KNOWN, check_causes, find_known
from tests.peers.scenarios.states import State, compare, normalize
from tests.support.differences import read_documented


def describe(namespace, template_hash, suffix, *, generation=1, reason="Started"):
    owner = build("apps/v1", "Deployment", "web", {"uid": "u"})
    replica_set = build("apps/v1", "ReplicaSet", f"web-{template_hash}", owned_by(owner) | {"generation": generation})
    metadata = {"namespace": namespace, "generateName": f"web-{template_hash}-", "labels": {"hash": template_hash}}
    pod = build("v1", "Pod", f"web-{template_hash}-{suffix}", metadata)
    about = {"kind": "Pod", "name": pod["metadata"]["name"]}
    event = build("v1", "Event", suffix, involvedObject=about, type="Normal", reason=reason)
    return normalize(State(namespace, [replica_set, pod, event], [replica_set, pod], {}))


def test_generated_names_may_differ_but_generations_and_events_may_not():
    ours = describe("ours", "5d8f", "bcdfg")
    assert compare(ours, describe("theirs", "77c9", "zxwvt")) == []
    assert compare(ours, describe("theirs", "77c9", "zxwvt", generation=2, reason="Killing")) == [
        "Event Pod/web-(hash1)-* Normal Killing:  = (absent) | present",
        "Event Pod/web-(hash1)-* Normal Started:  = present | (absent)",
        "ReplicaSet/web-(hash1) .metadata.generation = 1 | 2",
    ]


def test_a_step_requires_its_cause_or_none():
    assert not check_causes([], "") and not check_causes(["pod/a: it crashes"], "crash")
    assert all((check_causes([], "crash"), check_causes(["pod/a: slow"], "crash"), check_causes(["pod/a: slow"], "")))


def test_at_least_half_of_the_scenarios_are_mistakes():
    assert 2 * sum(each.is_mistake for each in SCENARIOS.values()) >= len(SCENARIOS)


def test_the_manual_lists_every_known_difference():
    manual = read_documented()
    assert [words for words in KNOWN if words not in manual] == []
    assert not find_known("a b: Deployment/web .metadata.generation = 1 | 2")

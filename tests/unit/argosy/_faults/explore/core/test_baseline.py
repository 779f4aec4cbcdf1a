"""Test which differences from the clean runs count, and which are ignored."""

import base64
from collections.abc import Callable, Sequence

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.states import FOREIGN_KEY
from argosy._faults.explore.core.trace import Effect, is_bookkeeping
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of


def differences(clean: Callable[[int], list[dict]], actual: list[dict], ignored: Sequence[str] = ()) -> list[str]:
    """Compare objects with three clean runs, whose objects `clean` returns for the run's number."""
    baseline, run = Baseline([trace_of(clean(number)) for number in range(3)], ignored), trace_of(actual)
    return [str(item) for item in baseline.compare(1, run.steps[1].objects, run)]


def app(**status: object) -> dict:
    return make("App", "web", status=status)


def test_a_changed_field_a_missing_object_and_an_extra_object_are_reported() -> None:
    found = differences(
        lambda _: [app(phase="Ready"), make("Secret", "key")], [app(phase="Failed"), make("Pod", "stray")]
    )
    assert found == [
        'App default/web has status.phase "Failed" instead of "Ready"',
        "Pod default/stray exists but should not",
        "Secret default/key is missing",
    ]


def test_another_actors_label_may_be_passed_on() -> None:
    clean = {"selector": {"app": "web"}, "seen": "app"}
    actual = {"selector": {"app": "other", FOREIGN_KEY: "true"}, "seen": f"app,{FOREIGN_KEY}"}
    found = differences(lambda _: [app(**clean)], [app(**actual)])
    assert found == ['App default/web has status.selector.app "other" instead of "web"']


@pytest.mark.parametrize(
    ("clean", "actual"),
    [
        ({"since": "2026-01-01T10:00:00Z"}, {"since": "2026-01-01T10:00:07.123+00:00"}),
        ({"since": 1790000000}, {"since": 1790000009.25}),
        ({"url": "http://10.96.3.4:80"}, {"url": "http://10.96.77.1:80"}),
        ({"retries": 0, "reconcileCount": 2}, {"retries": 3, "reconcileCount": 5, "lastError": "timeout"}),
        ({"members": ["a", "b"]}, {"members": ["b", "a"]}),
        ({"message": None}, {"message": ""}),
        (
            {"conditions": [{"type": "Ready", "status": "True", "reason": "Created"}]},
            {"conditions": [{"type": "Degraded", "status": "False"}, {"type": "Ready", "status": "True"}]},
        ),
    ],
)
def test_what_only_records_time_or_history_is_ignored_even_if_the_clean_runs_agree(clean: dict, actual: dict) -> None:
    assert differences(lambda _: [app(**clean)], [app(**actual)]) == []


def test_a_cluster_ip_is_ignored_although_an_ip_address_object_is_named_after_it() -> None:
    def service(address: str) -> list[dict]:
        return [make("Service", "web-1", spec={"clusterIP": address}), make("IPAddress", address)]

    assert (
        differences(lambda number: service(f"10.96.2{number}.3{number}"), service("10.96.1.40"), ["IPAddress"]) == []
    )


def test_a_true_condition_that_the_clean_runs_lack_is_reported() -> None:
    found = differences(lambda _: [app()], [app(conditions=[{"type": "Degraded", "status": "True"}])])
    assert 'App default/web has status.conditions[Degraded].status "True" instead of unset' in found


def test_an_outdated_observed_generation_is_reported_whatever_its_number() -> None:
    def observed(generation: int, seen: int) -> list[dict]:
        return [make("App", "web", {"generation": generation}, status={"observedGeneration": seen})]

    assert differences(lambda _: observed(3, 3), observed(2, 2)) == []
    assert len(differences(lambda _: observed(3, 3), observed(3, 2))) == 1


def test_a_field_that_varies_may_have_any_value_but_must_be_set() -> None:
    assert differences(lambda run: [app(token=run)], [app(token=9)]) == []
    assert differences(lambda run: [app(token=run)], [app()]) == [
        "App default/web has status.token unset instead of 0"
    ]


@pytest.mark.parametrize("metadata", [{"generateName": "web-"}, {}], ids=["by the server", "by the operator"])
def test_objects_with_random_names_are_matched_and_counted(metadata: dict) -> None:
    def pods(*suffixes: str) -> list[dict]:
        return [app(leader=f"web-{suffixes[0]}"), *(make("Pod", f"web-{suffix}", metadata) for suffix in suffixes)]

    assert differences(lambda run: pods(f"x{run}abc"), pods("zzzzz")) == []
    found = differences(lambda run: pods(f"x{run}abc"), pods("zzzzz", "yyyyy"))
    assert found == ["there are 2 of Pod default/web-* instead of 1"]


def test_a_reference_to_a_replaced_object_is_reported() -> None:
    def owned(owner: dict) -> dict:
        return make("ConfigMap", "web", data={"owner": owner["metadata"]["uid"]})

    old, new = app(), app()
    baseline = Baseline([trace_of([owner], [owner, owned(owner)]) for owner in (app(), app())])
    right, wrong = trace_of([old], [new, owned(new)]), trace_of([old], [new, owned(old)])
    assert baseline.compare(2, right.steps[2].objects, right) == []
    (found,) = baseline.compare(2, wrong.steps[2].objects, wrong)
    assert found.actual == '"<UID of a deleted App web>"'


def secret(name: str, password: str) -> dict:
    return make("Secret", name, data={"password": base64.b64encode(password.encode()).decode()})


def test_copies_of_a_random_value_must_stay_equal() -> None:
    def clean(run: int) -> list[dict]:
        return [secret("a", f"password-{run}"), secret("b", f"password-{run}")]

    assert differences(clean, clean(7)) == []
    (found,) = differences(clean, [secret("a", "password-7"), secret("b", "password-8")])
    assert found == "data.password of Secret default/b no longer equals data.password of Secret default/a"


def test_replacing_a_random_value_is_reported_unless_the_clean_runs_do_it_too() -> None:
    *clean, run = (trace_of([secret("a", f"password-{number}")]) for number in range(3))
    run.overwritten.add((ref("Secret", "a"), "data.password"))
    (found,) = Baseline(clean).find_extra_effects(run, None)
    assert str(found) == "the operator replaced the generated value in data.password of Secret default/a"
    clean[0].overwritten = run.overwritten
    assert Baseline(clean).find_extra_effects(run, None) == []


def test_the_data_of_a_secret_is_never_shown() -> None:
    found = differences(lambda _: [secret("a", "first")], [secret("a", "second")])
    assert found == ["Secret default/a has another value in data.password"]


@pytest.mark.parametrize(
    ("pattern", "left"), [("app", 0), ("App:status.a", 1), ("*:status", 0), ("apps:status.a*", 0), ("Pod", 2)]
)
def test_users_can_ignore_kinds_and_fields(pattern: str, left: int) -> None:
    assert len(differences(lambda _: [app(a=[1], ab=1)], [app(a=[2], ab=2)], [pattern])) == left


def test_objects_that_only_some_clean_runs_end_with_are_named() -> None:
    baseline = Baseline([trace_of([app()]), trace_of([app(), make("Pod", "web")])])
    assert baseline.list_unstable_objects() == ["Pod default/web"]


CLAIM = ref("Pod", "web")
LIFE = [Effect("created", 1, CLAIM), Effect("deleted", 2, CLAIM), Effect("created", 3, CLAIM)]


@pytest.mark.parametrize(
    ("fault", "extra", "expected"),
    [
        ("crash", [Effect("created", 3, CLAIM)], ["created Pod default/web 3 times instead of twice"]),
        ("crash", [Effect("created", 2, CLAIM, is_orphan=True)], []),
        ("lag", [Effect("created", 2, CLAIM), Effect("deleted", 2, CLAIM)], []),
        (
            "lag",
            [Effect("created", 2, ref("Secret", "new"))],
            ["created Secret default/new once but never in a clean run"],
        ),
        (
            "stale-restart",
            [Effect("deleted", 3, CLAIM), Effect("created", 3, CLAIM)],
            ["deleted Pod default/web twice instead of once"],
        ),
    ],
)
def test_extra_creations_and_deletions_count_unless_they_are_harmless(
    fault: str, extra: list[Effect], expected: list[str]
) -> None:
    states = [make("Pod", "web")], [], [make("Pod", "web")]
    baseline = Baseline([trace_of(*states, effects=LIFE)] * 2)
    found = baseline.find_extra_effects(trace_of(*states, effects=LIFE + extra), Point(fault, 1))
    assert [str(item).removeprefix("the operator ") for item in found] == expected


@pytest.mark.parametrize(
    ("fault", "is_generated", "usual", "is_reported"),
    [
        ("stale-restart", True, 1, False),
        ("stale-restart", True, 0, True),
        ("lag", True, 1, True),
        ("stall", True, 1, True),
        ("lag", False, 1, False),
        ("lag", False, 0, True),
        ("crash", False, 1, True),
    ],
)
def test_an_old_view_excuses_only_an_unavoidable_second_creation(fault, is_generated, usual, is_reported) -> None:
    def creates(times: int):
        pod = make("Pod", "web-x7k2p", {"generateName": "web-"}) if is_generated else make("Pod", "web")
        return trace_of([pod], effects=[Effect("created", 1, ref_of(pod))] * times)

    found = Baseline([creates(usual)] * 3).find_extra_effects(creates(usual + 1), Point(fault, 1))
    assert [each.aspect for each in found] == ["created"] * is_reported


@pytest.mark.parametrize(
    ("clean", "change", "differs"),
    [
        ({"state": "Error", "message": "a"}, {"message": "b"}, False),
        ({"state": "Ready", "message": "a"}, {"message": "b"}, True),
        ({"conditions": [{"type": "Ready"}] * 2}, {"conditions": [{"type": "Error"}, {"type": "Ready"}]}, False),
        ({"conditions": [{"type": "Ready"}]}, {"conditions": [{"type": "Ready"}] * 2}, True),
    ],
)
def test_a_status_may_record_which_errors_came_first(clean: dict, change: dict, differs: bool) -> None:
    baseline = Baseline([trace_of([make("App", "web", status=clean)])])
    run = trace_of([make("App", "web", status=clean | change)])
    assert bool(baseline.compare(1, run.steps[1].objects, run)) == differs


def test_only_the_peerings_in_kopfs_group_are_bookkeeping() -> None:
    assert is_bookkeeping("clusterkopfpeerings.kopf.dev")
    assert not is_bookkeeping("kopfexamples.kopf.dev")

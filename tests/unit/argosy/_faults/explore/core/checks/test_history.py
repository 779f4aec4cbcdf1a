"""Test what may differ between an updated object and one that was created with the new spec."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.harm import find_harm
from argosy._faults.explore.core.checks.history import Expected, find_unapplied, is_cut_off, is_refused, is_workable
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of


def expect(*runs: list[dict], usual: Expected | None = None) -> Expected:
    return Expected(Baseline([trace_of(run) for run in runs], (), usual and usual.runs), 1)


def index(objects: list[dict]) -> dict:
    return {ref_of(obj): obj for obj in objects}


def compare(earlier: Expected, alone: list[dict], updated: list[dict]) -> list[str]:
    wanted = expect(alone, alone, usual=earlier)
    return [str(item) for item in find_unapplied(index(updated), trace_of(updated), wanted, earlier)]


@pytest.mark.parametrize(
    ("kind", "name", "is_kept"),
    [
        ("Service", "metrics", False),
        ("Secret", "metrics", False),
        ("PersistentVolumeClaim", "data", True),
        ("Job", "migrate", True),
        ("ConfigMap", "web-5f7b8c9d", True),
    ],
)
def test_only_data_and_history_may_outlive_their_option(kind: str, name: str, is_kept: bool) -> None:
    left = [make(kind, name)]
    assert compare(expect(left), [], left) == [f"{kind} default/{name} exists but should not"] * (not is_kept)


def test_a_generated_password_is_kept() -> None:
    runs = [[make("Secret", "web", data={"password": value})] for value in ("YQ==", "Yg==", "Yw==")]
    assert compare(expect(*runs[:2]), [], runs[2]) == []
    assert compare(expect(*runs[:2]), runs[0], runs[2]) == []


@pytest.mark.parametrize(
    ("section", "old", "alone", "updated", "is_wrong"),
    [
        ("data", {"debug": "1"}, {}, {"debug": "1"}, True),
        ("data", {}, {}, {"previous": "1"}, False),
        ("spec", {"initialDelaySeconds": 1}, {"initialDelaySeconds": 2}, {"initialDelaySeconds": 1}, True),
        ("status", {"version": 1}, {"version": 2}, {"version": 1}, True),
        ("status", {"create_fn": 1}, {"create_fn": 2}, {"create_fn": 1}, False),
        ("status", {"phase": "Created"}, {"phase": "Created"}, {"phase": "Updated"}, False),
        ("status", {"phase": "Ready"}, {"phase": "Ready"}, {"phase": "Failed"}, True),
        ("metadata", {"labels": {"a": "b"}}, {}, {"labels": {"a": "b"}}, True),
        ("metadata", {}, {}, {"annotations": {"changed": "yes"}}, False),
    ],
)
def test_a_field_must_follow_unless_it_records_the_past(section, old, alone, updated, is_wrong) -> None:
    first, second, third = ([make("App", "web", **{section: value})] for value in (old, alone, updated))
    assert bool(compare(expect(first), second, third)) == is_wrong


def test_a_spec_that_fails_on_a_new_object_is_no_reference() -> None:
    app = make("App", "web")
    usual = expect([app, make("Service", "web")])
    assert not is_workable(ref_of(app), expect([app | {"status": {"phase": "Failed"}}]), usual)
    smaller = expect([app])
    assert is_workable(ref_of(app), smaller, usual)
    smaller.runs.traces[0].logged_errors = ["ERROR unknown version"]
    assert not is_workable(ref_of(app), smaller, usual)


def test_an_operator_may_refuse_a_change_in_the_status() -> None:
    refusing = {"status": {"message": "Scaling down is not supported"}}
    assert is_refused(refusing, {}) and not is_refused(refusing, refusing)


def test_an_upgrade_must_keep_volumes_passwords_and_running_pods() -> None:
    def install(password: str) -> list[dict]:
        others = [make(kind, "web") for kind in ("PersistentVolumeClaim", "ConfigMap")]
        return [
            make("Secret", "web", data={"a": password}),
            make("Pod", "web", spec={"restartPolicy": "Always"}),
            *others,
        ]

    old = install("YQ==")
    new = install("Yg==")
    baseline = expect(old, new).runs
    assert find_harm(index(old), index(old), baseline, trace_of(old)) == []
    after = index(new) | {ref("Secret", "web"): old[0] | {"data": new[0]["data"]}}
    assert [item.detail for item in find_harm(index(old), after, baseline, trace_of(old))] == [
        "PersistentVolumeClaim default/web is deleted and created again",
        "the generated value in data.a of Secret default/web is replaced",
        "the running Pod default/web is replaced or deleted",
    ]


def test_only_a_new_connection_error_excuses_a_change() -> None:
    usual = expect([])
    usual.runs.traces[0].logged_errors = ["12:00 ERROR sending telemetry: no such host"]
    assert not is_cut_off(["12:05 ERROR sending telemetry: no such host", "ERROR invalid size"], usual)
    assert is_cut_off(["12:05 ERROR retiring workers: no such host"], usual)

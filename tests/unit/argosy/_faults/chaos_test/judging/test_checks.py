"""Test the checks before and after the faults, with workload files and stores in memory that each make a mistake."""

import asyncio
import json
import sys
from pathlib import Path

import pytest

from argosy._faults.chaos_test.evidence import render_history
from argosy._faults.chaos_test.judging import checks, final_read, replicas
from argosy._faults.chaos_test.traffic.keys import MIN_KEYS
from argosy._faults.chaos_test.workloads import python_file
from argosy._faults.chaos_test.workloads.catalog import load_workload
from argosy.deploy.faults.fault import FaultError
from tests.unit.argosy._faults.chaos_test.applications import Application

WRITE = """
from collections import defaultdict
data, drained = defaultdict(list), []
async def write(server, key, value): data[key].append(value)
"""
READ = "async def read(server, key): return list(data[key])\n"
DRAIN = "async def drain(server, key):\n    drained.append(key)\n    return data.pop(key, [])\n"
DOUBLE = "async def write(server, key, value): data[key] += [value, value]\n"


@pytest.fixture
def application(monkeypatch: pytest.MonkeyPatch) -> Application:
    monkeypatch.setattr(checks, "CATCH_UP_S", 0.3)
    monkeypatch.setattr(final_read, "POLL_S", 0.01)
    monkeypatch.setattr(replicas, "POLL_S", 0.01)
    return Application()


def load(application: Application, directory: Path, source: str) -> object:
    (directory / "w.py").write_text(WRITE + source)
    application.workload = load_workload(str(directory / "w.py"))
    return sys.modules[python_file.MODULE_NAME]


@pytest.mark.parametrize("is_behind_service", [False, True])
@pytest.mark.parametrize("kinds", [("kill",), ("kill", "pause")])
def test_a_replica_that_stops_following_fails(
    application: Application, kinds: tuple, is_behind_service: bool
) -> None:
    if is_behind_service:
        primary = application.servers()[1:]
        application.servers = lambda: primary
    # A second fault would repair it.
    result = application.run(
        lambda: application.cut_off.symmetric_difference_update(["db-0"]), timeout_s=2, kinds=kinds
    )
    assert [each.kind for each in result.anomalies] == ["behind"] and len(result.faults) == 1
    assert result.anomalies[0].text.startswith("db-0 had replicated before")


@pytest.mark.parametrize("repair_s", [None, 2.5])
def test_a_loss_counts_if_it_outlasts_the_recovery_timeout(
    application: Application, tmp_path: Path, repair_s: float | None
) -> None:
    data, hidden = load(application, tmp_path, READ).data, []

    def repair() -> None:
        while hidden:
            next(iter(data.values())).append(hidden.pop())

    def hide_and_then_repair() -> None:
        if len(application.victims) > 2:  # The first fault hits both pods.
            return repair()
        hidden.append(next(iter(data.values())).pop(0))
        return repair_s and asyncio.get_running_loop().call_later(repair_s, repair)

    result = application.run(
        hide_and_then_repair, timeout_s=60 if repair_s else 1, kinds=("kill", "kill"), is_patient=True
    )
    assert [fault.lost for fault in result.faults] == [0 if repair_s else 1, 0]
    assert result.verdict == "passed" if repair_s else "first showed after fault 1" in result.anomalies[0].text
    lines = [json.loads(line) for line in render_history(result).splitlines()]
    assert {(each["check"], each["pod"]) for each in lines if each.get("wrong")} == {
        ("after fault 1", "db-0"),
        ("after fault 1", "db-1"),
    }


def test_a_pod_that_only_the_next_fault_would_make_ready_fails(application: Application) -> None:
    application.list_problems = lambda: ["db-0 is not ready"] * (len(application.victims) == 1)
    result = application.run(list, timeout_s=0.5, kinds=("pause", "kill"))
    assert [each.kind for each in result.anomalies] == ["unrecovered"] and len(result.faults) == 1
    assert any("2 (" in each and "never ran" in each for each in result.warnings)


def test_a_node_that_used_up_the_time_to_recover_leaves_the_test_inconclusive(application: Application) -> None:
    def list_problems() -> list[str]:
        application.silent_nodes = ["node-1"] * len(application.victims)
        return ["db-0 has not restarted"] * len(application.victims)

    def explain_too_late() -> float:
        application.list_silent_nodes = list  # The node is back just as the wait ends.
        return 0.0

    application.list_problems = list_problems
    application.measure_delay_s = lambda: explain_too_late() if application.silent_nodes else 0.0
    result = application.run(list, timeout_s=0.5, kinds=("pause", "kill"))
    assert result.verdict == "inconclusive" and "node-1 did not come back in time" in result.doubts[0]
    assert "its load is" in result.doubts[0]


@pytest.mark.parametrize(
    ("source", "deletes"),
    [
        ("async def delete(server, key, value): ...", True),
        ("def write(c, k, v): ...\ndef delete(c, k, v): ...", True),
        ("def delete(server, key): ...", False),
        ("def delete(server, path, token): ...", False),
        ("def delete(server, key, value=None): ...", False),
        ("def delete(server, key, value): ...\nALLOW_DUPLICATES = True", False),
    ],
)
def test_a_helper_is_not_taken_for_delete(
    application: Application, tmp_path: Path, source: str, deletes: bool
) -> None:
    load(application, tmp_path, READ + source)
    assert application.workload.has_delete == deletes != bool(application.workload.warnings)


def test_a_pod_that_never_followed_is_only_a_warning(application: Application) -> None:
    application.cut_off = {"db-0"}
    result = application.run(list)
    assert result.verdict == "passed" and "db-0 returned no data even before the faults" in result.warnings[0]


def test_a_loss_that_needs_no_fault_is_called_that(application: Application, tmp_path: Path) -> None:
    load(application, tmp_path, READ + "async def write(_, key, value): data[key] += [value] * (value != 10)")
    result = application.run(list)
    assert (result.verdict, result.faults, result.lost_without_fault) == ("failed", [], 1)
    assert "1 acknowledged write was lost without any fault" in str(result)


@pytest.mark.parametrize("kinds", [("kill",), ("kill", "kill")])
def test_values_under_the_wrong_key_fail_even_if_the_next_fault_moves_them_back(
    application: Application, tmp_path: Path, kinds: tuple
) -> None:
    data = load(application, tmp_path, READ).data

    def swap_first_values() -> None:
        first, second = list(data.values())[:2]
        first[0], second[0] = second[0], first[0]

    (misplaced,) = [each for each in application.run(swap_first_values, kinds=kinds).anomalies if each.kind != "lost"]
    assert misplaced.kind == "misplaced" and len(misplaced.operations) == 2


def test_a_replay_has_the_same_keys_and_is_not_misled_by_their_old_values(application: Application) -> None:
    def forget_the_newest() -> None:
        for data in application.data.values():
            data[next(iter(data))].pop()

    first, second = application.run(forget_the_newest), application.run(forget_the_newest)
    assert {each.key for each in first.operations} == {each.key for each in second.operations}
    assert len({each.key for each in first.operations}) == MIN_KEYS
    assert [each.kind for each in second.anomalies] == ["lost"] and len(second.lost) == 1


def test_keys_that_have_outlived_their_cluster_are_not_used_again(application: Application) -> None:
    first = application.run(application.data["db-0"].clear, timeout_s=0.5)
    application.count_run = int
    second = application.run(list)
    assert second.verdict == "passed" and second.name != first.name


def test_a_file_that_ignores_its_key_still_passes(application: Application, tmp_path: Path) -> None:
    load(
        application, tmp_path, "async def write(_, k, v): data[0].append(v)\nasync def read(_, k): return [*data[0]]"
    )
    result = application.run(list)
    assert result.verdict == "passed" and "ignores its `key`" in result.warnings[0]


def test_a_read_that_consumes_is_explained(application: Application, tmp_path: Path) -> None:
    load(application, tmp_path, "async def read(_, key): return data.pop(key, [])")
    result = application.run(list, timeout_s=0.5)
    assert result.verdict == "inconclusive" and "must leave the values in place" in result.doubts[0]


@pytest.mark.parametrize(
    ("source", "loses", "anomalies"),
    [
        (DRAIN, False, []),
        (DRAIN + READ, False, []),
        (DRAIN, True, ["lost"]),
        (DRAIN + DOUBLE, False, ["doubled"]),
        (DRAIN + DOUBLE + "ALLOW_DUPLICATES = True", False, []),
        (DRAIN + DOUBLE + "ALLOW_DUPLICATES = True", True, ["lost"]),
    ],
)
def test_a_queue_is_drained_once(
    application: Application, tmp_path: Path, source: str, loses: bool, anomalies: list[str]
) -> None:
    module = load(application, tmp_path, source)
    result = application.run(module.data.clear if loses else list)
    assert ([each.kind for each in result.anomalies], result.doubts) == (anomalies, [])
    assert len(module.drained) == len(set(module.drained)) == MIN_KEYS


def test_a_drain_that_fails_is_inconclusive_and_not_repeated(application: Application, tmp_path: Path) -> None:
    module = load(
        application, tmp_path, "async def drain(_, key):\n    drained.append(key)\n    raise OSError('reset')"
    )
    assert application.run(list).verdict == "inconclusive" and len(module.drained) == 1


@pytest.mark.parametrize("response", ["server.pod == 'db-1'", "'db-1'", "b'db-1.db.default.svc:5432'"])
def test_a_workload_can_name_the_leader(application: Application, tmp_path: Path, response: str) -> None:
    load(application, tmp_path, READ + f"async def leader(server): return {response}")
    assert not application.run(list).warnings and application.victims == ["db-1"]


def test_a_selector_can_name_the_leader(application: Application) -> None:
    application.run(list, leader="name=db-0")
    assert application.victims == ["db-0"]


@pytest.mark.parametrize("text", ["leader = None", "def drain(): ..."])
def test_a_function_with_other_parameters_is_rejected(application: Application, tmp_path: Path, text: str) -> None:
    with pytest.raises(FaultError, match=r"it must define (leader|drain)\(connection"):
        load(application, tmp_path, READ + text)


def test_a_fault_that_misses_a_volume_does_not_count(application: Application) -> None:
    result = application.run(list, kinds=("power-cut",), caveat="the volume data of db-1 is elsewhere")
    assert result.verdict == "inconclusive" and "volume data of db-1" in result.doubts[0]
    assert result.spared == ["db-0", "db-1"]


def test_terminal_escapes_in_errors_are_not_printed(application: Application, tmp_path: Path) -> None:
    load(application, tmp_path, READ + "async def write(*_): raise OSError('said \\x1b[2J')")
    text = str(application.run(list, timeout_s=0.1))
    assert "said" in text and "\x1b" not in text

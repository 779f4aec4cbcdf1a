"""Test how scenarios share clusters, and how many there are."""

import asyncio
import random
from unittest.mock import Mock

import pytest

from argosy._faults.check.running.capacity import Move, choose_jobs, choose_move, count_clusters
from argosy._faults.check.running.turns import Turn, Turns

GIB = 1 << 30


async def run_randomly(rng: random.Random, lanes: int) -> list[int]:
    """Run work with random prerequisites, check each turn's promises, and return the order in which they began."""
    turns, begun, done, running, spent = Turns([0]), [], set(), {}, []
    count = 12

    async def work(rank: int, needed: set[int], is_alone: bool, is_final: bool) -> None:
        async with turns.take(Turn(rank, lambda: needed <= done, is_alone, is_final)) as lane:
            assert needed <= done and lane not in running and not any(running.values()) and lane not in spent
            assert not (is_alone and running) and not (is_final and lane)
            begun.append(rank)
            spent.extend([lane] if is_final else [])
            running[lane] = is_alone
            for _ in range(rng.randrange(9)):
                await asyncio.sleep(0)
            if len(turns.lanes) < lanes:
                turns.add(len(turns.lanes))
            done.add(rank)
            del running[lane]

    works = [
        work(rank, set(rng.sample(range(rank), min(rank, 2))), lanes > 1 and rng.random() < 0.2, False)
        for rank in range(count)
    ]
    works.append(work(count, set(range(count if lanes == 1 else 3)), False, True))
    rng.shuffle(works)
    await asyncio.wait_for(turns.run_all(works), 30)
    return begun


@pytest.mark.parametrize("lanes", [1, 2, 4])
def test_all_work_gets_a_cluster_on_its_terms_and_one_cluster_keeps_the_order(lanes: int) -> None:
    orders = [asyncio.run(run_randomly(random.Random(seed), lanes)) for seed in range(40)]
    assert all(sorted(each) == list(range(13)) for each in orders)
    assert all(each == list(range(13)) for each in orders) == (lanes == 1)


def test_work_that_must_be_alone_goes_first_and_final_work_keeps_the_first_cluster() -> None:
    turns, begun = Turns(["a", "b"]), []

    async def work(turn: Turn) -> None:
        async with turns.take(turn) as lane:
            begun.append((turn.rank, lane))

    wishes = [Turn(0, is_final=True), Turn(1, is_final=True), Turn(2), Turn(3, is_alone=True)]
    asyncio.run(turns.run_all(map(work, wishes)))
    assert begun[0] == (3, "b") and sorted(begun[1:]) == [(0, "a"), (1, "a"), (2, "b")]


def test_after_an_error_running_work_ends_and_no_other_begins() -> None:
    turns, ended = Turns(["a", "b"]), []

    async def work(rank: int) -> None:
        async with turns.take(Turn(rank)):
            for _ in range(5 + 10 * rank):
                await asyncio.sleep(0)
            if not rank:
                raise OSError("broken")
            ended.append(rank)

    with pytest.raises(OSError, match="broken"):
        asyncio.run(turns.run_all(map(work, range(4))))
    assert ended == [1]


@pytest.mark.parametrize(
    ("changes", "jobs"),
    [
        ({}, 5),
        ({"cpu_use": 0.4}, 1),
        ({"used_bytes": 6 * GIB}, 2),
        ({"scenarios": 3}, 1),
    ],
)
def test_the_default_follows_the_machine(changes: dict, jobs: int) -> None:
    given = {"scenarios": 20, "cpu_use": 0.1, "used_bytes": GIB, "free_bytes": 16 * GIB} | changes
    assert choose_jobs(**given) == jobs


@pytest.mark.parametrize(
    ("uses", "clusters", "free_gib", "move"),
    [
        ([1.0, 0.2, 0.2, 0.2], 1, 16, Move.ADD),
        ([0.2, 0.2], 1, 16, None),
        ([0.5] * 3, 1, 16, None),
        ([0.5] * 3, 3, 16, Move.ADD),
        ([0.1] * 3, 6, 16, None),
        ([0.1] * 3, 1, 1, None),
        ([1.0] * 5, 3, 16, None),
        ([1.0] * 6, 3, 16, Move.RETIRE),
        ([1.0] * 6, 1, 16, None),
        ([0.1], 2, 0, Move.RETIRE),
    ],
)
def test_the_number_follows_the_room(uses: list[float], clusters: int, free_gib: int, move: Move | None) -> None:
    assert choose_move(uses, clusters, GIB, free_gib * GIB) == move


def test_the_last_cluster_that_is_fit_for_all_work_cannot_be_spared() -> None:
    async def spend() -> None:
        async with turns.take(Turn(0, is_final=True)):
            pass

    turns = Turns(["a", "b"])
    assert turns.find_spare() == "b"
    asyncio.run(spend())
    assert turns.find_spare() is None


@pytest.mark.parametrize(("wanted", "is_repeatable", "jobs"), [(0, False, 1), (3, False, 3), (9, True, 4)])
def test_only_the_user_can_ask_to_repeat_outside_effects(wanted: int, is_repeatable: bool, jobs: int) -> None:
    assert asyncio.run(count_clusters(Mock(), wanted, 4, 0, is_repeatable=is_repeatable)) == jobs

"""Test that leaks are told from heaps, pools and caches, on curves that follow how runtimes behave."""

import math
from collections.abc import Callable
from dataclasses import replace

import pytest

from argosy._faults.engine.evidence import Dependency
from argosy._faults.engine.judges.growth import Gauge, Reading, Resource, Series, find_growth
from argosy._faults.engine.judges.leaks import (
    LONG_S,
    LeakFacts,
    Suspect,
    Trend,
    Watch,
    choose_speedup,
    find_past_leak,
    find_trend,
    judge_leaks,
    list_open_questions,
    list_suspects,
)
from argosy._faults.engine.usage_log import UsageLog
from tests.unit.argosy._faults.engine.builders import evidence, stream

KIB, MIB = 1 << 10, 1 << 20
API = "deployment/api"
type Curve = Callable[[float, float], float]
"""Returns the usage after some seconds and requests."""


def watch_until_clear(
    kind: Resource, used: Curve, *, rate: float = 100, mapped: Curve | None = None, limit: int = 0, pace: float = 0.1
) -> Watch:
    """Return a watch as it is when the search ends it. A rate of 5 stands for one without more requests."""
    gauge, readings = Gauge(API, "a", kind, "api", limit), list[Reading]()
    watch = Watch(gauge, readings, int(used(0, 0)), pace, has_more_requests=rate > 5)
    for at_s in range(int(LONG_S) + 15):
        values = (int(each(at_s, at_s * rate)) for each in (used, mapped or used))
        readings.append(Reading(at_s, *values, at_s * rate))
        if find_trend(watch) is not Trend.OPEN or watch.is_full:
            break
    return watch


def describe(*watches: Watch, **fields) -> list[str]:
    return [each.text for each in judge_leaks(evidence("without-faults", [], own=LeakFacts(watches), **fields)).risks]


def test_a_leak_in_each_request_is_a_risk_with_the_requests_until_the_limit() -> None:
    watch = watch_until_clear(Resource.MEMORY, lambda _, sent: 40 * MIB + 50 * KIB * sent, limit=512 * MIB)
    assert describe(watch) == [
        "the memory of api grew by 50.0 KiB with each request, and did not level off in 2,000 requests to a pod; "
        "it reaches its limit of 512Mi after about 7,700 more requests"
    ]


@pytest.mark.parametrize("rate", [5, 100])
def test_a_leak_in_the_background_is_a_risk_with_the_time_until_the_limit(rate: float) -> None:
    watch = watch_until_clear(
        Resource.MEMORY, lambda at_s, _: 40 * MIB + 200 * KIB * at_s, rate=rate, limit=512 * MIB, pace=200 * KIB
    )
    assert describe(watch) == [
        "the memory of api grew by 11.7 MiB a minute in a pod, and did not level off in 150 s; "
        "it reaches its limit of 512Mi in 38 min"
    ]


def test_a_large_leak_gets_fewer_requests_so_that_it_shows_before_the_limit() -> None:
    series = Series(Gauge(API, "a", Resource.MEMORY, "api", 256 * MIB), [Reading(0, 40 * MIB)])
    rate = 5 * choose_speedup(Suspect(API, Resource.MEMORY, "api", 5 * 400 * KIB), series)
    for each, trend in ((rate, Trend.LEAKS), (100, Trend.OPEN)):
        watch = watch_until_clear(
            Resource.MEMORY, lambda _, sent: 40 * MIB + 400 * KIB * sent, rate=each, limit=256 * MIB
        )
        assert find_trend(watch) is trend


def test_a_leak_is_found_before_it_reaches_a_small_limit() -> None:
    watch = watch_until_clear(Resource.MEMORY, lambda _, sent: 30 * MIB + 50 * KIB * sent, limit=100 * MIB)
    assert find_trend(watch) is Trend.LEAKS
    assert watch.readings[-1].used < 90 * MIB


@pytest.mark.parametrize("rate", [5, 20, 150])
@pytest.mark.parametrize(
    ("used", "mapped"),
    [
        pytest.param(lambda _, sent: 3 * MIB + min(4 * MIB, 16 * KIB * sent), None, id="Go's smallest heap"),
        pytest.param(
            lambda at_s, sent: 200 * MIB + min(195 * MIB, 60 * KIB * sent * min(1, 120 / (at_s or 1))),
            None,
            id="Go with much live data",
        ),
        pytest.param(
            lambda _, sent: 30 * MIB + 1 * KIB * sent + 3 * MIB * 2 ** min(5, int(math.log2(1 + sent / 100))),
            None,
            id="V8's young generation",
        ),
        pytest.param(lambda _, sent: 40 * MIB + 60 * KIB * sent, lambda *_: 2000 * MIB, id="a JVM's eden"),
        pytest.param(lambda _, sent: 40 * MIB + 100 * KIB * min(500, sent), None, id="a bounded cache"),
    ],
)
def test_a_heap_or_cache_that_fills_up_is_no_leak(used: Curve, mapped: Curve | None, rate: float) -> None:
    assert not describe(watch_until_clear(Resource.MEMORY, used, rate=rate, mapped=mapped))


def test_memory_that_has_levelled_off_costs_little_time() -> None:
    watch = watch_until_clear(Resource.MEMORY, lambda *_: 40 * MIB)
    assert (find_trend(watch), watch.length_s) == (Trend.LEVELS_OFF, 8)
    assert not list(list_open_questions(LeakFacts([watch])))


def test_growth_that_proves_nothing_is_not_passed_over() -> None:
    watch = watch_until_clear(Resource.MEMORY, lambda _, sent: MIB + 10 * KIB * sent, mapped=lambda *_: 900 * MIB)
    (text,) = list_open_questions(LeakFacts([watch]))
    assert text.startswith("whether the memory of api would level off: it was filling a heap")
    assert watch.length_s < 25
    watch = watch_until_clear(Resource.MEMORY, lambda at_s, _: MIB + 80 * KIB * at_s, rate=5)
    (text,) = list_open_questions(LeakFacts([watch]))
    assert text == "whether the memory of api would level off: a pod went from 1.0 MiB to 13.8 MiB in 164 s"


@pytest.mark.parametrize(
    ("count", "is_leak"),
    [(lambda at_s: min(48, at_s // 2), True), (lambda at_s: 5 * min(4, at_s // 25), False)],
    ids=["the database accepts no more", "faults fill a pool"],
)
def test_connections_have_leaked_even_if_they_no_longer_can(count: Callable, is_leak: bool) -> None:
    readings = [Reading(at_s, count(at_s)) for at_s in range(0, 200, 3)]
    assert bool(find_past_leak(Series(Gauge(API, "a", Resource.CONNECTIONS, "api", 0), readings))) is is_leak


def test_leaked_connections_are_one_risk_although_they_are_open_files_too() -> None:
    def count(at_s: float, _sent: float) -> float:
        return at_s // 10 + (at_s % 3 == 1)  # A request's own connection comes and goes.

    connections, files = (
        watch_until_clear(kind, count, rate=5, limit=1024) for kind in (Resource.CONNECTIONS, Resource.DESCRIPTORS)
    )
    backend = replace(files, gauge=files.gauge._replace(workload="deployment/stock"))
    (text,) = describe(files, connections, backend, dependencies=[Dependency("stock", (API,), "deployment/stock")])
    assert text.startswith("the connections of api grew by ")
    assert text.endswith("it reaches its limit of 1,024 open files in 3 h")


@pytest.mark.parametrize(("size", "trend"), [(200, Trend.LEVELS_OFF), (math.inf, Trend.LEAKS)])
def test_threads_leak_only_if_their_pool_has_no_end(size: float, trend: Trend) -> None:
    watch = watch_until_clear(Resource.THREADS, lambda _, sent: 20 + min(size, sent), rate=20, pace=5)
    assert find_trend(watch) is trend


@pytest.mark.parametrize(
    ("kind", "used", "is_suspect"),
    [
        (Resource.CONNECTIONS, lambda at_s: at_s // 10, True),
        (Resource.CONNECTIONS, lambda at_s: min(10, max(1, at_s - 22)), False),  # The fault fills a pool.
        (Resource.CONNECTIONS, lambda at_s: at_s // 2 if at_s < 20 else 0, True),  # The fault ends them.
        (Resource.CONNECTIONS, lambda at_s: at_s % 4, False),
        (Resource.MEMORY, lambda at_s: 50 * KIB * at_s, True),
        (Resource.MEMORY, lambda at_s: 50 * KIB * min(40, max(20, at_s)), True),
        (Resource.MEMORY, lambda at_s: MIB * min(4, at_s), False),  # It warms up.
    ],
)
def test_only_lasting_growth_is_suspected(kind: Resource, used: Callable, is_suspect: bool) -> None:
    log = UsageLog()
    with log.mark_fault(iter([20.0, 40.0]).__next__):
        for at_s in range(0, 60, 2):
            log.add(Gauge(API, "a", kind, "api", 0), Reading(at_s, used(at_s)))
    assert bool(list_suspects(log.list_series(), log.is_calm)) is is_suspect


@pytest.mark.parametrize(
    ("kind", "used", "mapped", "has_risk"),
    [
        (Resource.MEMORY, lambda lost: 3 * MIB + 16 * KIB * lost, None, False),  # Go has yet to collect garbage.
        (Resource.MEMORY, lambda lost: 200 * MIB + 100 * KIB * lost, None, False),
        (Resource.MEMORY, lambda lost: 40 * MIB + 100 * KIB * lost, lambda _: 900 * MIB, False),
        (Resource.MEMORY, lambda lost: 40 * MIB + 100 * KIB * lost, None, True),
        (Resource.DESCRIPTORS, lambda lost: 10 + lost, None, True),
    ],
)
def test_a_heap_that_fills_during_an_outage_is_no_risk(
    kind: Resource, used: Callable, mapped: Callable | None, has_risk: bool
) -> None:
    run = evidence("dependency-refuses", stream(100, 160, "HTTP 503"), healed_s=160.0, ended_s=170.0)
    lost = {100.0 + at_s: 5 * min(60, max(0, at_s)) for at_s in range(-10, 70, 2)}
    readings = [Reading(at_s, used(count), (mapped or used)(count)) for at_s, count in lost.items()]
    series = Series(Gauge(API, "a", kind, "api", 512 * MIB), readings)
    assert (find_growth(*series, run) is not None) is has_risk

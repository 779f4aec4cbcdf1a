"""Tests that load files give the same load however they were saved, or an error that says what to do."""

import csv
import io
import json
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from argosy._faults.simulation.inputs.load.table import MAX_LINES
from argosy._faults.simulation.scenario import DEFAULT_START_UNIX_S, ScenarioError
from tests.unit.argosy._faults.simulation.inputs.samples import build, notes, rates_at

START_S = 1_773_478_800  # 2026-03-14 09:00 UTC
RATES = {"web": [100, 1234.5, 50]}
CLEAN = "time,web\n0,100\n300,1234.5\n600,50\n"
WITH_FIXTURES = settings(suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])


def with_times(*times: object, name: str = "time") -> str:
    return f"{name};web\n" + "".join(f"{time};{rate}\n" for time, rate in zip(times, RATES["web"], strict=True))


def matrix(*series: tuple[dict[str, str], list[Any]]) -> str:
    result = [
        {"metric": labels, "values": [[START_S + 300 * index, str(value)] for index, value in enumerate(values)]}
        for labels, values in series
    ]
    return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": result}})


@pytest.mark.parametrize(
    "load",
    [
        *(CLEAN.replace(",", separator) for separator in (",", ";", "\t", "|", ", ", " ; ", "   ")),
        *(CLEAN.replace("\n", end) for end in ("\r\n", "\r", "\n\n", ",\n,,\n", " # remark\n")),
        *(CLEAN.encode(encoding) for encoding in ("utf-8-sig", "utf-16")),
        f"Durchsatz März\n\n{CLEAN}".encode(),
        f"Exported,2026-03-14\nSource,Grafana\n{CLEAN}",
        f"# It's \"quoted\n```csv\n{CLEAN}```",
        *(CLEAN.replace("time,web", header) for header in (",0", '"","0"', "Unnamed: 0,0", "created_at,0")),
        "sep=;\ntime;web\n0;100\n300;1.234,5\n600;50",
        "time;web\n0;100\n300;1\xa0234,5\n600;５０",
        "time;web\n0;100\n300;1 234,500\n600;50",
        '"time","web"\n"0","100"\n"300" ,"1,234.5"\n"600","5e1"',
        "time,web\n0,100 req/s\n300,1.2345 K req/s\n600,3000 rpm",
        "time,web (req/min)\n0,6000\n300,74070\n600,3K",
        "time,web (k req/s)\n0,0.1\n300,1.2345\n600,0.05",
        "time,hourly requests\n0,360000\n300,4444200\n600,180000",
        CLEAN.replace("web", "GET /m"),
        CLEAN.replace("web", "web\nUTC"),
        "time,web (ms),rps\n0,7,100\n300,7,1234.5\n600,7,50",
        "time,web\ns,req/min\n0,6000\n300,74070\n600,3000",
        "0,100\n300,1234.5\n600,50",
        "A title\n0,100\n300,1234.5\n600,50",
        "# minute,web\n0,100\n5,1234.5\n10,50",
        "time,web\n600,50\n300,1234.5\n0,100",
        "WEB ,Time\n100,0\n1234.5,300\n50,600",
        ",time,,rps,remark\n0,0,,100,\n1,300,,1234.5,the spike\n2,600,,50,",
        "time,latency,requests\n0,12ms,100\n300,1.5s,1234.5\n600,oops,50",
        "time,web\n0,100\n300,1234.5\ntime,web\n300,1234.5\n600,50",
        "| time | web |\n|---|---|\n| 0 | 100 |\n| 5m | 1234.5 |\n| 10m | 50 |",
        "Time,web,500\n0,100,1\n300,1234.5,1\n600,50,1",
    ],
)
def test_a_table_gives_the_same_load_however_it_was_saved(load: str | bytes) -> None:
    assert rates_at(build(load=load), 0, 300, 600) == RATES


@pytest.mark.parametrize(
    ("load", "flags"),
    [
        *(
            (with_times(*(pattern.format(minute) for minute in ("00", "05", "10"))), {})
            for pattern in (
                "2026-03-14T09:{}:00Z",
                "2026-03-14 09:{}",
                "2026-03-14T10:{}:00.000+01:00",
                "2026-03-14 04:{}:00 -0500 EST",
                "2026/03/14 09:{}:00 UTC",
                "14.03.2026 09:{}",
                "14.03.26, 09:{}",
                "14/03/2026 09:{}",
                "3/14/2026 9:{} AM",
                "3/14/26 9:{}:00\u202fam",
                "14 Mar 2026 09:{}",
                "Sat, 14 Mar 2026 09:{}:00 GMT",
                "March 14th, 2026 @ 09:{}:00.000",
                "2026031409{}00",
            )
        ),
        (with_times(*(f"2026-03-14;09:{minute}" for minute in ("00", "05", "10")), name="date;time"), {}),
        *((with_times(*((START_S + at) * scale for at in (0, 300, 600))), {}) for scale in (1, 1000, 10**9)),
        (with_times("46095,375", "46095,37847222", "46095,38194444"), {"time_unit": "excel"}),
        (with_times("2026-03-14 10:00", "2026-03-14 10:05 CET", "2026-03-14 09:10Z"), {"time_zone": "Europe/Oslo"}),
        (matrix(({}, RATES["web"])), {}),
        (f"// Exported today\n```json\n{matrix(({}, RATES['web']))}\n```\n", {}),
        (json.dumps(json.loads(matrix(({}, RATES["web"])))["data"]["result"]).encode("utf-16"), {}),
        (f'{{job="web"}} =>\r\n100 @[{START_S}]\r\n1234.5 @[{START_S + 300}]\r\n50 @[{START_S + 600}.000]\r\n', {}),
        (matrix(({"__name__": "requests_total"}, [0, 30_000, 400_350, 15_000])), {"start": "2026-03-14T09:05Z"}),
    ],
)
def test_dates_set_the_simulated_clock(load: str | bytes, flags: dict[str, str]) -> None:
    scenario = build(load=load, **flags)
    assert rates_at(scenario, 0, 300, 600) == RATES
    assert scenario.start_unix_s == START_S + (300 if "start" in flags else 0)


@pytest.mark.parametrize(
    ("load", "start_s"),
    [
        (with_times(0, "5m", "10 min"), 0),
        (with_times(0, 5, 10, name="Time (min)"), 0),
        (with_times("00:00", "05:00", "10:00", name="mm:ss"), 0),
        (with_times("09:00", "9:05", "09:10"), 9 * 3600),
        (with_times("11:55 PM", "12:00 AM", "12:05 AM"), 86_100),
        ("time,web\n00:05,50\n00:00,1234.5\n23:55,100", 86_100),
    ],
)
def test_times_without_a_date_start_on_the_default_day(load: str, start_s: int) -> None:
    scenario = build(load=load)
    assert rates_at(scenario, 0, 300, 600) == RATES
    assert scenario.start_unix_s == DEFAULT_START_UNIX_S + start_s


@pytest.mark.parametrize(
    ("load", "line", "flag", "expected"),
    [
        ('time,web\n0,950\n300,"1,234"', 3, "--decimal point", [950, 1234]),
        ("time;web\n0;950\n300;1.234", 3, "--decimal comma", [950, 1234]),
        ("time,web\n03/04/2026 09:00,1\n03/04/2026 09:05,2", 2, "--date-order dmy", [1, 2]),
        ("time,web\n0,1\n300,2\n300,3", 4, "--duplicates sum", [1, 5]),
        ("time,web\n0,1\n300,2\n300,3", 4, "--duplicates last", [1, 3]),
        ("time,web\n0,1\n0,3\n300,3", 3, "--duplicates step", [1, 3]),
        ("time,requests_total\n0,0\n300,600\n600,900", 4, "--values counter", [2, 2]),
        ("time,web\n0,90000\n300,93000\n600,99000\n900,99900", 5, "--values counter", [10, 10]),
        ("time,RequestCount\n0,300\n300,600\n600,0", 4, "--values per-row", [1, 2]),
        ("time,web\n0,1\n5,2\n23,3", 4, "--time-unit m", [1, 2]),
        ("time,web\n46095.375,1\n46095.37847222,2", 2, "--time-unit excel", [1, 2]),
        ("time,web\n2026-03-14 09:00 CET,1\n2026-03-14 09:05 CET,2", 2, "--time-zone Europe/Paris", [1, 2]),
    ],
)
def test_an_ambiguous_file_names_the_line_and_the_flag_that_settles_it(
    load: str, line: int, flag: str, expected: list[float]
) -> None:
    with pytest.raises(ScenarioError, match=rf"^load.csv line {line}\b.*`{flag}`"):
        build(load=load)
    name, value = flag[2:].split()
    assert rates_at(build(load=load, **{name.replace("-", "_"): value}), 0, 300) == {"web": expected}


def test_minutes_that_fill_the_run_are_not_taken_for_seconds() -> None:
    with pytest.raises(ScenarioError, match="--time-unit m"):
        build(load="time,web\n0,1\n1439,2", hours="24")


def test_a_time_that_the_clocks_repeat_is_rejected() -> None:
    with pytest.raises(ScenarioError, match=r"line 3: .* clocks change"):
        build(load="time,web\n2026-10-25 01:30,1\n2026-10-25 02:30,2", time_zone="Europe/Paris")


@pytest.mark.parametrize(
    ("load", "message"),
    [
        (b"PK\x03\x04\x14\x00", "such as .xlsx.*save the sheet as CSV"),
        (b"\x89PNG\r\n\x1a\n\0\0\0", "line 1: the text is not valid UTF-8"),
        (b"time,web\n\0\0", "not text"),
        (CLEAN.encode("utf-16-le"), "UTF-16 without a byte order mark"),
        (f"{CLEAN}# März".encode("cp1252"), "line 5: the text is not valid UTF-8"),
        ("<!DOCTYPE html>", "login page"),
        (" \n", "is empty"),
        ("time,web\n", "no rows of data"),
        ("web\n100\n200\n", "line 2: .*needs a time and a number"),
        ("time,web\n0,abc\n300,1", "line 2, web: 'abc' is not a number"),
        ("time,web\n0,1\n300,#DIV/0!", "line 3, web: '#DIV/0!'"),
        ("web,time\n1,0\n#REF!,300", "line 3, web: '#REF!'"),
        ("time,web\n0,1\n300,12 ms", "line 3, web: '12 ms'"),
        ("time,web\n0,1\n300,-1", "line 3: the load cannot be -1"),
        ("time,web\n0,1\n300,1e99", "line 3: .* above the limit"),
        ("time,web\no,1\n300,1", "line 2: 'o' is not a time"),
        ("2026-13-14 09:00,1\n2026-03-14 09:05,1", "line 1: .* is not a time"),
        (f"{CLEAN}Total,1384.5", "line 5: 'Total' is not a time"),
        (f"{CLEAN},7", "line 5: the time is missing"),
        ("time,web\n0,12,5\n300,1", "line 2 has 3 cells"),
        ('time,web,remark\n0,1,"open\n300,2,\n', "line 2: a quoted cell"),
        ("time,web\n14/03/2026,1\n03/15/2026,2", "line 3: .* does not have the day first"),
        ("time,web\n09:00,1\n09:10,1\n09:05,1\n09:15,1", "line 4: the time of day is out of order"),
        (f"time,web\n{START_S},1\n300,2", "line 3: '300' is not a time like the first"),
        ("time,web\n1.77348E+12,1\n1.77349E+12,2", "line 2: .* has rounded"),
        ("date,time,web\n46095,09:00,1\n46096,09:05,2", "line 2: '46095' is not a date"),
        ("time,web\n0,1\n300,1 200.300'400", "line 3, web: .* is not a number"),
        ("time,web\nstart\n0,1", "line 2: 'start' is not a time"),
        ("duration,web\n10m,1\n20m,2", "line 2: .* when each rate starts"),
        ("time,CPU %\n0,1", "'CPU %' does not look like load"),
        pytest.param("0" + ",1" * 6000, "more than 5,000 series", id="too many columns"),
        pytest.param("0,1\n" + "1 " * 600_000, "line 2 has more than 1,000,000 characters", id="long line"),
        ("day,hour,web\n1,1,5\n1,2,6", "several columns hold parts of the time"),
        ("time,web\n0,1\n40d,2", "40.0 days, but the limit is 31"),
        ("time,increase(requests[5m])\n0,1\n300,2", "is a count, not a rate"),
        pytest.param("0,1\n" * (MAX_LINES + 1), "more than 200,000 lines", id="too many lines"),
        ('{"status":"error","error":"bad query"}', "returned an error.*bad query"),
        ('{"data":{"result":[{"metric":{},"value":[1,"2"]}]}}', "one value per series"),
        ('{"data":\n{"result":[', "line 2: invalid JSON"),
        (matrix(), "no series"),
        (matrix(({}, [1, "+Inf"])), "series 1, sample 2: the load cannot be inf"),
        (matrix(({}, ["NaN"])), "has no values"),
        ("{} =>\n1 @[1773478800]\nwarning", "line 3: 'warning' is not a sample"),
    ],
)
def test_a_bad_file_is_rejected_with_the_cause(load: str | bytes, message: str) -> None:
    with pytest.raises(ScenarioError, match=message):
        build(load=load)


def test_gaps_are_filled_and_reported_without_moving_the_clock() -> None:
    scenario = build(load=matrix(({}, ["NaN", 10, "NaN", 30])))
    assert (scenario.start_unix_s, rates_at(scenario, 0, 300, 600, 900)) == (START_S, {"web": [10, 10, 20, 30]})
    assert "Empty or NaN values (2)" in notes(scenario.assumptions)


@WITH_FIXTURES
@given(
    tenths=st.lists(st.integers(0, 400_000), min_size=2, max_size=6),
    start=st.datetimes(datetime(2020, 1, 1), datetime(2030, 1, 1)),
    time_format=st.sampled_from(
        ["%Y-%m-%dT%H:%M:%S%z", "%d/%m/%Y %H:%M %z", "%m/%d/%Y %I:%M %p %z", "%b %d, %Y %R%z"]
    ),
    marks=st.sampled_from([",.", ".,", " ,", "'."]),
    separator=st.sampled_from(",;\t|"),
    encoding=st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
    offset_h=st.integers(-11, 12),
    has_header=st.booleans(),
    is_newest_first=st.booleans(),
)
def test_a_saved_table_is_read_exactly_or_a_flag_is_asked_for(
    tenths: list[int],
    start: datetime,
    time_format: str,
    marks: str,
    separator: str,
    encoding: str,
    offset_h: int,
    has_header: bool,
    is_newest_first: bool,
) -> None:
    start = start.replace(second=0, microsecond=0, tzinfo=UTC).astimezone(timezone(timedelta(hours=offset_h)))
    rows = [
        (f"{start + timedelta(hours=index):{time_format}}", f"{value / 10:,g}".translate(str.maketrans(",.", marks)))
        for index, value in enumerate(tenths)
    ]
    text = io.StringIO()
    rows = [("Zeit", "Anfragen für")] * has_header + rows[:: -1 if is_newest_first else 1]
    csv.writer(text, delimiter=separator).writerows(rows)
    flags = {"decimal": "point" if marks[1] == "." else "comma"} if separator == "," else {}
    answers = {
        "decimal": "point" if marks[1] == "." else "comma",
        "date_order": "dmy" if "%d/%m" in time_format else "mdy",
    }
    while True:
        try:
            scenario = build(load=text.getvalue().encode(encoding), **flags)
            break
        except ScenarioError as error:
            asked = [name for name in answers if f"--{name.replace('_', '-')} " in str(error)]
            assert asked, error
            flags[asked[0]] = answers.pop(asked[0])
    assert scenario.start_unix_s == start.timestamp()
    assert rates_at(scenario, *range(0, 3600 * len(tenths), 3600)) == {"web": [value / 10 for value in tenths]}


PIECES = [
    *',;\t|\n\n\n"#:.- {}[]',
    "time",
    "web",
    "0",
    "5m",
    "300",
    "1,234",
    "09:00",
    "2026-03-14",
    "NaN",
    "1e308",
    "=>",
]


@WITH_FIXTURES
@given(st.lists(st.sampled_from(PIECES), max_size=8), st.integers(0, len(CLEAN)))
def test_a_damaged_table_gives_a_valid_load_or_an_error(pieces: list[str], at: int) -> None:
    try:
        load = build(load=CLEAN[:at] + "".join(pieces) + CLEAN[at:]).workloads[0].load
    except ScenarioError:
        return
    assert load and load.times_s[0] == 0 and list(load.times_s) == sorted(load.times_s)
    assert all(0 <= rate <= 1e7 for rate in load.rates_per_s)

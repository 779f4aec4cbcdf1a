"""Tests which workload each series of a load file goes to."""

from typing import Any

import pytest

from argosy._faults.simulation.scenario import ScenarioError
from tests.unit.argosy._faults.simulation.inputs.samples import (
    build,
    deployment,
    hpa,
    manifest,
    notes,
    rates_at,
    write,
)

APPS = (deployment("web"), deployment("api-server"), manifest("v1", "Service", "front", selector={"app": "web"}))
PUBLIC = manifest("v1", "Service", "public", type="LoadBalancer", selector={"app": "api-server"})


def promtool(rates: dict[str, int]) -> str:
    return "".join(f"{{{labels}}} =>\n{rate} @[1773478800]\n" for labels, rate in rates.items())


@pytest.mark.parametrize(
    ("load", "flags"),
    [
        ("time,api-server,web\n0,1,3", {}),
        ("time,API Server (req/s),web_rps,web_latency\n0,1,3,9", {}),
        ("time,default/api-server,front\n0,1,3", {}),
        ("time,service,rps\n0,web,3\n0,api-server,1", {}),
        ("Series;Time;Value\nweb;0;3\napi-server;0;1", {}),
        ('Time,"{app=""web"", code=""200""}","{app=""web"", code=""500""}",api-server\n0,2,1,1', {}),
        ("Time,web-6d4cf56db6-x7k2p,web-6d4cf56db6-9zzbq,api-server-0\n0,2,1,1", {}),
        (promtool({'pod="web-6d4cf56db6-x7k2p"': 2, 'pod="web-0"': 1, 'job="x", app="api-server"': 1}), {}),
        ("time,a,b\n0,1,3", {"columns": ["web=B", "api-server=a"]}),
        ("time,a,api-server\n0,3,1", {"model": "workloads: {web: {load: a}}"}),
        (promtool({'site="a"': 1, 'site="b"': 3}), {"columns": ["web=site=b", "api-server=a"]}),
    ],
)
def test_series_go_to_the_workloads_that_they_name(load: str, flags: dict[str, Any]) -> None:
    assert rates_at(build(*APPS, load=load, **flags), 0) == {"api-server": [1], "web": [3]}


def test_a_flag_names_the_workload_of_a_whole_file() -> None:
    write("a.txt", promtool({'site="a"': 1, 'site="b"': 2}))
    write("b=c.csv", "0,1")
    loads = ["web=a.txt", "api-server=b=c.csv"]
    assert rates_at(build(*APPS, loads=loads), 0) == {"api-server": [1], "web": [3]}


@pytest.mark.parametrize(
    ("objects", "target"),
    [(APPS, "web"), ((*APPS, hpa("api-server")), "api-server"), ((*APPS, PUBLIC), "api-server")],
)
def test_unnamed_load_goes_to_autoscaled_workloads_or_else_those_with_a_service(objects: Any, target: str) -> None:
    scenario = build(*objects, load="time,rps\n0,7")
    assert rates_at(scenario, 0) == {target: [7]}
    assert f"{target}: The load file names no workload" in notes(scenario.assumptions)


def test_a_column_that_is_not_used_is_reported() -> None:
    assert "series checkout: It is not the load" in notes(build(*APPS, load="time,web,checkout\n0,1,2").ignored)


def test_a_pod_counts_only_while_it_has_samples() -> None:
    load = "time,pod,rps\n0,web-0,10\n60,web-0,10\n120,web-0,5\n120,web-1,5\n180,web-1,10"
    assert rates_at(build(*APPS, load=load), 0, 60, 120, 180) == {"web": [10, 10, 10, 10]}


@pytest.mark.parametrize(
    ("load", "flags", "message"),
    [
        ("time,a,b\n0,1,2", {}, r"none of its series \(a, b\) names a workload.*--column"),
        (promtool({'app="a"': 1, 'app="b"': 2}), {}, "add them up with `--load WORKLOAD=FILE`"),
        (promtool({'app="web", le="1"': 1, 'app="web", le="2"': 2}), {}, "several series could be the load of web"),
        ("time,web,web\n0,1,2", {}, "several series could be the load of web"),
        ("time,api-servr\n0,1", {}, "did you mean api-server"),
        ("time,web,api-server\n0,1,", {}, "'api-server' has no values"),
        ("time,requests\n0,1", {"columns": ["web=reqests"]}, "did you mean requests"),
        ("0,1", {"loads": ["wbe=load.csv"]}, "--load wbe=load.csv: there is no workload 'wbe'"),
        ("0,1", {"loads": ["load.csv", "load.csv"]}, "web already has load"),
    ],
)
def test_an_unclear_assignment_is_rejected(load: str, flags: dict[str, Any], message: str) -> None:
    with pytest.raises(ScenarioError, match=message):
        build(*APPS, load=load, **flags)


@pytest.mark.parametrize(
    ("header", "rows"),
    [
        ("web-0,web-1,web-2", ["10,,", "10,,", ",10,", ",10,", ",,10"]),
        ("web-0,web-1", ["5,5", "10,", ",", "10,", "5,5"]),
        ("web-0,web-1", ["5,", ",5"] * 3),
        ("200,404,5xx", ["7,2,1"] * 5),
        ("GET /,POST /cart,Total", ["7,3,10"] * 5),
    ],
)
def test_the_columns_of_a_panel_count_each_request_once(header: str, rows: list[str]) -> None:
    load = f"Time,{header}\n" + "".join(f"2026-03-14 09:0{at},{row}\n" for at, row in enumerate(rows))
    assert rates_at(build(load=load), 0, 60, 120, 180, 240) == {"web": [10] * 5}


def test_the_series_of_other_namespaces_are_left_out() -> None:
    load = promtool({'app="web", namespace="default"': 1, 'app="web", namespace="staging"': 4})
    assert rates_at(build(load=load), 0) == {"web": [1]}


@pytest.mark.parametrize("label", ["namespace", "cluster", "reporter"])
def test_series_of_several_sources_are_added_only_on_request(label: str) -> None:
    load = promtool({f'app="web", {label}="a"': 1, f'app="web", {label}="b"': 4, f'app="db", {label}="a"': 9})
    with pytest.raises(ScenarioError, match=f"`--column web={label}=a`"):
        build(load=load)
    assert rates_at(build(load=load, columns=[f"web={label}=a"]), 0) == {"web": [1]}
    assert rates_at(build(load=load, columns=["web=a+b"]), 0) == {"web": [5]}


def behind_one_service(*names: str) -> list[Any]:
    apps = [deployment(name) for name in names]
    for app in apps:
        app["spec"]["template"]["metadata"]["labels"]["tier"] = "web"
    return [*apps, manifest("v1", "Service", "web", selector={"tier": "web"})]


@pytest.mark.parametrize("name", ["stable", "web"])
@pytest.mark.parametrize(
    "flags",
    [
        {"load": "time,rps\n0,6"},
        {"load": "time,web\n0,6"},
        {"load": "0,6", "loads": ["service/web=load.csv"]},
        {"load": "time,a,b\n0,6,1", "columns": ["web=a"]},
        {"model": "workloads: {web: {load: 3, loadScale: 2}}"},
    ],
)
def test_the_workloads_of_a_service_share_its_load(name: str, flags: dict[str, Any]) -> None:
    scenario = build(*behind_one_service(name, "canary"), hpa(name), **flags)
    assert rates_at(scenario, 0) == {"canary": [6], name: [6]}
    assert ({each.pool for each in scenario.workloads}, scenario.doubts) == ({"default/web"}, ())


def test_workloads_with_loads_of_their_own_share_nothing() -> None:
    scenario = build(*behind_one_service("web", "canary"), load="time,web,canary\n0,9,1")
    assert rates_at(scenario, 0) == {"canary": [1], "web": [9]}
    assert not any(each.pool for each in scenario.workloads)
    assert rates_at(build(*behind_one_service("web", "canary"), load="time,web-0,web-1\n0,9,1"), 0) == {"web": [10]}


def test_unnamed_load_that_fits_several_workloads_is_in_doubt() -> None:
    (doubt,) = build(*APPS, hpa("web"), hpa("api-server"), load="0,1").doubts
    assert "--load WORKLOAD=FILE" in doubt.remedy

"""Test a check's verdict, its summary, its reports and its replay command."""

import json
import os
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.patches import drop_superseded
from argosy._faults.check.judging.records import list_records
from argosy._faults.check.logbook import Decision, Logbook, Obstacle, Reason, Run
from argosy._faults.check.options import CheckOptions, Installation, Source, build_replay_command
from argosy._faults.check.planning import Planned, parse_planned
from argosy._faults.check.reporting.report import MAX_LINES, Destinations, publish
from argosy._faults.check.result import CheckFinding, CheckResult, Excused, ScenarioResult
from argosy._faults.engine.causes.explain import find_causes
from argosy._faults.engine.evidence import Cause, Edit, Evidence, Failure, Fix
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.plot import MAX_LANES, Mark, Plot
from argosy._faults.report.text import format_json
from tests.unit.argosy._faults.check.saved import NO_HOOK, accepting, load_shop, report
from tests.unit.argosy._faults.engine.builders import evidence
from tests.unit.argosy._faults.engine.causes.jobs import lose_jobs


@pytest.mark.parametrize(
    ("outcomes", "code"),
    [
        (("passed", "not covered", "accepted"), 0),
        (("passed", "inconclusive", "failed"), 1),
        (("passed", "inconclusive"), 3),
        (("not covered",), 3),
        ((), 3),
    ],
)
def test_a_pass_needs_a_scenario_that_passed_and_none_in_doubt(outcomes: tuple[str, ...], code: int) -> None:
    scenarios = [
        ScenarioResult("a", "b", each, "", [CheckFinding("", "", "")] * (each == "failed")) for each in outcomes
    ]
    assert CheckResult("helm/shop", scenarios=scenarios).exit_code == code


def test_each_cause_is_explained_once_and_the_patch_has_only_fixes_that_passed(tmp_path: Path) -> None:
    logbook = load_shop("rollout", "upgrade", "dependency-refuses")
    refusal = next(each for each in logbook.decisions if each.planned.kind == "dependency-refuses")
    logbook.trials += [
        replace(each, run=refusal.runs[0]) for each in logbook.trials if each.failed == refusal.planned
    ]
    result, built = report(tmp_path, logbook)
    assert result.summary.count("Cause: ") == 2 and "Also in: upgrade" in result.summary
    assert "Tried without success: change the liveness probe" in result.summary
    (patch,) = yaml.safe_load_all(Path(result.patch_file).read_text())
    (container,) = patch["spec"]["template"]["spec"]["containers"]
    assert (patch["kind"], patch["metadata"], sorted(container)) == (
        "Deployment",
        {"name": "api"},
        ["lifecycle", "name"],
    )
    assert [each["is_fixed"] for each in json.loads(format_json(built))["problems"]] == [False, True]


def test_five_failing_workloads_fit_on_one_screen_with_the_faults_of_the_program_first(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def multiply(run: Evidence, failure: Failure) -> list[Cause]:
        first, causes = (
            find_causes(run, failure)[0],
            [Cause("no-reconnection", "deployment/a", "it gave up", "Retry.")],
        )
        for name in "abcde":
            edits = tuple(replace(each, target=f"deployment/{name}") for each in first.fix.edits)
            causes.append(replace(first, workload=f"deployment/{name}", fix=Fix(f"fix {name}", edits)))
        return causes

    monkeypatch.setattr("argosy._faults.check.judging.attempts.find_causes", multiply)
    logbook = load_shop("rollout", "dependency-refuses", not_covered=list("123456"), notes=list("123456789"))
    patches = {each.planned: each.attempt.findings[0].patch for each in list_records(logbook)}
    logbook.trials = [replace(each, patch=patches.get(each.failed, "")) for each in logbook.trials]
    lines = report(tmp_path, logbook)[0].summary.splitlines()
    assert len(lines) <= MAX_LINES and lines[1].endswith("Cause: it gave up"), lines
    assert "likewise deployment/b, deployment/c" in "".join(lines) and "Not covered: 3; 4; 5; 6" in "".join(lines)
    assert sum("preStop" in line and "tcpSocket" in line for line in lines) == 5


@pytest.mark.parametrize(
    ("kind", "patches", "condition"),
    [
        ("burst", [], ""),
        ("burst", ["fix.yaml"], "only with the patch fix.yaml"),
        ("rollout", [], "only with 1 accepted finding"),
    ],
)
def test_each_verdict_says_what_it_depends_on(tmp_path: Path, kind: str, patches: list[str], condition: str) -> None:
    result, _ = report(tmp_path, load_shop(kind, patches=patches), accepting(NO_HOOK))
    page = Path(result.report).read_text()
    verdicts = [
        next(line for line in result.summary.splitlines() if line.startswith("PASSED: ")),
        (tmp_path / "summary.md").read_text().splitlines()[0],
        next(line for line in page.splitlines() if line.startswith("<h1>")),
        "".join(
            each.get("message")
            for each in ElementTree.parse(tmp_path / "junit.xml").findall("*/testcase[@name='verdict']/*")
        ),
    ]
    assert all(condition in each and ("only with" in each) == bool(condition) for each in verdicts), verdicts
    assert f"--accept &#39;{NO_HOOK}" not in page


def test_what_was_excused_is_listed_and_a_singleton_qualifies_the_pass(tmp_path: Path) -> None:
    conclusion = conclude(load_shop("burst"), Policy())
    conclusion.result.scenarios[0].excused = [Excused("singleton", "it restarts", "failed-request", 7, ["a-0"])]
    result, _ = publish(conclusion, Destinations(f"{tmp_path}/a.html", summary=f"{tmp_path}/a.md"))
    assert "only with the downtime of declared singletons" in result.summary
    folded = (tmp_path / "a.md").read_text().partition("<details><summary>What did not count")[2]
    assert "| singleton | failed request (7) | a-0 | it restarts |" in folded
    assert "it restarts" in Path(result.report).read_text()


def test_each_lost_key_is_listed_and_plotted(tmp_path: Path) -> None:
    _, built = report(tmp_path, lose_jobs())
    lost = json.loads(format_json(built))["lost_keys"]
    assert [(each["key"], each["pod"]) for each in lost] == [("98", "api-0"), ("99", "api-0")]
    (problem,) = built.problems
    assert [row[1] for row in problem.table.rows[1:]] == ["98", "99"]
    plot = problem.showings[0].plot
    assert plot.list_legend() == [("acknowledged", "58 succeeded"), ("anomaly", "2 lost their keys")]
    assert [each.text for each in plot.events] == ["main exits with code 137", "starts the container main"]


def test_a_plot_keeps_the_lanes_with_anomalies_and_names_the_others() -> None:
    marks = [Mark(1.0, 0.1, "acknowledged", f"api-{number:02}") for number in range(MAX_LANES)]
    plot = Plot("Requests", {}, 10.0, [*marks, Mark(1.0, 0.1, "anomaly", "web")], [], [])
    assert "web" in plot.lanes and plot.omitted == [marks[-1].pod]


def test_a_longer_sleep_supersedes_a_shorter_one() -> None:
    def sleep(seconds: int, container: str = "api") -> Fix:
        spec = {"containers": [{"name": container, "lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}}]}
        return Fix(f"{container} {seconds}", (Edit("deployment/api", {"spec": {"template": {"spec": spec}}}),))

    kept = drop_superseded([sleep(5), sleep(15), sleep(5, "proxy"), sleep(10)])
    assert [each.text for each in kept] == ["api 15", "proxy 5"]


def test_junit_has_a_case_for_each_scenario(tmp_path: Path) -> None:
    logbook = load_shop("zone-loss", "rollout")
    for planned, reason in (
        (Planned("drain"), Reason.ERROR),
        (Planned("dependency-moves", "db"), Reason.DOES_NOT_APPLY),
    ):
        number = logbook.add_run(Run(planned, planned.subject, obstacle=Obstacle(reason, "a reason")))
        logbook.plan = [*logbook.plan, planned]
        logbook.decisions.append(Decision(planned, [number]))
    report(tmp_path, logbook)
    cases = ElementTree.parse(tmp_path / "junit.xml").findall("*/testcase")
    assert {
        each.get("name"): [one.tag for one in each] for each in cases if each.get("classname") != "check.risk"
    } == {
        "zone-loss": [],
        "rollout deployment/api": ["failure"],
        "drain": ["error"],
        "dependency-moves db": ["skipped"],
    }


def test_the_replay_command_keeps_the_settings_but_no_secret() -> None:
    installation = Installation([Source("./chart", settings=["replicas=2", "db.password=hunter2"])])
    requests = ["POST service/api/ -H 'X-Api-Key: hunter2' -H 'Accept: text/html' -d '{\"password\": \"hunter2\"}'"]
    options = CheckOptions(
        requests=requests, headers=["Cookie: id=hunter2"], steps=["true"], outage_s=60, installation=installation
    )
    command = build_replay_command(
        "argosy", options.normalize(), [parse_planned("dependency-hangs:db")], Learnt.parse(["a=unused"])
    )
    assert "hunter2" not in command and "--step" not in command and "Accept: text/html" in command
    assert command.startswith("argosy check -f ./chart --set replicas=2 --set db.password=SECRET --request ")
    assert command.endswith(" --outage 60s --learnt a=unused --only dependency-hangs:db")


def test_a_piped_body_is_read_once_and_requests_stay_distinct_without_their_values() -> None:
    reader, writer = os.pipe()
    os.write(writer, b"tea")
    os.close(writer)
    texts = [f"POST service/api/?id={each}&page=2 -d @/dev/fd/{reader}" for each in ("Xq81aa7Lk", "Xq81bb7Lk")]
    options = CheckOptions(["deployment/api"], requests=texts).normalize()
    os.close(reader)
    assert [(str(each), each.request.body) for each in options.parsed_requests] == [
        ("POST service/api/?id=SECRET&page=2", b"tea")
    ] * 2
    assert "Xq81" not in build_replay_command("argosy", options) + repr(options)


def test_refused_connections_are_listed_with_their_flag_and_fail_nothing(tmp_path: Path) -> None:
    result, _ = report(tmp_path, load_shop("burst", refused=["db.example:5432"]))
    assert result.verdict == "passed"
    for text in (result.summary, Path(result.report).read_text()):
        assert "--allow-host db.example:5432" in text


def test_a_finding_without_a_cause_quotes_the_diagnosis_once() -> None:
    run = evidence("rollout", [], stuck="it made no progress", diagnosis="api-1 is Pending\nIts PVC is unbound")
    logbook = Logbook("shop", runs=[Run(Planned("rollout"), "db", run)], plan=[Planned("rollout")])
    logbook.decisions.append(Decision(Planned("rollout"), [0]))
    facts = conclude(logbook, Policy()).result.findings[0].facts
    assert [facts[0], *facts[-2:]] == ["it made no progress", "api-1 is Pending", "Its PVC is unbound"]
    assert facts.count("api-1 is Pending") == 1

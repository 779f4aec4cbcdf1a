"""Test the findings that a file accepts, and the Markdown summary."""

from dataclasses import replace
from datetime import date
from pathlib import Path

import yaml

from argosy._base.verdict import Verdict
from argosy._faults.check.file.accepted import Acceptance
from argosy._faults.check.options import CheckOptions
from argosy._faults.check.options.option import Given, UsedFile
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.check.records import build_record
from argosy._faults.check.report import publish
from argosy._faults.check.result import CheckResult
from argosy._faults.engine.evidence import Cause
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.markdown import format_markdown
from argosy._faults.report.model import Case, Report
from tests.unit.argosy._faults.check.recorded import assess_again, record

LIVENESS = "liveness-needs-dependency deployment/api with db"


def run(directory: Path, *entries: Acceptance, given=(), doubts=()) -> tuple[CheckResult, Report]:
    file = UsedFile("argosy-check.yaml", given, entries)
    accepted = CheckOptions(["helm/shop"], file=file).normalize().accept
    records = [
        record("shop: rollout 1", "shop: rollout 2", accepted),
        record("shop: dependency-refuses 1", accepted=accepted),
    ]
    scenarios = [each.public for each in records]
    result = CheckResult("shop", scenarios=scenarios, doubts=[*doubts], report=f"{directory}/a.html", is_strict=True)
    return result, publish(result, records, accepted, [Cause("no-pdb", "deployment/api", "no PDB", "Add one.")], file)


def test_the_printed_entries_make_the_check_pass(tmp_path: Path) -> None:
    result, report = run(tmp_path)
    assert result.verdict == "failed" and report.accepting.entries in result.summary
    entries = yaml.safe_load(report.accepting.entries)["accepted"]
    assert {LIVENESS, "risk no-pdb deployment/api"} < {each["finding"] for each in entries}
    known = [Acceptance(each["finding"], "See the ticket.", "line 1") for each in entries]
    result, report = run(tmp_path, *known)
    assert (result.verdict, report.warnings, report.accepting) == ("passed", [], None)
    for text in (result.summary, format_markdown(report), Path(result.report).read_text()):
        assert text.count("See the ticket") >= len(known)
    for left_out in known:
        assert run(tmp_path, *(each for each in known if each is not left_out))[0].verdict == "failed"


def test_the_requests_that_an_early_exit_cuts_by_chance_are_accepted_with_it() -> None:
    attempt, accepted = assess_again("shop: rollout 1"), ["exits-while-endpoint deployment/api"]
    ((failure, (early, _)),) = attempt.failures
    cut = replace(early, rule="cuts-requests-in-flight")
    for causes, outcome in (
        ([early, cut], "accepted"),
        ([cut], "failed"),
        ([early, replace(cut, workload="a")], "failed"),
    ):
        attempt.failures = [(failure, causes)]
        assert build_record(SCENARIOS["rollout"], Learnt(), attempt, accepted, "").public.outcome == outcome


def test_an_expired_entry_no_longer_counts(tmp_path: Path) -> None:
    result, report = run(tmp_path, Acceptance(LIVENESS, "Soon.", "line 7", date(2020, 1, 1), is_expired=True))
    assert result.scenarios[1].outcome == "failed" and LIVENESS not in report.accepting.entries
    assert "line 7 expired on 2020-01-01" in result.summary


def test_only_a_complete_run_reports_an_entry_that_did_not_occur(tmp_path: Path) -> None:
    other = Acceptance(LIVENESS.replace("db", "cache"), "Soon.", "line 7")
    result, _ = run(tmp_path, other)
    assert result.scenarios[1].outcome == "failed" and "is accepted in line 7, but did not occur" in result.summary
    assert not run(tmp_path, other, given=[Given("--only", "rollout")])[1].warnings
    assert not run(tmp_path, other, doubts=["the check was interrupted"])[1].warnings


def test_the_markdown_has_the_merged_patch(tmp_path: Path) -> None:
    result, report = run(tmp_path)
    assert "preStop" in result.patch and f"```yaml\n{result.patch}\n```" in format_markdown(report)


def test_what_a_pod_has_logged_stays_text_in_markdown() -> None:
    text = "<img src=x> [a](b) | @team www.a.test `c|d`\n# e"
    report = Report(
        "check", "shop", Verdict.PASSED, None, 1.0, "a\n```\nb", cases=[Case("", "", "t", "", "passed", text)]
    )
    written = format_markdown(report)
    assert r"| PASS | t | \<img src=x\> \[a\](b) \| `@team` `www.a.test` `c\|d` \# e |" in written
    assert "````sh\na\n```\nb\n````" in written

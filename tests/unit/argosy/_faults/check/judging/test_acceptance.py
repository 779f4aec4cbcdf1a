"""Test the keys of findings, what accepts them, and the Markdown summary."""

import shlex
from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest
import yaml

from argosy._base.verdict import Verdict
from argosy._faults.check.judging.acceptance import Acceptance, Policy, Spellings, parse_findings
from argosy._faults.check.judging.attempts import Attempt, settle
from argosy._faults.check.judging.keys import sort_causes
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.check.result import CheckResult
from argosy._faults.engine.evidence import Cause, Failure, Symptom
from argosy._faults.report.ids import digest
from argosy._faults.report.markdown import format_markdown
from argosy._faults.report.model import Case, Report
from tests.unit.argosy._faults.check.saved import LIVENESS, NO_HOOK, accepting, load_shop
from tests.unit.argosy._faults.check.saved import report as publish
from tests.unit.argosy._faults.engine.builders import assess_evidence, evidence, stream

API, ADMIN = "deployment/api", "deployment/admin"


def run(directory: Path, *entries: Acceptance, is_narrowed=False, doubts=()) -> tuple[CheckResult, Report]:
    logbook = load_shop("rollout", "dependency-refuses", doubts=[*doubts])
    logbook.versions[0] = replace(logbook.versions[0], objects=replace(logbook.versions[0].objects, pdbs=[]))
    return publish(directory, logbook, Policy(entries, True, "argosy-check.yaml", is_narrowed))


def fail(kind: str, workload: str, others: tuple[str, ...] = (API, ADMIN)) -> Attempt:
    """Return a failure without a cause of the requests to one of several workloads."""
    serving = {f"GET {each}": [each] for each in others}
    requests = stream(100, 130, "HTTP 500", pods=[""], name=f"GET {workload}")
    subject = {"rollout": workload, "drain": "node-1"}[kind]
    return assess_evidence(evidence(kind, requests, subject=subject, serving=serving))


def decide(policy: Policy, attempt: Attempt) -> str:
    return settle([attempt], set(), (), policy.accepts_finding).outcome


@pytest.mark.parametrize("kind", ["rollout", "drain"])
def test_a_failure_without_a_cause_is_accepted_only_for_its_own_workload(kind: str) -> None:
    (key,) = fail(kind, ADMIN).keys
    assert str(key) == f"lost-requests in {kind} {ADMIN}"
    assert [decide(accepting(str(key)), fail(kind, each)) for each in (ADMIN, API)] == ["accepted", "failed"]


@pytest.mark.parametrize("former", ["lost-requests in drain", digest("lost-requests drain ")])
def test_an_entry_without_a_workload_counts_only_if_there_is_no_other(former: str) -> None:
    policy, attempt = accepting(former), fail("drain", API)
    assert (decide(policy, fail("drain", API, (API,))), decide(policy, attempt)) == ("accepted", "failed")
    seen = [Spellings.of_finding(attempt, attempt.findings[0], *attempt.keys)]
    (warning,) = policy.list_outdated(seen, is_complete=False)
    assert warning.endswith(f"write `lost-requests in drain {API}`")


def test_the_ids_in_a_file_of_format_1_still_accept_their_findings(tmp_path: Path) -> None:
    risks = digest(f"risk no-pdb {API}"), digest("risk one-replica deployment/db")
    ids = ("1eb87d", "6458c1-fd2ab0", *risks)  # Release 0.9.0 printed these for the example.
    result, report = run(tmp_path, *(Acceptance(each, "Soon.", "line 1") for each in ids))
    assert (result.verdict, report.warnings) == ("passed", [])


def test_what_is_printed_for_a_shell_accepts_the_findings(tmp_path: Path) -> None:
    logbook = load_shop("rollout", "upgrade", "dependency-refuses")
    lines = publish(tmp_path, logbook)[0].summary.splitlines()
    printed = [shlex.split(line)[-1] for line in lines if "Accept: --accept" in line]
    names = [name for each in printed for name in parse_findings(each)]
    assert sorted(names) == [NO_HOOK, LIVENESS] and publish(tmp_path, logbook, accepting(*names))[0].exit_code == 0
    with pytest.raises(ValueError, match="whole name"):
        parse_findings("exits-while-endpoint")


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


def test_the_requests_that_an_early_exit_cuts_by_chance_have_its_key() -> None:
    def list_keys(*causes: Cause) -> list[str]:
        failure = Failure(Symptom.LOST_REQUESTS, "")
        return list(map(str, sort_causes(SCENARIOS["rollout"], evidence("rollout", []), failure, causes)))

    early, cut = Cause("exits-while-endpoint", API, ""), Cause("cuts-requests-in-flight", API, "")
    assert list_keys(early) == list_keys(cut, early) == [NO_HOOK] != list_keys(cut)
    assert len(list_keys(early, replace(cut, workload=ADMIN))) == 2


def test_an_expired_entry_no_longer_counts(tmp_path: Path) -> None:
    result, report = run(tmp_path, Acceptance(LIVENESS, "Soon.", "line 7", date(2020, 1, 1), is_expired=True))
    assert result.scenarios[0].outcome == "failed" and LIVENESS not in report.accepting.entries
    assert "line 7 expired on 2020-01-01" in result.summary


def test_only_a_complete_run_reports_an_entry_that_did_not_occur(tmp_path: Path) -> None:
    other = Acceptance(LIVENESS.replace("db", "cache"), "Soon.", "line 7")
    result, _ = run(tmp_path, other)
    assert result.scenarios[0].outcome == "failed" and "is accepted in line 7, but did not occur" in result.summary
    assert not run(tmp_path, other, is_narrowed=True)[1].warnings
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

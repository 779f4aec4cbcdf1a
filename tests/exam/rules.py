"""Lists the rules of the check's judges and causes, and those that the exam's saved runs reach."""

import ast
from collections.abc import Iterator

from argosy._faults.check.judging.attempts import assess
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.engine.account.allowances import Rule
from argosy._faults.engine.account.harms import Kind
from argosy._faults.engine.evidence import Symptom
from tests.exam import saved_runs
from tests.root import ROOT

SOURCES = ("argosy/_diagnosis/traffic", "argosy/_faults/engine", "argosy/_faults/check")


def _name_judge(judge: object) -> str:
    return f"judge {judge.__module__.rpartition('.')[2]}.{judge.__name__.lstrip('_')}"


def _list_causes() -> Iterator[str]:
    """Yield the names with which causes are made, or which are assigned to a variable `rule` for that."""
    for path in (each for source in SOURCES for each in (ROOT / source).rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_bytes())):
            match node:
                case ast.Call(ast.Name("Cause"), [name, *_]) | ast.Assign([ast.Name("rule")], name):
                    choices = (name.body, name.orelse) if isinstance(name, ast.IfExp) else (name,)
                    yield from (f"cause {each.value}" for each in choices if isinstance(each, ast.Constant))


def list_rules() -> set[str]:
    """Return all rules, as in `cause crashes` or `allowance retry`."""
    return {
        *_list_causes(),
        *(f"harm {each}" for each in Kind),
        *(f"allowance {each}" for each in Rule),
        *(f"symptom {each}" for each in Symptom),
        *(_name_judge(judge) for each in SCENARIOS.values() for judge in each.scenario.judges),
    }


def list_reached(name: str) -> Iterator[str]:
    """Yield the rules that have had something to say about a case's saved run."""
    conclusion = saved_runs.judge_once(name)
    yield from (f"cause {each.rule}" for each in conclusion.risks)
    for attempt in (*map(assess, conclusion.logbook.runs), *(each.attempt for each in conclusion.records)):
        for allowance, harms in attempt.account.claimed:
            yield from (f"allowance {allowance.rule}", *(f"harm {each.kind}" for each in harms))
        yield from (f"harm {each.kind}" for each in attempt.account.unclaimed)
        yield from (f"cause {each.rule}" for each in attempt.risks)
        for finding in attempt.findings:
            yield from (f"symptom {finding.failure.symptom}", *(f"cause {each.rule}" for each in finding.causes))
        judges = attempt.run.planned.scenario.judges if attempt.evidence else ()
        yield from (_name_judge(each) for each in judges if any(vars(each(attempt.evidence)).values()))

"""What a check found, and its verdict."""

import msgspec

from argosy._base.verdict import Verdict
from argosy._faults.report.model import Outcome


class CheckFinding(msgspec.Struct):
    """One reason why a scenario failed.

    `text` says what happened and `cause` why, if that is known; otherwise `facts` list what was observed. `names`
    has a name for each cause, such as `exits-while-endpoint deployment/api`, which is the same in every run. `id` is
    those names with commas between them, as `--accept` takes them. `replay` is a command that runs the scenario
    again. `fix` describes a change to the manifests, `patch` is that change, and `trial` says what happened with it.
    `is_fixed` is whether it cured the scenario, or None if that is not known. `advice` is a change that was not
    tried. `output` is the end of what the last failed run of a `--traffic` command printed. `is_known` is whether the
    released version of `--from` has it too, in which case it also `is_accepted`.
    """

    id: str
    symptom: str
    text: str
    rule: str = ""
    workload: str = ""
    cause: str = ""
    facts: list[str] = []
    advice: str = ""
    fix: str = ""
    patch: str = ""
    trial: str = ""
    is_fixed: bool | None = None
    is_accepted: bool = False
    replay: str = ""
    names: list[str] = []
    output: str = ""
    is_known: bool = False


class CheckRisk(msgspec.Struct):
    """A weakness of the manifests that hurts only with bad luck. It fails only a strict check.

    `rule` names its kind, such as `no-pdb` or `memory-grows`, and `text` gives the reason. `--accept` takes its `id`,
    which is its `name`. `fix` describes a change to the manifests, which was not tried, and `patch` is that change.
    Without one, `advice` says what to do.
    """

    id: str
    rule: str
    workload: str
    text: str
    advice: str = ""
    fix: str = ""
    patch: str = ""
    is_accepted: bool = False

    @property
    def name(self) -> str:
        """What `--accept` takes, such as `risk no-pdb deployment/api`."""
        return f"risk {self.rule} {self.workload}"


class Excused(msgspec.Struct):
    """The harm of one kind that an allowance has excused in a scenario.

    `allowance` is its name, such as `lost-pod`, and `reason` says why such harm is no finding. `harm` is the kind,
    such as `failed-request`, of which there were `count`. `pods` are those that it happened in, if that is known.
    """

    allowance: str
    reason: str
    harm: str
    count: int
    pods: list[str] = []


class ScenarioResult(msgspec.Struct):
    """How one scenario ended.

    `outcome` is `passed`, `failed`, `accepted`, `known`, `at risk`, `inconclusive` or `not covered`.
    `text` says what was done and seen,
    or why the scenario does not count. `goal` says what it had to show, and `findings` why it failed. `version`
    is the state of the application that it began with: `as installed`, or for example `after step 1`. `excused`
    is the harm that did not count against it.
    """

    kind: str
    subject: str
    outcome: Outcome
    text: str
    findings: list[CheckFinding] = []
    goal: str = ""
    version: str = ""
    excused: list[Excused] = []

    @property
    def title(self) -> str:
        """The kind with its subject, such as `rollout deployment/api`."""
        return f"{self.kind} {self.subject}".strip()


class CheckResult(msgspec.Struct):
    """The outcome of `Cluster.check`. Printing it shows the summary that `argosy check` prints.

    `verdict` is `passed`, `failed` or `inconclusive`. `scenarios` has the outcome of each scenario, and `findings`
    the failures that were not accepted. `doubts` say why the check as a whole is inconclusive. `dependencies` lists
    what each workload connects to. `needs` says, by request and dependency, what the request did while that
    dependency was at fault. `not_covered` and `notes` say what the verdict does not show, and `unrestored` what could
    not be undone. `refused` lists the `HOST:PORT` outside the temporary cluster that its pods were kept from
    reaching. `report` is the path of the HTML report. `patch` has the fixes that passed their trials, and
    `patch_file` is its path. `risks` are the weaknesses that no scenario has shown, which count
    as failures if `is_strict`. `stand_ins` lists what the temporary cluster has provided in place of production's.
    `evidence` is the directory with the logs of an application that did not work, and `kept` the cluster of `--keep`.
    `saved` is the file with all that was observed, which `argosy judge` reads. `excused` is the harm between the
    scenarios that did not count. `versions` has the images of each version, with their digests. `accepted_doubts`
    names the doubts about stand-ins that the user has accepted. `part` says what has run, such as `shard 1/3`,
    if `--shard` or `--failed` has made it less than a whole check.
    """

    target: str
    requests: list[str] = []
    dependencies: dict[str, list[str]] = {}
    scenarios: list[ScenarioResult] = []
    needs: dict[str, dict[str, dict[str, str]]] = {}
    doubts: list[str] = []
    not_covered: list[str] = []
    notes: list[str] = []
    unrestored: list[str] = []
    started_s: float = 0.0
    elapsed_s: float = 0.0
    is_interrupted: bool = False
    replay: str = ""
    report: str = ""
    summary: str = ""
    patch: str = ""
    patch_file: str = ""
    refused: list[str] = []
    risks: list[CheckRisk] = []
    is_strict: bool = False
    stand_ins: list[str] = []
    evidence: str = ""
    kept: str = ""
    saved: str = ""
    excused: list[Excused] = []
    versions: dict[str, list[str]] = {}
    accepted_doubts: list[str] = []
    part: str = ""

    def note(self, text: str) -> None:
        """Add a note, unless the result has it already."""
        if text not in self.notes:
            self.notes.append(text)

    @property
    def findings(self) -> list[CheckFinding]:
        """The findings that the user has not accepted."""
        return [each for scenario in self.scenarios for each in scenario.findings if not each.is_accepted]

    @property
    def verdict(self) -> str:
        """`failed` for a finding or a strict check's risk, `passed` if all was conclusive, or else `inconclusive`."""
        doubts = [
            *self.doubts,
            *self.unrestored,
            *(one.text for one in self.scenarios if one.outcome == "inconclusive"),
        ]
        if not any(each.outcome in ("passed", "accepted", "known") for each in self.scenarios):
            doubts.append("no scenario has passed")
        is_at_risk = self.is_strict and not all(each.is_accepted for each in self.risks)
        return Verdict.of(has_failed=bool(self.findings) or is_at_risk, doubts=doubts).value

    @property
    def exit_code(self) -> int:
        """The command's exit code: 0, 1 or 3."""
        return Verdict(self.verdict).exit_code

    def __str__(self) -> str:
        return self.summary

    def __repr__(self) -> str:
        return f"<check of {self.target}: {self.verdict}>"


class CheckFailed(AssertionError):
    """A check failed or was inconclusive. `result` has the details."""

    def __init__(self, result: CheckResult) -> None:
        super().__init__(str(result))
        self.result = result

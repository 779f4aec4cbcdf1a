"""All that a check has done and observed. The result is computed from this alone, and a saved run is this in a file.

Entries are only ever added, and none of them is a verdict.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from argosy._diagnosis.traffic.scene import Scene
from argosy._faults.check.planning import Planned
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Cause, Evidence, Request
from argosy._kube.objects.types import JsonObject


class Role(StrEnum):
    """What a version is to the check."""

    CHECKED = "checked"
    RELEASED = "released"
    UPGRADED = "upgraded"
    """The new version on the cluster that had the released one."""


@dataclass(frozen=True)
class Version:
    """One state of the application's manifests."""

    name: str
    """How it came about, such as `as installed` or `after step 1`."""
    namespace: str
    topology: Topology
    objects: Scene
    """Its pods and other objects, as the cluster had them."""
    health_requests: Collection[str] = ()
    rendered: Sequence[JsonObject] = ()
    """Its workloads and autoscalers as the user wrote them, if that is known."""
    role: Role = Role.CHECKED


class Reason(StrEnum):
    """Why a scenario has left no evidence."""

    DOES_NOT_APPLY = "does-not-apply"
    TOO_FEW_NODES = "too-few-nodes"
    UNHEALTHY = "unhealthy"
    """The application did not work even before it."""
    DISTURBED = "disturbed"
    """Somebody else changed the application meanwhile."""
    ERROR = "error"
    SKIPPED = "skipped"
    """The user has left it out."""


@dataclass(frozen=True)
class Obstacle:
    """What kept a scenario from running, or from counting."""

    reason: Reason
    text: str
    is_overloaded: bool = False


@dataclass(frozen=True)
class Run:
    """One run of a scenario, with either its evidence or an obstacle. Its number is its index in `Logbook.runs`."""

    planned: Planned
    subject: str
    """What it acted on, which the action may have chosen."""
    evidence: Evidence | None = None
    obstacle: Obstacle | None = None
    version: int = 0
    """The index of the version that it began with."""
    earlier: Sequence[int] = ()
    """The numbers of the runs in `Evidence.earlier`."""


@dataclass(frozen=True)
class Relapse:
    """The application did not stay healthy after a run, so that the check had to replace pods."""

    run: int
    trouble: str
    is_overloaded: bool


@dataclass(frozen=True)
class Decision:
    """The runs that decide one scenario."""

    planned: Planned
    runs: Sequence[int] = ()
    """They are empty if an earlier scenario has covered it."""
    control: Sequence[Request] = ()
    """The requests that were sent without any fault, if a failure has needed that comparison."""
    set_aside: Sequence[int] = ()
    """The runs before those, which the load of the check's other clusters could explain."""
    replay: str = ""


@dataclass(frozen=True)
class Tried:
    """What became of the fix for a scenario's failure. A later entry replaces an earlier one."""

    failed: Planned
    patch: str
    planned: Planned
    """The scenario that tests the fix."""
    run: int | None = None
    """That scenario's run with the fix, or the run of one that covers it."""
    text: str = ""
    """Why there is no run."""
    is_fixed: bool | None = None


@dataclass
class Share:
    """Which part of a check a shard has run, and what all its shards must have in common."""

    number: int
    count: int
    inputs: dict[str, str] = field(default_factory=dict)
    """A digest for each sort of input, such as `images`. A shard that has ended early lacks some."""
    whole: list[Planned] = field(default_factory=list)
    """The scenarios of all shards, as this one has planned them."""

    def __str__(self) -> str:
        return f"shard {self.number}/{self.count}"


@dataclass
class Logbook:
    """The entries of one check."""

    target: str
    started_s: float = 0.0
    elapsed_s: float = 0.0
    replay: str = ""
    patches: Sequence[str] = ()
    """The files of `--patch`."""
    origin: str = ""
    """The check file or the working directory, relative to the reports. It tells checks with one target apart."""
    share: Share | None = None
    is_joined: bool = False
    """Whether it was put together from the logbooks of shards."""
    repeated: list[str] = field(default_factory=list)
    """The values of `--only` that `--failed` has chosen."""
    is_interrupted: bool = False
    is_finished: bool = False
    """Whether each planned scenario has a decision."""

    requests: list[str] = field(default_factory=list)
    versions: list[Version] = field(default_factory=list)
    only: list[Planned] = field(default_factory=list)
    applicable: list[Planned] = field(default_factory=list)
    """What would have been planned without `only`."""
    plan: list[Planned] = field(default_factory=list)
    runs: list[Run] = field(default_factory=list)
    relapses: list[Relapse] = field(default_factory=list)
    decisions: list[Decision] = field(default_factory=list)
    trials: list[Tried] = field(default_factory=list)
    released: str | None = None
    """What the user has called the released version, if the check has one."""
    comparisons: list[Decision] = field(default_factory=list)
    """The failed scenarios, or those that stand in for them, as they ran on the released version."""

    # What the installation and the baseline have found, as in `CheckResult`.
    doubts: list[str] = field(default_factory=list)
    not_covered: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    unrestored: list[str] = field(default_factory=list)
    stand_ins: list[str] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    report: str = ""
    evidence: str = ""
    kept: str = ""
    defects: list[Cause] = field(default_factory=list)
    """What is wrong with the rendered objects, so that their pods could not start in production."""
    stand_in_doubts: list[Cause] = field(default_factory=list)
    """What a stand-in could not do. Unlike `doubts`, these have names, by which the user may accept them."""

    @property
    def checked(self) -> list[Version]:
        """The versions that the result is about. That after the upgrade counts only if no other scenario ran."""
        own = [each for each in self.versions if each.role is Role.CHECKED]
        return own or [each for each in self.versions if each.role is Role.UPGRADED]

    def add_run(self, run: Run) -> int:
        """Add a run, and return its number."""
        self.runs.append(run)
        return len(self.runs) - 1

    def add_unrun(self, planned: Planned, obstacle: Obstacle, version: int = 0) -> None:
        """Decide a scenario that is not even begun."""
        number = self.add_run(Run(planned, planned.subject, None, obstacle, version))
        self.decisions.append(Decision(planned, [number]))

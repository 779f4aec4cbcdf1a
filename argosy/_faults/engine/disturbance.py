"""The record that describes one way of disturbing an application, for either command or for both.

To add a scenario, copy `disturbances/pod_kill.py` or `disturbances/dns.py`, and list it in `disturbances/catalog.py`.
An action needs no code to undo itself: `Bench.inject` heals its faults, and `bench.application.journal` reverts
its changes to objects. It must prove its effect, and set `Evidence.doubt` if it cannot: otherwise, a scenario that
did nothing would pass. The runner reads only the properties here, so a scenario needs no code outside its file.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from argosy._faults.engine.account.allowances import Allower
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.changes.runner import ChangeAction
from argosy._faults.engine.evidence import NO_OUTAGE, Category, Cause, Dependency, Evidence, Failure, Outage
from argosy._faults.engine.judges.judgement import Judge
from argosy._faults.engine.strike import ActiveFault, Strike
from argosy.deploy.faults.schedule import ALL_PODS, ANY_POD, WRITER

ALL: Final = (ALL_PODS,)
ANY: Final = (WRITER, ANY_POD, ALL_PODS)


class Subject(Enum):
    """What a scenario acts on, which decides how often it is planned and what `Evidence.subject` names."""

    WORKLOAD = auto()
    """Once for each workload whose pods may be replaced, including workers. It is not covered if that has no pods."""
    COMPONENT = auto()
    """Likewise, but only for those that serve requests and must keep serving them."""
    DEPENDENCY = auto()
    """Once for each dependency, which is then also `Evidence.dependency`."""
    PLACE = auto()
    """Once. The action chooses a node or zone, unless the user has named one."""
    APPLICATION = auto()
    """Once, without a subject."""
    STEP = auto()
    """Once for each of the user's steps, by its number."""
    RELEASE = auto()
    """Once, on a cluster of its own that has the released version."""
    CLUSTER = auto()
    """Last on each cluster, whatever `--only` says."""


@dataclass(frozen=True)
class Scenario:
    """How `argosy check` runs and judges a disturbance."""

    name: str
    """What `--only` takes."""
    goal: str
    """What the application has to show, in one line of the report."""
    subject: Subject
    order: int
    """Scenarios run from the lowest to the highest. `disturbances/catalog.py` gives the reasons for their order."""
    action: Callable[[Bench, Evidence], Awaitable[None]]
    """Disturbs the application, and fills in the evidence. It may raise `NotCovered`."""
    allowers: tuple[Allower, ...] = ()
    """Return the allowances for the harm that it may rightly do. Any other harm is a finding."""
    judges: tuple[Judge, ...] = ()
    """Say what a run has shown, whether it proves enough, and which risks it reveals."""
    precondition: Callable[[Bench, Evidence], str | None] = lambda _bench, _evidence: None
    """Returns why the scenario does not apply, or None if it does."""
    applies: Callable[[Topology], object] = lambda _topology: True
    """Returns whether the application has what it acts on. If not, it is neither planned nor missed."""
    suits: Callable[[Topology, Dependency], bool] = lambda _topology, _dependency: True
    """Returns the same for one dependency."""
    is_harsh: bool = False
    """Whether it could hurt real users or their data, so that it needs the temporary cluster or `--only`."""

    shown_as: str = ""
    """The name of the scenario whose place it takes, if it has one."""
    risk: str = ""
    """If its failure is only a risk, the rule of that."""

    # What it observes.
    outage: Outage = NO_OUTAGE
    facts: type | None = None
    """The type of `Evidence.own`, which must survive JSON."""
    explain: Callable[[Evidence, Failure, list[Cause]], list[Cause]] = lambda _evidence, _failure, usual: usual
    """Returns the causes of a failure, given those that the rules for all scenarios have found."""
    list_tested: Callable[[Evidence], Collection[str]] = lambda evidence: evidence.list_hit_workloads()
    """Returns the workloads about which a run says something."""
    teaches: str = ""
    """If later scenarios learn from it what each request needs, the heading of its column in that table."""

    # When it runs.
    after: tuple[Disturbance, ...] = ()
    """Of the scenarios that teach, the only ones that it waits for, if it teaches too."""
    covers: tuple[Disturbance, ...] = ()
    """The scenarios that need not run if this one passes, unless the user has chosen their subject."""
    is_passive: bool = False
    """Whether it disturbs nothing, and therefore runs beside the others, until `Bench.is_ending`."""
    is_lasting: Callable[[Topology, str], bool] = lambda _topology, _subject: False
    """Returns whether it changes this subject for good. It then runs after all others and their trials."""
    makes_version: bool = False
    """Whether it leaves another version of the application. It then runs only once, and on the first cluster."""
    precedes_versions: bool = False
    """Whether it would undo a new version. All other scenarios run on the last one that is made."""
    then: tuple[Phase, ...] = ()
    """What follows it at once on the same cluster, each with a verdict of its own. It then runs among the last."""

    # How its fixes are tried.
    trial_with: Disturbance | None = None
    """What stands in for it in a trial, because it cannot be repeated or would revert the fix."""
    has_changed_objects: Callable[[Evidence], object] = lambda _evidence: False
    """Returns whether a run has left objects that the other clusters lack, so that no trial there counts for it."""


@dataclass(frozen=True)
class Phase:
    """A later part of a scenario. It is shown as in `rollout-after-step`."""

    disturbance: Disturbance
    list_subjects: Callable[[Topology], Sequence[str]] = lambda _topology: [""]


@dataclass(frozen=True)
class Kind:
    """How `argosy chaos test` schedules and injects a disturbance. Its judges read the whole history instead."""

    name: str
    """What `--kinds` takes."""
    verb: str
    for_s: float
    """How long it lasts, or 0 if it ends by itself. For a change, this is a pause in its middle."""
    quiet_s: float
    """How long the application is then left alone."""
    strike: Callable[[Strike], ActiveFault] | None = None
    """Injects a fault, and returns once that is in effect. A kind has either this or `change`."""
    change: ChangeAction | None = None
    """Makes a change, and waits for its effect."""
    is_default: bool = False
    first: tuple[str, ...] = (WRITER,)
    """Whom it hits in the first rounds. The next rounds go through the target's pods."""
    later: tuple[str, ...] = (WRITER, ANY_POD)
    """Whom it may hit after that. If this is empty, it runs only once, and is not undone."""
    spans_targets: bool = False
    """Whether `ALL_PODS` means the pods of all targets, in one fault."""
    disturbs_nodes: bool = False
    """Whether it also hits the other pods on the target's nodes, or keeps new ones away."""
    removes_copy: bool = False
    """Whether it removes a copy of the data. No other fault then overlaps it."""

    @property
    def is_change(self) -> bool:
        """Whether it waits for its own effect."""
        return self.change is not None


@dataclass(frozen=True)
class Disturbance:
    """One thing that happens to applications in production."""

    category: Category
    scenario: Scenario | None = None
    kind: Kind | None = None

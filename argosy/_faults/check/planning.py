"""Lists the scenarios of a check in the order in which they run, and says which must wait for which. This is pure."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy._faults.engine.application.topology import Topology, is_called, is_named
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.disturbances.catalog import DISTURBANCES
from argosy._faults.engine.evidence import Category
from argosy.deploy.faults.fault import FaultError

_CATALOG: Final = {each.scenario.name: each for each in DISTURBANCES if each.scenario}


@dataclass(frozen=True)
class Planned:
    """A scenario with what it acts on. A saved run has it in this form."""

    kind: str
    subject: str = ""
    """A workload, a dependency or a step's number. If a node or zone is left empty, the worst one is chosen."""
    follows: Planned | None = None
    """The scenario of which this is a later phase."""

    @classmethod
    def of(cls, disturbance: Disturbance, subject: str = "", follows: Planned | None = None) -> Planned:
        """Return the scenario of a disturbance."""
        assert disturbance.scenario is not None
        return cls(disturbance.scenario.name, subject, follows)

    @property
    def disturbance(self) -> Disturbance:
        """Its record. Raises KeyError if this release has no such scenario."""
        phases = (each.disturbance for each in self.follows.scenario.then) if self.follows else ()
        return next((each for each in phases if Planned.of(each).kind == self.kind), None) or _CATALOG[self.kind]

    @property
    def scenario(self) -> Scenario:
        """Its properties."""
        scenario = self.disturbance.scenario
        assert scenario is not None
        return scenario

    @property
    def category(self) -> Category:
        """What sort of event it is."""
        return self.disturbance.category

    @property
    def name(self) -> str:
        """Its kind, or for a phase a name such as `rollout-after-step` or `rollout-after-step-2`."""
        if self.follows is None:
            return self.scenario.shown_as or self.kind
        number = self.follows.subject if self.follows.scenario.subject is Subject.STEP else "1"
        return f"{self.kind}-after-{self.follows.name}" + ("" if number == "1" else f"-{number}")

    def covers(self, other: Planned) -> bool:
        """Return whether its pass makes another scenario unnecessary."""
        return not other.subject and other.disturbance in self.scenario.covers

    def __str__(self) -> str:
        return f"{self.name}:{self.subject}".rstrip(":")


SCENARIOS: Final = {name: Planned(name) for name in _CATALOG}
WITHOUT_FAULTS: Final = next(each for each in SCENARIOS.values() if each.scenario.subject is Subject.CLUSTER)


def parse_planned(text: str) -> Planned:
    """Parse a value of `--only`. Raises FaultError."""
    return Planned(*split_name(text, "--only"))


def split_name(text: str, flag: str, *, is_skip: bool = False) -> tuple[str, str]:
    """Return the kind and the subject in a value of `--only` or `--skip`. Raises FaultError."""
    name, _, subject = (part.strip() for part in text.partition(":"))
    names = [each.name for each in SCENARIOS.values() if not (is_skip and each == WITHOUT_FAULTS)]
    if is_skip:  # A later phase cannot run alone, but it can be left out.
        names += [each.kind for each in plan_change() if each.follows]
    if (kind := name.lower().replace("_", "-")) not in names:
        raise FaultError(
            f"{flag} {text}: expected KIND or KIND:SUBJECT, with one of {', '.join(dict.fromkeys(names))}"
        )
    return kind, subject


def list_applicable(topology: Topology, steps: int) -> list[Planned]:
    """Return each scenario with each of the subjects that the application has for it."""
    subjects = {
        Subject.WORKLOAD: [*topology.components, *topology.others],
        Subject.COMPONENT: topology.components,
        Subject.DEPENDENCY: [each.name for each in topology.dependencies],
        Subject.PLACE: [""] if topology.components else [],
        Subject.APPLICATION: [""] if topology.clients else [],
        Subject.STEP: [str(number + 1) for number in range(steps)],
        Subject.RELEASE: [],
        Subject.CLUSTER: [],
    }
    kinds = (each for each in SCENARIOS.values() if each.scenario.applies(topology))
    planned = [replace(each, subject=name) for each in kinds for name in subjects[each.scenario.subject]]
    planned = [
        each for each in planned if not (found := topology.find(each.subject)) or each.scenario.suits(topology, found)
    ]
    return sorted(
        planned, key=lambda each: (each.scenario.order, subjects[each.scenario.subject].index(each.subject))
    )


def plan_stages(topology: Topology, steps: int, only: Sequence[Planned] = ()) -> list[list[Planned]]:
    """Return the scenarios that change nothing for good, and then each other one with its phases.

    Fixes are tried after each of these stages. Raises FaultError for `only`.
    """
    planned = list_applicable(topology, steps)
    for wanted in only:
        choices = [each for each in planned if each.kind == wanted.kind]
        if choices and not any(selects(topology, wanted, each) for each in choices):
            raise FaultError(f"--only {wanted}: choose from {', '.join(map(str, choices))}")
    if only:
        pairs = [(wanted, each) for each in planned for wanted in only if selects(topology, wanted, each)]
        chosen = (wanted if wanted.scenario.subject is Subject.PLACE else each for wanted, each in pairs)
        planned = list(dict.fromkeys(chosen))
    if any(each.scenario.makes_version for each in planned):
        # Only the cluster that has made a version has it, so all that follows runs there.
        early = [each for each in planned if each.scenario.precedes_versions or each.scenario.makes_version]
        first, *rest = _split_stages(topology, [each for each in planned if each not in early])
        return [[], *(_add_phases(topology, each) for each in early), *filter(None, [first]), *rest]
    return _split_stages(topology, planned)


def _split_stages(topology: Topology, planned: Sequence[Planned]) -> list[list[Planned]]:
    late = [each for each in planned if each.scenario.then or each.scenario.is_lasting(topology, each.subject)]
    return [[each for each in planned if each not in late], *(_add_phases(topology, each) for each in late)]


def _add_phases(topology: Topology, planned: Planned) -> list[Planned]:
    phases = ((each.disturbance, name) for each in planned.scenario.then for name in each.list_subjects(topology))
    return [planned, *(Planned.of(*phase, follows=planned) for phase in phases)]


def plan_change() -> list[Planned]:
    """Return the scenarios that go from the released version to the new one and back."""
    own = (each for each in SCENARIOS.values() if each.scenario.subject is Subject.RELEASE)
    return [one for each in own for one in _add_phases(Topology(), each)]


def selects(topology: Topology, wanted: Planned, planned: Planned) -> bool:
    """Return whether a value of `--only` names a scenario."""
    if wanted.name != planned.name or planned.follows:
        return False
    return has_subject(topology, planned, wanted.subject)


def has_subject(topology: Topology, planned: Planned, word: str) -> bool:
    """Return whether a user's word means what a scenario acts on. An empty one means anything."""
    if not word or planned.scenario.subject is Subject.PLACE:
        return True
    if dependency := topology.find(planned.subject):
        return is_called(dependency, word)
    return is_named(planned.subject, word)


def list_prerequisites(planned: Planned, earlier: Sequence[Planned]) -> list[Planned]:
    """Return the earlier scenarios whose outcome one may depend on, so that its verdict is that of a serial run."""
    own = planned.scenario
    teaching = [each for each in earlier if each.scenario.teaches]
    if planned.category in (Category.CHANGE, Category.EXPERIMENT):  # These read no lesson.
        teaching = []
    if own.subject is Subject.DEPENDENCY:
        teaching = [each for each in teaching if each.subject == planned.subject]
    if own.teaches:
        teaching = [each for each in teaching if each.disturbance in own.after]
    return [*teaching, *(each for each in earlier if each.covers(planned))]

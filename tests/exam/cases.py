"""Reads the exam's applications and mistakes, and combines them into cases. docs/internals/exam.md has the format."""

import functools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from argosy._base import yaml_io
from argosy._kube.objects.merge_patch import apply_merge_patch

HERE = Path(__file__).parent
type Values = dict[str, Any]
OF_STOPPING = ("exits-while-endpoint", "drops-kept-connections", "ignores-sigterm")
NOT_OF_ONE_POD = ("recreate-strategy", "max-unavailable", "no-room-to-surge", "repeated-work")
"""The downtime of the first two is what a singleton declares, and the others take several pods."""


class Sort(StrEnum):
    """What a case has."""

    CORRECT = "correct"
    MANIFEST = "manifest"
    PROGRAM = "program"
    CHANGE = "change"
    """A mistake that a new version brings, which `--from` tests."""
    CORRECTED = "corrected"
    """The same without its mistake, or a correct application that only looks like one."""
    TOLERATED = "tolerated"
    """A mistake of a rollout, beside an accepted other finding or in a singleton."""


class Change(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A change to an application. The first three fields are JSON merge patches, in which null deletes."""

    values: Values = {}
    workload: Values = {}
    """For the workload that serves the requests."""
    container: Values = {}
    """For that workload's first container."""
    replace: dict[str, dict[str, str]] = {}
    """By file of the program or manifest of a dependency, texts that occur once, each with its replacement."""


class Application(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A correct application, as its app.yaml describes it."""

    about: str
    image: str
    server: str
    requests: list[str]
    """The flags that choose the check's traffic."""
    values: Values
    dependencies: list[str] = []
    step: Change | None = None
    """What makes the next version, to which a step upgrades."""


class Variant(Change, kw_only=True):
    """What a mistake changes in an application, and how it is checked."""

    finds: list[str] = []
    """Each is `[risk] RULE [WORKLOAD]`. The default workload is the one that serves the requests."""
    only: list[str] = []
    options: list[str] = []
    requests: list[str] | None = None
    dependencies: list[str] | None = None
    step: Change | None = None
    change: Change | None = None
    """What makes the new version, if the rest is the released one."""
    corrected: Change | None = None
    """What is applied in place of the mistake, or of its `change`, to make a case that must pass."""


class Mistake(Variant, kw_only=True):
    """A kind of mistake. Its own fields hold for all of its applications, and theirs are applied afterwards."""

    about: str
    apps: dict[str, Variant]


class Finding(NamedTuple):
    """A cause of a failed scenario, or a risk. A failure without a known cause has an empty rule."""

    rule: str
    workload: str
    is_risk: bool = False

    def __str__(self) -> str:
        return f"{'risk ' if self.is_risk else ''}{self.rule or 'no cause'} {self.workload}".strip()


@dataclass(frozen=True)
class Case:
    """One run of `argosy check`: a correct application, or one with a mistake."""

    app: str
    mistake: str | None
    dependencies: Sequence[str]
    flags: Sequence[str]
    changes: Sequence[Change] = ()
    step: Sequence[Change] = ()
    """What makes the next version. It is empty if the check has no step."""
    expected: Sequence[Finding] = ()
    change: Change | None = None
    """What makes the new version of a check with `--from`."""

    @property
    def name(self) -> str:
        """The stable name, such as `django` or `no-prestop.django`."""
        return f"{self.mistake}.{self.app}" if self.mistake else self.app

    @property
    def application(self) -> Application:
        return load_applications()[self.app]

    @property
    def sort(self) -> Sort:
        if not self.mistake:
            return Sort.CORRECT
        if not self.expected:
            return Sort.CORRECTED
        if self.change:
            return Sort.CHANGE
        if "+" in self.mistake:
            return Sort.TOLERATED
        changes = (*self.changes, *self.step)
        is_program = any(not name.endswith(".yaml") for each in changes for name in each.replace)
        return Sort.PROGRAM if is_program or any("files" in each.values for each in changes) else Sort.MANIFEST

    @property
    def known_risks(self) -> set[Finding]:
        """The risks that are true of every case, because each dependency has one pod."""
        return {Finding("one-replica", f"statefulset/{each}", is_risk=True) for each in self.dependencies}


def _read(path: Path) -> Any:
    return yaml_io.load(path.read_bytes())


def _add_defaults(workload: Values, defaults: Values) -> Values:
    containers = {}
    for name, container in workload["containers"].items():
        is_http = any(each["name"] == "http" for each in container.get("ports", ()))
        containers[name] = apply_merge_patch(defaults["container"] | (defaults["http"] if is_http else {}), container)
    return apply_merge_patch(defaults["workload"], workload | {"containers": containers})


@functools.cache
def load_applications() -> dict[str, Application]:
    """Return the applications by name. Their values have the defaults, and the program's files."""
    applications, defaults = {}, _read(HERE / "defaults.yaml")
    for path in sorted(HERE.glob("apps/*/app.yaml")):
        application, source = msgspec.convert(_read(path), Application), path.with_name("src")
        files = (each for each in sorted(source.rglob("*")) if each.is_file() and each.suffix != ".pyc")
        application.values |= {
            "image": f"exam-{application.image}:1",
            "files": {str(each.relative_to(source)): each.read_text(encoding="utf-8") for each in files},
            "workloads": {
                name: _add_defaults(each, defaults) for name, each in application.values["workloads"].items()
            },
        }
        applications[path.parent.name] = application
    return applications


def _parse_finding(text: str, application: Application) -> Finding:
    rule, _, workload = text.removeprefix("risk ").partition(" ")
    server = f"{application.values['workloads'][application.server]['kind'].lower()}/{application.server}"
    return Finding(rule, workload or server, is_risk=text.startswith("risk "))


def _combine(name: str, mistake: Mistake, app: str, variant: Variant) -> Case:
    application = load_applications()[app]
    dependencies = next(
        each.dependencies for each in (variant, mistake, application) if each.dependencies is not None
    )
    requests = variant.requests or mistake.requests or application.requests
    only = [f"--only={each}" for each in variant.only or mistake.only]
    return Case(
        app,
        name,
        dependencies,
        flags=[*requests, *only, *mistake.options, *variant.options],
        changes=[mistake, variant],
        step=[each.step for each in (mistake, variant) if each.step],
        expected=[_parse_finding(each, application) for each in variant.finds or mistake.finds],
        change=variant.change or mistake.change,
    )


def _add_tolerances(case: Case) -> Iterator[Case]:
    """Yield a mistake that fails a rollout beside an accepted other one, and in a singleton. Neither may hide it."""
    rule, workload, is_risk = case.expected[0]
    if is_risk or case.change or not any(each.startswith("--only=rollout") for each in case.flags):
        return

    def vary(name: str, flag: str, change: Values) -> Case:
        own = Change(values={"workloads": {workload.partition("/")[2]: change}})
        return replace(
            case, mistake=f"{case.mistake}+{name}", flags=[*case.flags, flag], changes=[*case.changes, own]
        )

    if rule in OF_STOPPING:
        yield vary(
            "accepted", f"--accept=publishes-unready-pods {workload}", {"service": {"publishNotReadyAddresses": True}}
        )
    elif workload.endswith(f"/{case.application.server}"):
        first = next(iter(case.application.values["workloads"][case.application.server]["containers"]))
        yield vary(
            "accepted", f"--accept=exits-while-endpoint {workload}", {"containers": {first: {"lifecycle": None}}}
        )
    if rule not in NOT_OF_ONE_POD:
        yield vary("singleton", f"--singleton={workload}", {"spec": {"replicas": 1}})


def _list_cases() -> Iterator[Case]:
    for name, each in load_applications().items():
        yield Case(name, None, each.dependencies, each.requests, step=[each.step] if each.step else [])
    for path in sorted(HERE.glob("mistakes/*.yaml")):
        for name, mistake in msgspec.convert(_read(path), dict[str, Mistake]).items():
            for app, variant in mistake.apps.items():
                yield (case := _combine(name, mistake, app, variant))
                if case.expected:
                    yield from _add_tolerances(case)
                if corrected := variant.corrected or mistake.corrected:
                    case = replace(case, mistake=f"{name}+corrected", expected=())
                    yield replace(case, change=corrected) if case.change else replace(case, changes=[corrected])


@functools.cache
def load_cases() -> dict[str, Case]:
    """Return all cases by name, the correct applications first. Raises ValueError if two have one name."""
    cases: dict[str, Case] = {}
    for case in _list_cases():
        if cases.setdefault(case.name, case) is not case:
            raise ValueError(f"two cases are called {case.name}; rename one of the mistakes")
    return cases

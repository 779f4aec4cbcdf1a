"""The settings of a check, and the command that replays a part of it."""

import os
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.well_known import cluster_name_flag
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.file.accepted import parse_findings
from argosy._faults.check.file.flags import COMMAND_FLAGS, FILE_NAME, REQUEST_FLAGS, Given, UsedFile
from argosy._faults.check.planning import Planned, parse_planned
from argosy._faults.engine.changes.commands import StepSource, format_step, parse_steps
from argosy._faults.engine.evidence import Category
from argosy._faults.engine.learnt import Learnt
from argosy._faults.engine.traffic.interface import Load, Traffic
from argosy._faults.engine.traffic.sending import parse_requests, share_rate
from argosy._faults.report.replay import list_flags
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe import MAX_IN_FLIGHT
from argosy.deploy.faults.pods.probe_request import format_request

MAX_REQUESTS: Final = 20
MAX_JOBS: Final = 16
MAX_RATE: Final = 100.0
MAX_TIMEOUT_S: Final = 60.0
_LISTS: Final = (
    "targets",
    "requests",
    "headers",
    "traffic",
    "protos",
    "steps",
    "optional",
    "singletons",
    "only",
    "accept",
    "learnt",
)
_SOURCE_FLAGS: Final = {
    "-f": "location",
    "--values": "values",
    "--set": "settings",
    "--release": "release",
    "--chart-version": "version",
}
_INSTALLATION_FLAGS: Final = {
    "--image": "images",
    "--patch": "patches",
    "--setup": "setups",
    "--no-uplink": "has_uplink",
    "--allow-host": "allowed_hosts",
}
_FLAGS: Final = {
    "-n": "namespace",
    "--request": "parsed_requests",
    "--header": "headers",
    "--traffic": "traffic",
    "--proto": "protos",
    "--optional": "optional",
    "--singleton": "singletons",
    "--step": "steps",
    "--trust-steps": "trust_steps",
    "--rate": "rate",
    "--timeout": "timeout_s",
    "--outage": "outage_s",
    "--recovery-timeout": "recovery_timeout_s",
    "--learnt": "learnt",
    "--only": "only",
    "--strict": "strict",
}
_NOT_REPLAYED: Final = ("--report", "--junit", "--summary", "--output", "--keep")


@dataclass(frozen=True)
class Source:
    """One `-f`, with the flags for Helm that follow it."""

    location: str
    """A path, or a chart in a repository or a registry."""
    values: Sequence[str] = ()
    settings: Sequence[str] = field(default=(), repr=False)
    """The values of Helm's `--set`."""
    release: str = ""
    version: str = ""


@dataclass(frozen=True)
class Installation:
    """What to install on a temporary cluster."""

    sources: Sequence[Source]
    """In the order of their installation."""
    images: Sequence[str] = ()
    patches: Sequence[str] = ()
    setups: Sequence[str] = field(default=(), repr=False)
    """The commands that run after the installation."""
    is_kept: bool = False
    """Whether the cluster is left running."""
    has_uplink: bool = True
    allowed_hosts: Sequence[str] = ()
    """The hosts outside the cluster that pods may reach."""

    @property
    def locations(self) -> list[str]:
        """What each `-f` names."""
        return [each.location for each in self.sources]


@dataclass(frozen=True)
class CheckOptions:
    """The arguments of `argosy check` and `Cluster.check`."""

    targets: Sequence[str] = ()
    namespace: str = "default"
    requests: Sequence[str] = field(default=(), repr=False)
    headers: Sequence[str] = field(default=(), repr=False)
    traffic: Sequence[str] = field(default=(), repr=False)
    """Commands that run again and again, beside the requests."""
    protos: Sequence[str] = ()
    steps: Sequence[StepSource] = ()
    step_until: StepSource = ""
    trust_steps: bool = False
    optional: Sequence[str] = ()
    singletons: Sequence[str] = ()
    """The workloads whose restart may interrupt requests."""
    only: Sequence[str] = ()
    accept: Sequence[str] = ()
    learnt: Sequence[str] = ()
    strict: bool = False
    """Whether risks fail the check."""
    fixes: bool = True
    jobs: int = 0
    """How many temporary clusters run scenarios, or 0 for as many as the machine has room for."""
    rate: float = 10.0
    """Requests per second, shared among all requests."""
    timeout_s: float = 10.0
    outage_s: float = 0.0
    """How long a dependency is at fault. By default, each scenario has its own."""
    recovery_timeout_s: float = 90.0
    report: str = ""
    junit: str = ""
    summary: str = ""
    installation: Installation | None = None
    file: UsedFile | None = None
    parsed_requests: Sequence[Traffic] = ()
    """The user's requests with their bodies, which `normalize` reads."""

    def normalize(self) -> CheckOptions:
        """Return the options with lists for single values, without commas and with `parsed_requests`.

        Call it only once, because a body may come from a pipe. Raises FaultError or ValueError.
        """
        lists = {name: _as_list(getattr(self, name)) for name in _LISTS}
        for name in ("optional", "singletons", "only"):
            lists[name] = [word.strip() for text in lists[name] for word in text.split(",") if word.strip()]
        lists["accept"] = [each for text in lists["accept"] for each in parse_findings(text)]
        if self.file:
            lists["accept"] += [each.finding for each in self.file.accepted if not each.is_expired]
        options = replace(self, **lists)  # type: ignore[arg-type]
        parsed = parse_requests(options.requests, options.headers, options.traffic, options.protos)
        options = replace(options, parsed_requests=parsed)
        options._validate()
        given = GivenValues()
        build_replay_command("", replace(options, file=None), given=given)
        given.remember()  # Helm's errors and the pods' logs may quote what the command hides.
        return options

    def _validate(self) -> None:
        if not self.targets and not self.installation:
            if self.file:
                raise FaultError(f"{self.file.path} names no application; add `install` or `targets`")
            raise FaultError(
                "name the application, such as helm/shop or deployment/api, or pass its chart with -f; "
                f"`argosy check --init` looks for one, and writes {FILE_NAME}"
            )
        if not 0 <= self.jobs <= (MAX_JOBS if self.installation else 1):
            raise FaultError(f"--jobs {self.jobs}: expected 1 to {MAX_JOBS} temporary clusters, which need -f")
        if len(self.parsed_requests) > MAX_REQUESTS:
            raise FaultError(f"pass at most {MAX_REQUESTS} requests")
        self.validate_numbers()
        self._validate_in_flight()
        if any(each.category is Category.STEP for each in self.selection) and not self.steps:
            raise FaultError("--only step needs --step")
        parse_steps(self.steps, self.step_until, self.trust_steps)
        Learnt.parse(self.learnt)

    def _validate_in_flight(self) -> None:
        """Reject what the traffic probe would reject only after the installation."""
        # Streams and commands limit their own rate, and the number of default requests is not known yet.
        if all(each.load is Load.SINGLE for each in self.parsed_requests):
            return
        in_flight = share_rate(self.rate, self.parsed_requests) * self.timeout_s
        if in_flight > MAX_IN_FLIGHT:
            raise FaultError(
                f"--rate {self.rate:g} with --timeout {self.timeout_s:g}s could leave {in_flight:.0f} connections "
                f"waiting for each request, and the limit is {MAX_IN_FLIGHT}; lower either of them"
            )

    def validate_numbers(self) -> None:
        """Raise FaultError if the rate or a duration is out of range."""
        if not 1 <= self.rate <= MAX_RATE:
            raise FaultError(f"--rate {self.rate:g}: expected 1 to {MAX_RATE:g} requests per second")
        if not 0 < self.timeout_s <= MAX_TIMEOUT_S:
            raise FaultError(f"--timeout must be more than 0 s and at most {MAX_TIMEOUT_S:g} s")
        if self.recovery_timeout_s <= self.timeout_s or self.outage_s < 0:
            raise FaultError("--recovery-timeout must be longer than --timeout, and --outage cannot be negative")

    @property
    def selection(self) -> list[Planned]:
        """The scenarios that `only` names. Raises FaultError for an unknown kind."""
        return list(map(parse_planned, self.only))


def _as_list(value: object) -> list[str]:
    if isinstance(value, Mapping):
        return [f"{name}: {each}" for name, each in value.items()]
    return list(value) if isinstance(value, list | tuple) else [value] if value else []  # type: ignore[list-item]


def build_replay_command(
    cluster: str,
    options: CheckOptions,
    only: Sequence[Planned] = (),
    learnt: Learnt | None = None,
    given: GivenValues | None = None,
) -> str:
    """Return the command that repeats the check, or some scenarios as they ran. `given` gets what it hides."""
    given = given or GivenValues()
    if options.file:
        return _replay_with_file(options.file, only, learnt, given, is_strict=options.strict)
    if only:
        options = replace(options, only=list(map(str, only)), strict=False)
        # An image that only a step uses would be rejected without that step.
        has_images = options.installation and options.installation.images
        if not has_images and not any(each.category is Category.STEP for each in only):
            options = replace(options, steps=(), step_until="", trust_steps=False)
    if learnt:
        options = replace(options, learnt=sorted(map(str, learnt.facts)))
    words = ["argosy", "check", *options.targets, *(["--no-config"] if os.path.exists(FILE_NAME) else [])]
    if options.installation:
        for source in options.installation.sources:
            words += list_flags(source, _SOURCE_FLAGS, settings=given.hide_settings)
        words += list_flags(options.installation, _INSTALLATION_FLAGS, setups=format_step)
    words += list_flags(
        options,
        _FLAGS,
        parsed_requests=lambda request: request.format_for_replay(given),
        headers=given.hide_header,
        steps=format_step,
        traffic=format_step,
    )
    words += ["--step-until", format_step(options.step_until)] if options.step_until else []
    return shlex.join(words) + ("" if options.installation else cluster_name_flag(cluster))


def _replay_with_file(
    file: UsedFile, only: Sequence[Planned], learnt: Learnt | None, values: GivenValues, *, is_strict: bool
) -> str:
    """Return the command as it was typed, which leaves the file's options and their secrets in their places."""
    added = [Given("--learnt", each) for each in sorted(map(str, learnt.facts if learnt else ()))]
    added += [Given("--only", str(each)) for each in only]
    dropped = {*_NOT_REPLAYED, *(each.flag for each in added), *(["--strict"] if only else [])}
    if only and is_strict:
        added.append(Given("--no-strict"))
    kept = [hide_flag(each, values) for each in file.given if each.flag not in dropped]
    return shlex.join(["argosy", "check", *(word for each in (*kept, *added) for word in each.words)])


def hide_flag(given: Given, values: GivenValues) -> Given:
    """Return a flag with placeholders for what may be secret. Raises FaultError or ValueError if it is invalid."""
    if not given.value:
        return given
    if given.flag in COMMAND_FLAGS:
        return given._replace(value=format_step(given.value))
    if given.flag in REQUEST_FLAGS:
        return given._replace(value=format_request(given.value, values))
    return (
        given._replace(value=values.hide_command(given.words)[-1]) if given.flag in ("--set", "--header") else given
    )

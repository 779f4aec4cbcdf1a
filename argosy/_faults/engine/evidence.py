"""What was observed in one scenario of `argosy check`, and what explains a failure. This is pure.

All times are Unix times. A time of None means that the event was not observed.
Workloads are named as in `deployment/api`, and pods by their names.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.findings import Cause as Cause
from argosy._diagnosis.traffic.findings import Edit as Edit
from argosy._diagnosis.traffic.findings import Fix as Fix
from argosy._diagnosis.traffic.samples import Outcome
from argosy._diagnosis.traffic.samples import Request as Request
from argosy._diagnosis.traffic.timelines import Exit as Exit
from argosy._diagnosis.traffic.timelines import PodEvent as PodEvent
from argosy._diagnosis.traffic.timelines import PodTimeline as PodTimeline
from argosy._faults.engine.learnt import Learnt
from argosy._kube.objects.types import JsonObject


class Category(StrEnum):
    """What sort of event a disturbance is. That decides which rules look for the cause of a failure."""

    CHANGE = "change"
    """Something that an administrator does on purpose, and that should lose no request."""
    STEP = "step"
    """A change of the user's own, which runs only once."""
    LOSS = "loss"
    """The sudden end of a pod, a node or a disk."""
    OUTAGE = "outage"
    """Something that the application relies on does not work for a while. Pods that restart are then replaced."""
    EXPERIMENT = "experiment"
    """A search for risks. Only its own judges are asked, because the application need not come through it."""
    CALM = "calm"
    """The time before, between and after the other scenarios."""


@dataclass(frozen=True)
class Outage:
    """What a scenario's fault is like for the application. Rules read these properties, and never its name."""

    text: str
    """It continues a sentence that begins with the name of what is at fault, as `refused connections` does."""
    name: str = ""
    """What is at fault, if the scenario has no subject."""
    ending: str = ""
    """After what the errors must end, if that is not the return of what was at fault."""
    hinders_calls: bool = False
    """Whether calls fail or wait, although no pod is replaced."""
    fails_at_once: bool = False
    """Whether calls fail without waiting, for so long that every probe shows what it makes of that."""
    keeps_waiting: bool = False
    """Whether calls get no response, on connections that work again afterwards."""
    forgets_connections: bool = False
    """Whether the open connections never work again, although nothing closes them."""
    hits_some: bool = False
    """Whether most calls still work, so that waiting for a probe to fail several times in a row is pointless."""
    fails_lookups: bool = False
    replaces_pods: bool = False
    """Whether the dependency's pods are replaced, so that clients may notice only after their return."""
    starts_pods: bool = False
    """Whether pods of the application start meanwhile, which must serve afterwards."""


NO_OUTAGE: Final = Outage("was down")
"""That of a change or a loss."""


class Symptom(StrEnum):
    """The way in which a scenario failed."""

    LOST_REQUESTS = "lost-requests"
    """Requests failed during a planned change."""
    STUCK = "stuck"
    """A planned change did not finish."""
    OUTAGE = "outage"
    """No replica served a request after the loss of a pod, a node or a zone."""
    LASTING_ERRORS = "lasting-errors"
    """Requests still failed or waited after Kubernetes had noticed a loss, or after a dependency had returned."""
    RESTARTS = "restarts"
    """A container ended, or a process was killed for lack of memory."""
    UNREADY = "unready"
    FAILED_JOB = "failed-job"
    FAILED_TEST = "failed-test"
    LOST_DATA = "lost-data"
    """The application no longer works with a dependency whose pods were replaced."""
    NEEDS_OPTIONAL = "needs-optional"
    """Requests failed without a dependency that the user marked as optional."""
    NEEDLESS_OUTAGE = "needless-outage"
    """No pod was ready without a dependency, although one served every request that was sent straight to it."""
    NOT_SERVING = "not-serving"
    """Pods that started while a dependency was down did not serve after its return."""
    STALL = "stall"
    """All answers to a request stopped for a while, although none failed."""
    SILENT = "silent"
    """Pods that had exchanged data with a dependency did not do so again."""
    NOT_RECOVERED = "not-recovered"
    """Pods stayed unready or kept crashing, or requests kept failing, until the check gave up."""
    LOST_WRITES = "lost-writes"
    """The request of `--eventually` did not come to succeed for keys that were acknowledged."""
    REPEATED_WORK = "repeated-work"
    """A call was repeated without any fault, or a response had the text of `--once` twice."""


@dataclass(frozen=True)
class Write:
    """A request with a key that was acknowledged, and what the request of `--eventually` got for that key."""

    key: str
    request: Request
    read_name: str
    seen_s: float | None = None
    """When it was last found."""
    last_read: Request | None = None
    """The latest look for it since the scenario's end."""

    @property
    def done(self) -> float:
        """When it was acknowledged."""
        return self.request.ended_s

    @property
    def is_kept(self) -> bool:
        """Whether it was found after the scenario's end."""
        return self.last_read is not None and has_found(self.last_read)


def has_found(read: Request) -> bool:
    """Return whether a look has found its key, even if the work for that was done twice."""
    return read.outcome in (Outcome.OK, Outcome.REPEATED)


@dataclass(frozen=True)
class Repeat:
    """A POST or PATCH call for a key that was like an earlier one, which its dependency had not turned down."""

    key: str
    workload: str
    dependency: str
    method: str
    sent_s: float
    """When the check sent the request with that key."""
    again_s: float
    was_answered: bool
    """Whether the earlier call got a response."""
    is_other_pod: bool
    is_idempotent: bool
    """Whether both calls had the same idempotency key."""


@dataclass(frozen=True)
class CallCount:
    """The calls and connections of one workload to one dependency in some time, and what may have caused them."""

    length_s: float
    calls: int
    pods: int
    requests: int
    looks: int
    """The requests of `--eventually`."""


@dataclass(frozen=True)
class CallGrowth:
    """How often a workload called a dependency before its fault, during it, and at the end if errors went on."""

    workload: str
    dependency: str
    usual: CallCount
    during: CallCount | None
    after: CallCount | None


@dataclass(frozen=True)
class Dependency:
    """Something that the application's workloads connect to."""

    name: str
    """A short name, such as `postgres`, which `--optional` and `--only` take."""
    users: tuple[str, ...]
    """The workloads that connect to it."""
    workload: str = ""
    """The workload that runs it. It is empty for an address outside the cluster."""
    namespace: str = ""
    services: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()
    addresses: tuple[str, ...] = ()
    """The addresses that its users connected to without faults."""
    replicas: int = 0
    """The number of its pods, with those of its peers."""
    is_optional: bool = False
    peers: tuple[str, ...] = ()
    """The other workloads behind the Service that its users call, such as other versions."""
    speaks_http: bool = False
    """Whether it was seen to be called in plain HTTP/1."""

    @property
    def workloads(self) -> tuple[str, ...]:
        """All workloads that run it."""
        return (self.workload, *self.peers) if self.workload else ()


def trace_users(dependencies: Sequence[Dependency], workloads: Collection[str]) -> set[str]:
    """Return the workloads that use some of these, directly or through others."""
    found: set[str] = set()
    for _ in dependencies:
        used = (each for each in dependencies if not {*workloads, *found}.isdisjoint(each.workloads))
        found |= {user for each in used for user in each.users}
    return found


@dataclass(frozen=True)
class Exchange:
    """The pods of one workload that kept exchanging data with one dependency."""

    workload: str
    dependency: str
    pods: tuple[str, ...]
    kept: int = 0
    """On how many long-lived connections they did. Such a connection may belong to a thread of its own."""


@dataclass(frozen=True)
class FailedJob:
    """A Job that Kubernetes has given up."""

    workload: str
    """The Job, or its CronJob."""
    at_s: float
    text: str


@dataclass(frozen=True)
class LogLine:
    """The first of some lines that differ only in their numbers."""

    workload: str
    at_s: float
    text: str
    count: int = 1


@dataclass(frozen=True)
class Aftermath:
    """The time after a loss or an outage in which errors may still show."""

    since_s: float
    until_s: float
    workloads: Collection[str]
    """Those that the fault could reach."""
    may_exit: Collection[str]


@dataclass(frozen=True)
class Period:
    """A time in which the check did nothing to the application."""

    begun_s: float
    ended_s: float
    is_installation: bool = False
    aftermath: Aftermath | None = None


@dataclass
class Evidence:
    """All that is known about one run of one scenario. Judges only read it."""

    kind: str
    """The scenario's name."""
    category: Category
    subject: str
    """What the scenario acted on: a workload, a node, a zone, a dependency's name or the user's command."""
    namespace: str
    learnt: Learnt = field(default_factory=Learnt)
    dependency: Dependency | None = None
    """The dependency that the scenario acts on."""
    outage: Outage = NO_OUTAGE

    # The scenario's action fills these in, at least the first four.
    text: str = ""
    """What was done, such as `replaced 3 pods`."""
    hit: Sequence[str] = ()
    """The pods that the scenario replaced, removed, killed or cut off, or whose dependency was at fault."""
    fault_s: float = 0.0
    """When the change or the fault began."""
    effective_s: float | None = None
    """When a fault that is held was in effect everywhere."""
    healed_s: float = 0.0
    """When the change was over, or the fault was healed."""
    ended_s: float = 0.0
    """The last moment whose requests count. By default, that is when the action returns."""
    has_recovered: bool = True
    """Whether the errors ended in time, as `Bench.recover` says."""
    noticed_s: float | None = None
    """When Kubernetes had removed the last lost pod from the endpoints, after the loss of a pod, node or zone."""
    endpoint_delay_s: float = 0.0
    """How late the changes of endpoints were published."""
    is_temporary: bool = False
    """Whether the cluster will be gone when the report is read."""
    usual_length_s: float | None = None
    """How long the fault would have lasted, if `--outage` has shortened it."""
    lost_nodes: Sequence[str] = ()
    """The nodes that were drained or lost."""
    excused: Collection[str] = ()
    """The requests that need a dependency which was lost too."""
    facts: dict[str, list[PodFacts]] = field(default_factory=dict)
    """By pod, its node's facts before the fault, before it was healed and at the end, as far as the pod existed."""
    stuck: str | None = None
    """What the change was waiting for, if it did not finish."""
    diagnosis: str = ""
    """What `argosy why` said about a change that did not finish."""
    doubt: str | None = None
    """Why the scenario cannot pass. It can still fail."""
    gap: str | None = None
    """Why it tested nothing, although that is nobody's fault. It can still fail."""
    lapse: str | None = None
    """How a fault was not in effect for all of its time. The scenario is then repeated, unless it has failed."""
    failed_tests: Mapping[str, str] = field(default_factory=dict)
    """Why `helm test` failed afterwards, by each release that had passed it before."""
    new_lines: Sequence[LogLine] = ()
    """What the pods logged for the first time, if the scenario has made a new version."""
    direct: Sequence[Request] = ()
    """The requests that went straight to a pod during the fault, because none of its workload was ready."""
    has_guessed_requests: bool = False
    """Whether the check has chosen those itself."""
    own: Any = None
    """What only this scenario observes, in the type that its `Scenario.facts` names. Read it with `read_own`."""

    periods: Sequence[Period] = ()
    """If the run is about the time without faults, the parts of it between `fault_s` and `ended_s`."""

    # The check adds these afterwards.
    targets: Collection[str] = ()
    """The workloads whose dependencies are known."""
    failed_jobs: Sequence[FailedJob] = ()
    busy: Sequence[tuple[float, float]] = ()
    """When this machine was overloaded or stood still."""
    requests: Sequence[Request] = ()
    """The requests from shortly before `fault_s` until `ended_s`, in the order in which they were sent."""
    request_timeout_s: float = 0.0
    """How long the check waited for each response."""
    serving: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The workloads behind the Service that each request goes to, by the request's name."""
    pods: Sequence[PodTimeline] = ()
    """The pods of the application and of its dependencies that existed during the scenario."""
    health_requests: Collection[str] = ()
    """The requests for a readiness probe's path."""
    workloads: Mapping[str, JsonObject] = field(default_factory=dict)
    """The workloads as they were before the scenario, or after it in the case of the user's step."""
    pdbs: Sequence[JsonObject] = ()
    """The namespace's PDBs with their status, as they were before the scenario."""
    services: Sequence[JsonObject] = ()
    nodes: Sequence[JsonObject] = ()
    dependencies: Sequence[Dependency] = ()
    baseline: Sequence[Request] = ()
    """The requests that were sent without any fault, at the start of the check."""
    earlier: Sequence[Evidence] = ()
    """The scenarios that ran before this one, on the same manifests."""
    workers: Collection[str] = ()
    """The workloads that no request reaches, not even through another."""
    singletons: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The requests that need each of the workloads that the user has declared singletons."""
    max_downtimes_s: Mapping[str, float] = field(default_factory=dict)
    """For how long a singleton may have no serving pod, if the user has set a limit."""
    trouble: str | None = None
    """What was still wrong at the end, if the application had not recovered."""
    last_words: Mapping[str, str] = field(default_factory=dict)
    """The last line that a crashed container logged, by the name of each pod that had not recovered."""
    data_at_risk: str | None = None
    """Why the dependency whose pods the scenario has replaced may have lost its data."""
    exchanges: Sequence[Exchange] = ()
    """Those before the fault."""
    resumed: Sequence[Exchange] | None = None
    """Those after the recovery, or None if they were not measured."""
    writes: Sequence[Write] = ()
    """Those that were acknowledged since the application was last disturbed, until it had recovered."""
    doubled: Sequence[Write] = ()
    """The writes for which a response had the text of `--once` several times."""
    repeats: Sequence[Repeat] = ()
    calls: Sequence[CallGrowth] = ()
    """Those of an outage, unless its action has counted them itself."""
    stall_s: float = 0.0
    """The longest time for which the check got no CPU."""
    is_overloaded: bool = False

    def read_own[Facts](self, kind: type[Facts]) -> Facts:
        """Return the scenario's own facts. Raises TypeError if its action has left none of this type."""
        if not isinstance(self.own, kind):
            raise TypeError(f"the evidence of {self.kind} has no {kind.__name__}")
        return self.own

    @property
    def is_drain(self) -> bool:
        """Whether the pods were moved off a node on purpose."""
        return self.category is Category.CHANGE and bool(self.lost_nodes)

    @property
    def is_change(self) -> bool:
        """Whether it was something that somebody does on purpose, and that should lose no request."""
        return self.category in (Category.CHANGE, Category.STEP)

    @property
    def is_blocked(self) -> bool:
        """Whether a drain could not even begin, which the objects alone prove."""
        return self.stuck is not None and self.is_drain and not self.hit

    @property
    def unhindered_s(self) -> float:
        """Since when no fault has kept a container from running."""
        return self.fault_s if self.is_change else self.healed_s

    def is_lone_backend(self, workload: str) -> bool:
        """Return whether a workload is the only pod of a dependency, and gets no requests from the check itself."""
        is_entry = any(workload in each for each in self.serving.values())
        return not is_entry and any(each.workload == workload and each.replicas == 1 for each in self.dependencies)

    def list_sent(self, since_s: float | None = None, until_s: float | None = None) -> list[Request]:
        """Return the requests that were sent between two times, by default those of the whole scenario."""
        until_s = until_s or self.ended_s
        if since_s:
            return [each for each in self.requests if since_s <= each.sent_s <= until_s]
        return [each for each in self.requests if each.ended_s >= self.fault_s and each.sent_s <= until_s]

    def list_hit_workloads(self) -> set[str]:
        """Return the workloads of the pods that were hit, and those of the dependency if it is in the namespace."""
        is_own = self.dependency is not None and self.dependency.namespace == self.namespace
        dependency = self.dependency.workloads if self.dependency and is_own else ()
        return {*(each.workload for each in self.pods if each.name in self.hit), *dependency}

    def list_restarted(self, *, but: Collection[str] = ()) -> list[str]:
        """Return the pods that the fault concerned, and in which a container ended before any deletion.

        `but` has workloads to leave out.
        """
        return [
            each.name
            for each in self.pods
            if each.name in self.hit
            and each.workload not in but
            and any(self.fault_s <= end.at_s < (each.deleted_s or self.ended_s + 1.0) for end in each.exits)
        ]


@dataclass(frozen=True)
class Failure:
    """One way in which a scenario failed, with the observations that count against the application."""

    symptom: Symptom
    text: str
    """What happened, such as `19 of 351 requests failed`."""
    requests: Sequence[Request] = ()
    pods: Sequence[str] = ()
    """The pods that restarted, did not serve or did not leave."""
    is_certain: bool = False
    """Whether the objects alone prove it, so that neither chance nor load can have caused it."""
    is_lasting: bool = False
    """Whether it was watched for so long that a moment of load cannot explain it."""
    writes: Sequence[Write] = ()
    exits: Mapping[str, Exit] = field(default_factory=dict)
    """The first end that counts in each of its pods."""
    workload: str = ""
    """The one that it is about, if it is about just one."""

    @property
    def size(self) -> int:
        """How many keys, requests or pods it concerns."""
        return len(self.writes or self.requests or self.pods) or 1


def is_since(request: Request, since_s: float) -> bool:
    """Return whether a request was sent since a time, or is the run of a command that went on until after it."""
    return (request.ended_s if request.is_command else request.sent_s) >= since_s

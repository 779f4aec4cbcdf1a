"""What a kubelet has observed of a pod: its listeners, connections and DNS lookups, and its failing containers.

    facts = await fetch_pod_facts(client, "shop", "api-0")
    for each in facts.failing_connections(): print(each.address, each.port, each.outcome)

`argosy why` and `argosy check` use these facts instead of guessing from logs. They are requested as an option of the
pod's `log` subresource, so that reading them needs exactly the permission to read that pod's logs.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal

from argosy._diagnosis.exec_problem import ExecProblem
from argosy._diagnosis.pod_trace import Trace
from argosy._diagnosis.refusals import Refusals
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy._sdk.client import Client

FACTS_OPTION: Final = "argosyFacts"
"""The query parameter of `pods/log` that requests the facts instead of the log."""
FACTS_PATH: Final = "podFacts"
"""The first segment of the kubelet's path `/podFacts/NAMESPACE/POD`."""
FACTS_SOCKET: Final = "/run/argosy/facts.sock"
"""Where in a node its kubelet sends a `PodReport` about each pod to whoever connects."""

type Protocol = Literal["TCP", "UDP"]
type ConnectionOutcome = Literal["connected", "refused", "unanswered", "unreachable"]
type LookupOutcome = Literal["resolved", "no such name", "server failure", "no response"]
type FactKind = Literal["sockets", "connections", "lookups"]
"""`sockets` stands for both `PodFacts.listeners` and `PodFacts.open_connections`."""
FACT_KINDS: Final[tuple[FactKind, ...]] = ("sockets", "connections", "lookups")
_LOOPBACKS: Final = ("127.0.0.1", "::1")


@dataclass(frozen=True)
class Listener:
    """A socket that accepts connections or datagrams now."""

    protocol: Protocol
    address: str
    """`0.0.0.0` means every IPv4 address. `::` means every IPv6 address, and usually every IPv4 address too."""
    port: int
    container: str = ""
    """The container that holds the socket, if it is known."""


@dataclass(frozen=True)
class OpenConnections:
    """The TCP connections that the pod has opened to one destination and still holds, however old they are."""

    address: str
    """The address that the program dialled, such as a ClusterIP."""
    port: int
    count: int
    container: str = ""
    idle_times: dict[str, float] = field(default_factory=dict, compare=False)
    """For how many seconds the busiest of them have exchanged no data, by an ID of each, if the kernel says so."""


@dataclass(frozen=True)
class Connections:
    """The pod's attempts to connect to one destination that had the same outcome. Times are Unix times."""

    protocol: Protocol
    """UDP has no handshake, so it appears only as `refused` or `unreachable`."""
    address: str
    """The address that the program dialled, such as a ClusterIP or 127.0.0.1."""
    port: int
    outcome: ConnectionOutcome
    count: int
    first_s: float
    last_s: float

    @property
    def subject(self) -> tuple[str, str, int]:
        """What was attempted."""
        return self.protocol, self.address, self.port


@dataclass(frozen=True)
class Lookups:
    """The pod's DNS lookups of one name that had the same outcome. Times are Unix times."""

    name: str
    """The name in lower case, without the domains that the search path added, and without a final dot."""
    outcome: LookupOutcome
    count: int
    first_s: float
    last_s: float
    full_name: str = ""
    """The name that resolved, such as `db.shop.svc.cluster.local`."""
    addresses: tuple[str, ...] = ()
    """The addresses in the latest response."""
    server: str = ""
    """The address of the DNS server that was last queried."""

    @property
    def subject(self) -> str:
        """What was attempted."""
        return self.name


@dataclass(frozen=True)
class ProbeResponse:
    """The response with which an HTTP or exec probe last failed."""

    status: int
    """The HTTP status, or the command's exit code."""
    first_line: str
    """The first line of text in an HTTP body, or the title of an HTML page."""


@dataclass(frozen=True)
class ContainerFacts:
    """What a kubelet has found out about a failing container."""

    exec_problem: ExecProblem | None = None
    """What kept the program of its last finished run from starting."""
    hidden_files: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """Some of the image's files that each volume hides, by its `mountPath`."""
    probe_responses: dict[str, ProbeResponse] = field(default_factory=dict)
    """By the kind of probe, such as `readiness`."""
    oom_kills: int = 0
    """How many of its processes the OOM killer has killed in its current run."""


@dataclass(frozen=True)
class Usage:
    """What a running container uses now."""

    run: str
    """The container's ID."""
    anonymous_bytes: int
    mapped_bytes: int
    """How much private memory its processes have mapped for writing, whether they have touched it or not."""
    threads: int
    descriptors: int
    """Those of the process that has the most."""
    descriptor_limit: int
    """That process's soft limit, or 0 if it has none."""


@dataclass(frozen=True)
class PodFacts:
    """A kubelet's facts about one pod. Connections and lookups outlive containers, and the latest come first."""

    listeners: tuple[Listener, ...] = ()
    open_connections: tuple[OpenConnections, ...] = ()
    connections: tuple[Connections, ...] = ()
    lookups: tuple[Lookups, ...] = ()
    listeners_when_killed: dict[str, tuple[Listener, ...]] = field(default_factory=dict)
    """What each container listened on when the kubelet last killed it for a failed probe, by container name."""
    now_s: float = 0.0
    """The node's time when it responded."""
    is_sampled: bool = False
    """Whether attempts were missed, because the pod made too many or the kubelet restarted."""
    lacking: dict[FactKind, str] = field(default_factory=dict)
    """The kinds of facts that are unavailable, each with the reason. Their empty lists prove nothing."""
    trace: Trace | None = None
    """The pod's latest trace by `argosy why --trace`."""
    containers: dict[str, ContainerFacts] = field(default_factory=dict)
    """The facts about those containers of which there are any, by name."""
    refusals: tuple[Refusals, ...] = ()
    """The requests for which the pod still lacks the permission. The API server adds them."""
    usage: dict[str, Usage] = field(default_factory=dict, compare=False)
    """By the name of each running container, if the node can measure it."""

    @classmethod
    def unavailable(cls, reason: str) -> PodFacts:
        """Return facts of which every kind is lacking for this reason."""
        return cls(lacking=dict.fromkeys(FACT_KINDS, reason))

    def of_container(self, name: str) -> ContainerFacts:
        """Return the facts about one container, which are empty if there are none."""
        return self.containers.get(name) or ContainerFacts()

    def failing_connections(self) -> list[Connections]:
        """Return the latest failure for each destination that the pod has not reached since, the latest first."""
        reached_s: dict[tuple[str, str, int], float] = {}
        for each in self.connections:
            if each.outcome == "connected":
                # A program that dials `localhost` tries both loopback addresses, of which one may fail.
                for address in _LOOPBACKS if each.address in _LOOPBACKS else (each.address,):
                    reached_s.setdefault((each.protocol, address, each.port), each.last_s)
        latest = {each.subject: each for each in reversed(self.connections)}
        return [
            each
            for each in self.connections
            if each is latest[each.subject] and each.last_s > reached_s.get(each.subject, float("-inf"))
        ]

    def failing_lookups(self) -> list[Lookups]:
        """Return the latest failure for each name that has not resolved since, the latest first."""
        latest = {each.name: each for each in reversed(self.lookups)}
        return [each for each in self.lookups if each.outcome != "resolved" and each is latest[each.name]]


@dataclass(frozen=True)
class PodReport:
    """A pod's facts for a recording."""

    pod: str
    """The pod's `namespace/name`."""
    uid: str
    ready: tuple[str, ...]
    """The result of `list_ready_containers` at that time. The facts lack the listeners of any that came later."""
    facts: PodFacts


def list_ready_containers(pod: JsonObject) -> tuple[str, ...]:
    """Return each ready container of a pod as `NAME/RESTART_COUNT`."""
    statuses = meta.status(pod).get("containerStatuses") or ()
    return tuple(f"{each.get('name')}/{each.get('restartCount', 0)}" for each in statuses if each.get("ready"))


async def fetch_pod_facts(client: Client, namespace: str, name: str) -> PodFacts:
    """Return the facts about a pod that is bound to a node. `lacking` says so if the cluster does not report them.

    Raises ApiError, with code 403 if the caller may not read the pod's logs, and 404 if the pod does not exist.
    """
    import msgspec

    # Another API server ignores the option. With `tailLines=0` it then returns no log, which could pass for facts.
    path = f"/api/v1/namespaces/{namespace}/pods/{name}/log"
    response = await client.request("GET", path, params={FACTS_OPTION: "true", "tailLines": 0})
    if response.status == 404 and b'"pods/log"' in response.body:
        return PodFacts.unavailable("the pod's kubelet does not report them")
    if response.status != 400:  # Another API server rejects the request if it cannot choose a container's log.
        response.raise_for_status()
    try:
        if response.status == 200:
            return msgspec.json.decode(response.body, type=PodFacts)
    except ValueError:
        pass
    return PodFacts.unavailable("only the nodes of Argosy 0.8 or later report them")

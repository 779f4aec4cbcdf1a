"""The requests and pods of a period in which requests were lost, with the lookups that the rules share."""

import bisect
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.findings import Cause
from argosy._diagnosis.traffic.samples import Outcome, Request
from argosy._diagnosis.traffic.timelines import PodTimeline
from argosy._kube.objects import meta, selectors
from argosy._kube.objects.types import JsonObject

SLACK_S: Final = 0.5
"""How much later than a request a watch may report what happened to its pod."""
PROXY_LAG_S: Final = 1.5
"""How long a proxy may go on using an endpoint that an EndpointSlice no longer lists."""


class Explained(NamedTuple):
    """A cause, and the lost requests that it accounts for."""

    cause: Cause
    requests: Sequence[Request]


@dataclass(frozen=True)
class Loss:
    """A period in which a fault took some nodes, or killed some pods."""

    begun_s: float
    ended_s: float
    nodes: Collection[str] = ()
    pods: Collection[str] = ()


@dataclass(frozen=True)
class Scene:
    """What was observed in one namespace. Workloads are named as in `deployment/api`, and times are Unix times."""

    begun_s: float
    requests: Sequence[Request]
    """All requests, in the order in which they were sent."""
    pods: Sequence[PodTimeline]
    serving: Mapping[str, Sequence[str]]
    """The workloads that each request goes to, by the request's name."""
    workloads: Mapping[str, JsonObject]
    services: Sequence[JsonObject] = ()
    pdbs: Sequence[JsonObject] = ()
    nodes: Sequence[JsonObject] = ()
    upstream: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The workloads that each workload was seen to connect to."""
    losses: Sequence[Loss] = ()
    endpoint_delay_s: float = 0.0
    is_temporary: bool = False
    """Whether it was a check's own cluster, against which no command can be run afterwards."""
    possible_singletons: Collection[str] = ()
    """The workloads that the user of a check could declare singletons, and has not."""

    def advise_log(self, pod: PodTimeline, *flags: str) -> str:
        """Return a sentence that says how to read a pod's log, with these flags of kubectl."""
        if self.is_temporary:
            return "Its log should say why: add --keep to the replay command to read it."
        return f"Run `{' '.join(['kubectl logs -n', meta.namespace(pod.pod), pod.name, *flags])}` to see why."

    def pods_of(self, workload: str) -> list[PodTimeline]:
        """Return every pod that a workload has had."""
        return [pod for pod in self.pods if pod.workload == workload]

    def find_pod(self, request: Request) -> PodTimeline | None:
        """Return the pod that a request went to. Of a StatefulSet's namesakes, that is the last to be published."""
        named = self._pods_by_name.get(request.pod, [])
        published = [pod for pod in named if any(is_up and at_s <= request.ended_s for at_s, is_up in pod.endpoint)]
        return published[-1] if published else next(iter(named), None)

    def list_upstream(self, request: Request) -> list[str]:
        """Return the workloads that a request's own connect to, directly or through others."""
        own = self.serving.get(request.name, ())
        found = list(own)
        for workload in found:
            found += sorted(set(self.upstream.get(workload, ())) - set(found))
        return found[len(own) :]

    def find_loss(self, pod: PodTimeline, at_s: float) -> Loss | None:
        """Return the loss that had taken a pod at this time, if any."""
        for loss in self.losses:
            is_hit = pod.node in loss.nodes or pod.name in loss.pods
            if is_hit and (pod.created_s or 0.0) <= loss.begun_s <= at_s <= loss.ended_s:
                return loss
        return None

    def list_successes(self, pod: PodTimeline, name: str, after_s: float, before_s: float) -> list[float]:
        """Return when the requests of this name that a pod served were sent, within a period."""
        times = self._successes.get((pod.name, name), [])
        return times[bisect.bisect_left(times, after_s) : bisect.bisect(times, before_s)]

    def is_general(self, request: Request) -> bool:
        """Return whether an undisturbed pod failed the same request in the same way at about the same time.

        The failure then says nothing about its own pod, even if that was starting or stopping.
        """
        second = int(request.sent_s)
        return any(
            (request.name, request.outcome, request.status, second + step) in self._undisturbed_failures
            for step in (-1, 0, 1)
        )

    def find_serving_containers(self, pod: PodTimeline) -> list[JsonObject]:
        """Return the containers with a port that a Service targets, or else those with any port, or else all."""
        containers, targets = meta.spec(pod.pod)["containers"], self.list_target_ports(pod)
        with_ports = [each for each in containers if each.get("ports")]
        targeted = [
            each
            for each in with_ports
            if any(port["containerPort"] in targets or port.get("name") in targets for port in each["ports"])
        ]
        return targeted or with_ports or list(containers)

    def list_target_ports(self, pod: PodTimeline) -> list[int | str]:
        """Return the numbers or names of a pod's ports that Services target."""
        ports = (port for service in self.list_services(pod) for port in meta.spec(service).get("ports") or ())
        return [port.get("targetPort") or port["port"] for port in ports]

    def list_services(self, pod: PodTimeline) -> list[JsonObject]:
        """Return the Services that select a pod."""
        return [each for each in self.services if is_selected(pod.pod, each)]

    def list_pdbs(self, pod: PodTimeline) -> list[JsonObject]:
        """Return the PDBs that select a pod."""
        found = ((each, selectors.from_label_selector(meta.spec(each).get("selector"))) for each in self.pdbs)
        return [each for each, selector in found if selector.matches(meta.labels(pod.pod))]

    def count_replicas(self, workload: str) -> int:
        """Return the number of pods that a workload should have."""
        existing = sum(pod.existed(self.begun_s) for pod in self.pods_of(workload))
        return int(meta.spec(self.workloads.get(workload, {})).get("replicas", existing))

    @cached_property
    def longest_success_s(self) -> float:
        """How long the slowest request that succeeded took."""
        return max(
            (each.latency_s for each in self.requests if not each.has_failed and not each.failed_pods), default=0.0
        )

    @cached_property
    def _pods_by_name(self) -> dict[str, list[PodTimeline]]:
        return group(sorted(self.pods, key=lambda pod: pod.created_s or 0.0), lambda pod: pod.name)

    @cached_property
    def _successes(self) -> dict[tuple[str, str], list[float]]:
        served = group((each for each in self.requests if not each.has_failed), lambda each: (each.pod, each.name))
        return {key: [each.sent_s for each in requests] for key, requests in served.items()}

    @cached_property
    def _undisturbed_failures(self) -> set[tuple[str, Outcome, int, int]]:
        return {
            (each.name, each.outcome, each.status, int(each.sent_s))
            for each in self.requests
            if each.has_failed and (pod := self.find_pod(each)) and self._is_undisturbed(pod, each)
        }

    def _is_undisturbed(self, pod: PodTimeline, request: Request) -> bool:
        until_s = request.ended_s + PROXY_LAG_S
        started_s = max((at_s for at_s, _ in pod.starts if at_s <= until_s), default=0.0)
        is_warm = started_s < self.begun_s or self.list_successes(pod, request.name, started_s, request.sent_s - 1.0)
        has_exited = any(started_s < each.at_s <= until_s for each in pod.exits)
        return bool(is_warm) and pod.existed(until_s) and not has_exited and not self.find_loss(pod, until_s)


def is_selected(pod: JsonObject, service: JsonObject) -> bool:
    """Return whether a Service selects a pod of its namespace."""
    wanted = (meta.spec(service).get("selector") or {}).items()
    return bool(wanted) and wanted <= meta.labels(pod).items()


def group[T, K](items: Iterable[T], key: Callable[[T], K]) -> dict[K, list[T]]:
    """Group items by a key, keeping their order."""
    groups: dict[K, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return dict(groups)


def shorten(workload: str) -> str:
    """Return a workload's name without its kind."""
    return workload.rpartition("/")[2]


def format_seconds(seconds: float) -> str:
    """Format a measured duration, such as `0.1 s` or `12 s`."""
    return f"{max(0.1, seconds):.1f} s" if seconds < 10 else f"{seconds:.0f} s"


def format_errors(requests: Iterable[Request]) -> str:
    """Count requests by their error, as in `12 HTTP 502, 1 timed out`."""
    return ", ".join(f"{count} {error}" for error, count in Counter(each.error for each in requests).most_common(3))

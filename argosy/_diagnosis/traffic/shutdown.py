"""Explains the requests that were lost because a pod was shutting down.

A deletion starts two things at once: the kubelet runs the preStop hooks and sends SIGTERM, and the pod leaves the
endpoints. Requests are lost if the first is faster, or if the program drops the requests that it has accepted.
"""

import math
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy._diagnosis.traffic import availability, patches
from argosy._diagnosis.traffic.findings import Cause
from argosy._diagnosis.traffic.samples import Outcome, Request
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, SLACK_S, Explained, Scene, format_seconds, group, shorten
from argosy._diagnosis.traffic.timelines import Exit, PodTimeline
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

KILLED: Final = 137
MARGIN_S: Final = 2.5
"""What a preStop sleep gets beyond the time that it was seen to need."""
HANDLE_SIGTERM: Final = (
    "On SIGTERM, stop accepting connections, finish the requests in flight, close idle connections, and exit."
)
PASS_SIGTERM: Final = (
    f"{HANDLE_SIGTERM} A container's first process gets no default action for SIGTERM, and a shell does not pass it "
    "on. If a shell or a script starts the server, it must do so with `exec`."
)


@dataclass(frozen=True)
class Stop:
    """How one pod shut down."""

    pod: PodTimeline
    containers: Sequence[JsonObject]
    """Those that serve or that exited while the pod was an endpoint. The first is the first to get SIGTERM."""
    deleted_s: float
    sigterm_s: float
    """The earliest time at which SIGTERM can have come, or a hook can have stopped the program."""
    removed_s: float
    """When it left the endpoints."""
    exit: Exit | None
    broken_hooks: Collection[str]
    """The containers whose preStop hooks did not do their work."""

    @property
    def has_failed_hook(self) -> bool:
        return self.containers[0]["name"] in self.broken_hooks

    @property
    def grace_s(self) -> int:
        return patches.read_grace_s(self.pod)

    @property
    def was_killed(self) -> bool:
        """Whether the kubelet sent SIGKILL at the end of the grace period."""
        if self.exit is None or self.exit.code != KILLED or self.exit.reason == "OOMKilled":
            return False
        return self.exit.at_s >= self.deleted_s + self.grace_s - 1.0

    @property
    def subject(self) -> str:
        """The workload's name, with the container's if there are several."""
        name, has_several = shorten(self.pod.workload), len(meta.spec(self.pod.pod)["containers"]) > 1
        return f"container {self.containers[0]['name']} of {name}" if has_several else name

    def measure_work_s(self, request: Request) -> float:
        """Return for how long the pod had a request. Its latency may also include a retry after the exit."""
        return min(request.ended_s, self.exit.at_s if self.exit else math.inf) - request.sent_s

    def describe_time(self, at_s: float) -> str:
        """Say how long after SIGTERM something happened, or after the deletion if a hook hides when that came."""
        hook = patches.read_pre_stop(self.containers[0])
        if hook and "sleep" not in hook:
            return f"{format_seconds(at_s - self.deleted_s)} after its deletion began"
        return f"{format_seconds(at_s - self.sigterm_s)} after SIGTERM"


Hits = Sequence[tuple[Stop, Request]]
Writer = Callable[[Scene, Hits], Cause]


def read_stop(scene: Scene, pod: PodTimeline) -> Stop | None:
    """Return how a pod shut down, or None if it was not deleted gracefully."""
    if (deleted_s := pod.deleted_s) is None or scene.find_loss(pod, deleted_s + SLACK_S):
        return None
    if pod.grace_s == 0 and meta.spec(pod.pod).get("terminationGracePeriodSeconds") != 0:
        return None
    last_s = max((each.ended_s for each in scene.requests[-1:]), default=deleted_s)
    removed_s = next((at_s for at_s, is_up in pod.endpoint if not is_up and at_s >= deleted_s - SLACK_S), last_s)
    exits = {each.container: each for each in pod.exits if each.at_s >= deleted_s - SLACK_S}
    own = meta.spec(pod.pod)["containers"]
    failed = {each["name"] for each in own if _is_hook_broken(pod, each, deleted_s, exits.get(each["name"]))}

    def delay_s(container: JsonObject) -> float:
        sleep_s = 0.0 if container["name"] in failed else patches.read_pre_stop_sleep_s(container, first=True)
        lived_s = exits[container["name"]].at_s - deleted_s if container["name"] in exits else math.inf
        return min(sleep_s, patches.read_grace_s(pod), lived_s)

    containers = scene.find_serving_containers(pod)
    for each in meta.spec(pod.pod)["containers"]:
        if each not in containers and each["name"] in exits and exits[each["name"]].at_s < removed_s + PROXY_LAG_S:
            containers.append(each)
    containers.sort(key=delay_s)
    name = containers[0]["name"]
    return Stop(pod, containers, deleted_s, deleted_s + delay_s(containers[0]), removed_s, exits.get(name), failed)


def _is_hook_broken(pod: PodTimeline, container: JsonObject, deleted_s: float, ended: Exit | None) -> bool:
    """Return whether a preStop hook failed before it had done its work.

    The kubelet also reports a hook as failed if it outlasts the grace period, or the server that it has stopped.
    """
    events = (each for each in pod.events if each.reason == "FailedPreStopHook")
    failed_s = min((each.at_s for each in events if each.container == container["name"]), default=math.inf)
    if failed_s >= deleted_s + patches.read_grace_s(pod):
        return False
    if sleep_s := patches.read_pre_stop_sleep_s(container, first=True):
        return failed_s < deleted_s + sleep_s - SLACK_S
    # Only a command runs in the container, and so ends with it. An exit's time may be a second late.
    return "exec" not in patches.read_pre_stop(container) or ended is None or failed_s < ended.at_s - 1.0


def explain_stopping_pods(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that went to a pod that was shutting down."""
    stops = {id(pod): read_stop(scene, pod) for pod in scene.pods}
    hits = []
    for request in (each for each in lost if not scene.is_general(each)):
        # An ingress may have spent the request's time on a stopped pod before it tried the last one.
        tried = (scene.find_pod(replace(request, pod=name)) for name in (request.pod, *request.failed_pods))
        stopping = (
            stop for pod in tried if (stop := stops.get(id(pod))) and request.ended_s >= stop.sigterm_s - SLACK_S
        )
        hits += [(stop, request) for stop in stopping][:1]
    for same in group(hits, lambda hit: hit[0].pod.workload).values():
        by_writer = group(same, lambda hit: _choose_writer(*hit))
        by_writer.pop(None, None)
        if _describe_early_stop in by_writer:
            # A pod that stops too early also cuts the odd short request, and the same sleep cures that.
            for writer in (_describe_cut_requests, _describe_kept_connections):
                if all(request.latency_s < 1.0 for _, request in by_writer.get(writer, ())):
                    by_writer[_describe_early_stop] += by_writer.pop(writer, [])
            # No sleep helps a pod that has no successor yet. The rule for gaps explains its requests.
            by_stop = group(by_writer.pop(_describe_early_stop), lambda hit: id(hit[0])).values()
            if early := [hit for own in by_stop if not _leaves_lasting_gap(scene, own[0][0]) for hit in own]:
                by_writer = {_describe_early_stop: early, **by_writer}
        for found, own in by_writer.items():
            assert found is not None
            yield Explained(found(scene, own), [request for _, request in own])


def explain_stopping_upstream(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that failed while a pod further along their way had stopped, but was still an endpoint."""
    stops = [stop for pod in scene.pods if (stop := read_stop(scene, pod)) and stop.sigterm_s < stop.removed_s]
    hits = []
    for request in lost:
        workloads = [*(() if request.pod else scene.serving.get(request.name, ())), *scene.list_upstream(request)]
        for stop in stops:
            overlaps = stop.sigterm_s - SLACK_S <= request.ended_s and request.sent_s <= stop.removed_s + PROXY_LAG_S
            if (
                overlaps
                and stop.pod.workload in workloads
                and stop.exit
                and stop.exit.at_s < stop.removed_s + SLACK_S
            ):
                hits.append((stop, request))
                break
    # Coincidence in time is all that links these, so it must hold for nearly every request.
    if len(hits) >= 0.9 * len(lost):
        for same in group(hits, lambda hit: hit[0].pod.workload).values():
            yield Explained(_describe_early_stop(scene, same), [request for _, request in same])


def _leaves_lasting_gap(scene: Scene, stop: Stop) -> bool:
    """Return whether a pod's deletion left its workload without a pod, for a reason that no patch removes."""
    gaps = availability.find_gaps(scene, stop.pod.workload)
    own = (each for each in gaps if abs(each.begun_s - stop.deleted_s) <= PROXY_LAG_S)
    return any((cause := availability.describe_gap(scene, each)) and not cause.fix for each in own)


def _choose_writer(stop: Stop, request: Request) -> Writer | None:
    exit_s = stop.exit.at_s if stop.exit else math.inf
    ended_with_exit = request.outcome is not Outcome.TIMED_OUT and abs(request.ended_s - exit_s) <= PROXY_LAG_S
    if request.sent_s < stop.sigterm_s - 0.1 or (ended_with_exit and request.sent_s < exit_s - 1.0):
        if request.outcome is Outcome.TIMED_OUT and request.ended_s < exit_s:
            return None
        return (
            _describe_kill if stop.was_killed and request.ended_s >= exit_s - PROXY_LAG_S else _describe_cut_requests
        )
    if request.sent_s <= stop.removed_s + PROXY_LAG_S and stop.sigterm_s < stop.removed_s + PROXY_LAG_S:
        return _describe_early_stop
    if request.is_reused:
        return _describe_kill if stop.was_killed else _describe_kept_connections
    return None


def _describe_early_stop(scene: Scene, hits: Hits) -> Cause:
    stop, first = min(hits, key=lambda hit: (hit[0].exit is None, hit[1].sent_s - hit[0].sigterm_s))
    pod, sleep_s = stop.pod, patches.read_pre_stop_sleep_s(stop.containers[0])
    lag_s = max(each.removed_s - each.deleted_s for each, _ in hits)
    still = f"was still an endpoint for {format_seconds(stop.removed_s - stop.deleted_s)} after its deletion began"
    if stop.was_killed:
        what = f"was killed when its grace period of {stop.grace_s} s ended"
    elif stop.exit and stop.exit.at_s <= min(stop.removed_s, first.sent_s + 1.0):
        what = f"exited {stop.describe_time(stop.exit.at_s)}"
    else:
        what = f"stopped serving {stop.describe_time(first.sent_s)}"
    if sleep_s >= max(stop.grace_s, lag_s + 1.0) and first.ended_s >= stop.deleted_s + stop.grace_s - SLACK_S:
        text = f"{stop.subject} {what}, and {still}: its grace period cuts short its preStop sleep of {sleep_s:g} s"
        return _blame_grace_period(stop, text, sleep_s + scene.longest_success_s)
    sleep_s = patches.read_pre_stop_sleep_s(stop.containers[0], first=True)
    needed_s = max(lag_s + scene.longest_success_s + MARGIN_S, sleep_s + 1.0 if not stop.has_failed_hook else 0.0)
    short = [
        each
        for each in stop.containers
        if each is stop.containers[0] or patches.read_pre_stop_sleep_s(each, first=True) < lag_s + 1
    ]
    fix, advice = patches.fix_pre_stop(pod, short, needed_s, broken=stop.broken_hooks), ""
    if not fix:
        how = "Let its preStop hook first wait" if patches.read_pre_stop(short[0]) else "Add a preStop sleep"
        advice = f"{how} for {math.ceil(needed_s)} s, so that it serves until no proxy uses it."
    if stop.has_failed_hook:
        text = f"the preStop hook of {stop.subject} failed, so it {what}, and {still}"
        return Cause("pre-stop-fails", pod.workload, text, advice, fix)
    hook = "it has no preStop hook"
    if patches.read_pre_stop(stop.containers[0]):
        hook = (
            f"its preStop hook sleeps for only {sleep_s:g} s" if sleep_s else "its preStop hook does not sleep first"
        )
    text = f"{stop.subject} {what}, and {still}: {hook}"
    return Cause("exits-while-endpoint", pod.workload, text, PASS_SIGTERM if stop.was_killed else advice, fix)


def _describe_cut_requests(scene: Scene, hits: Hits) -> Cause:
    stop, longest = max(hits, key=lambda hit: hit[1].latency_s)
    what = f"dropped them {stop.describe_time(longest.ended_s)}"
    if stop.exit and stop.exit.at_s <= longest.ended_s + PROXY_LAG_S:
        what = f"exited (code {stop.exit.code}) {stop.describe_time(min(stop.exit.at_s, longest.ended_s))}"
    text = f"{stop.subject} did not finish {pluralize(len(hits), 'request')} in flight: it {what}"
    lag_s = max(each.removed_s - each.deleted_s for each, _ in hits)
    needed_s = lag_s + max(scene.longest_success_s, stop.measure_work_s(longest)) + MARGIN_S
    # No sleep helps if requests keep arriving on connections that were opened before.
    helps = needed_s > patches.read_pre_stop_sleep_s(stop.containers[0]) and all(
        request.sent_s <= each.removed_s + PROXY_LAG_S for each, request in hits
    )
    fix = None
    if helps and not _leaves_lasting_gap(scene, stop):
        fix = patches.fix_pre_stop(stop.pod, stop.containers, needed_s, broken=stop.broken_hooks)
    return Cause("cuts-requests-in-flight", stop.pod.workload, text, HANDLE_SIGTERM, fix)


def _describe_kill(scene: Scene, hits: Hits) -> Cause:
    stop, last = max(hits, key=lambda hit: hit[1].sent_s - hit[0].sigterm_s)
    killed = f"was killed when its grace period of {stop.grace_s} s ended"
    if last.sent_s > max(stop.sigterm_s, stop.removed_s) + PROXY_LAG_S:
        text = f"{stop.subject} did not stop on SIGTERM: it still took requests {stop.describe_time(last.sent_s)}"
        return Cause("ignores-sigterm", stop.pod.workload, f"{text}, and {killed}", PASS_SIGTERM)
    longest_s = max(scene.longest_success_s, *(each.measure_work_s(request) for each, request in hits))
    sleep_s = patches.read_pre_stop_sleep_s(stop.containers[0])
    text = (
        f"{stop.subject} {killed}, with {pluralize(len(hits), 'request')} in flight: requests take up to "
        f"{format_seconds(longest_s)}{f', and its preStop sleep takes {sleep_s:g} s' if sleep_s else ''}"
    )
    return _blame_grace_period(stop, text, max(sleep_s, stop.removed_s - stop.deleted_s) + longest_s)


def _blame_grace_period(stop: Stop, text: str, needed_s: float) -> Cause:
    seconds, workload = max(patches.DEFAULT_GRACE_S, math.ceil(needed_s) + 10, stop.grace_s + 10), stop.pod.workload
    fix = patches.fix_template(
        workload, f"raise the grace period of {workload} to {seconds} s", {"terminationGracePeriodSeconds": seconds}
    )
    return Cause("grace-period-too-short", workload, text, "" if fix else "Raise terminationGracePeriodSeconds.", fix)


def _describe_kept_connections(_: Scene, hits: Hits) -> Cause:
    stop, last = max(hits, key=lambda hit: hit[1].sent_s - hit[0].removed_s)
    text = (
        f"{stop.subject} had left the endpoints, but clients still used their keep-alive connections to it, and it "
        f"failed {pluralize(len(hits), 'request')} on those {stop.describe_time(last.sent_s)}"
    )
    advice = "After SIGTERM, serve the next request on each connection with `Connection: close`, and only then exit."
    return Cause("drops-kept-connections", stop.pod.workload, text, advice)

"""Explains why pods did not recover after a dependency returned, from the connections and lookups that nodes saw."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._diagnosis.pod_facts import Connections, PodFacts
from argosy._diagnosis.traffic import exits
from argosy._diagnosis.traffic.scene import Scene, format_errors, format_seconds, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.evidence import (
    Category,
    Cause,
    Dependency,
    Evidence,
    Failure,
    PodTimeline,
    Symptom,
)
from argosy._faults.engine.judges.crashes import is_crash_looping
from argosy._kube.objects import meta

_SOCKET_OPTION: Final = "its read timeout or the socket option TCP_USER_TIMEOUT"
_SETTINGS: Final = {
    3306: "`read_timeout` in mysqlclient, PyMySQL and mysql2 for Ruby, or `socketTimeout` in JDBC",
    5432: "`tcp_user_timeout` in libpq, which psycopg and Ruby's pg use, or `socketTimeout` in JDBC",
    5672: "AMQP heartbeats",
    6379: "`socketTimeout` in ioredis or `socket_timeout` in redis-py",
}
"""The settings of common clients that end a dead connection, by the usual port of their server."""


@dataclass(frozen=True)
class _Link:
    """What one pod did about one dependency."""

    pod: PodTimeline
    dependency: Dependency
    facts: PodFacts
    back_s: float
    """When the dependency could be reached again."""
    attempts: list[Connections]
    """Those since the fault began, the latest first."""
    held: int
    """The number of connections that it had open at the end."""
    dead: int
    """How many of those are known to be older than a fault that no connection has survived."""


def explain_no_recovery(scene: Scene, evidence: Evidence, failure: Failure) -> list[Cause]:
    """Return why requests still failed, or pods did not serve, although their dependencies were available."""
    if evidence.outage.fails_lookups:
        return list(_explain_failed_lookups(evidence, failure))
    causes = []
    for link in _list_links(scene, evidence, failure):
        cause = (
            _describe_stale_address(evidence, link)
            or _describe_silence(scene, evidence, failure, link)
            or _describe_remaining_connections(failure, link)
        )
        causes += [cause] if cause else []
    return causes


def explain_crash_loops(evidence: Evidence) -> list[Cause]:
    """Return the containers that kept crashing although nothing was in their way any more."""
    causes = []
    for pod in (
        each for each in evidence.pods if is_crash_looping(each, evidence.unhindered_s) and not each.deleted_s
    ):
        last = pod.exits[-1]
        ending = f"failed its {last.failed_probe} probe" if last.failed_probe else f"exited with code {last.code}"
        count = sum(each.container == last.container and each.at_s > evidence.unhindered_s for each in pod.exits)
        text = f"{shorten(pod.workload)} is in a crash loop: in {pod.name}, {last.container} {ending}, {count} times"
        if words := evidence.last_words.get(pod.name):
            text += f'; it last logged "{words}"'
        advice = "Let it start from whatever an earlier run has left behind, such as a lock or a pid file."
        is_killed = evidence.category is Category.LOSS and pod.name in evidence.hit
        causes.append(Cause("crash-loop", pod.workload, text, advice if is_killed else ""))
    return causes


def advise_on_dead_connections(dependency: Dependency) -> str:
    """Return the advice for a client that keeps connections whose packets are lost."""
    settings = next((_SETTINGS[each] for each in dependency.ports if each in _SETTINGS), _SOCKET_OPTION)
    return (
        f"Let the client close a connection to {dependency.name} that gets no reply, with {settings}. A timeout for "
        "single calls often leaves it open, and TCP keepalive does not act while sent data is unacknowledged. A "
        "connection that only listens also needs a regular ping."
    )


def _explain_failed_lookups(evidence: Evidence, failure: Failure) -> Iterator[Cause]:
    for pod in (each for each in evidence.pods if each.name in failure.pods or not each.was_ready(evidence.ended_s)):
        for facts in evidence.facts.get(pod.name, ())[-1:]:
            during = (each for each in facts.failing_lookups() if evidence.fault_s <= each.first_s)
            given_up = [each.name for each in during if each.last_s <= evidence.healed_s + 1.0]
            if given_up and not facts.is_sampled:
                text = (
                    f"{shorten(pod.workload)} keeps a failed lookup: it did not look up {given_up[0]} again in the "
                    f"{format_seconds(facts.now_s - evidence.healed_s)} after DNS had returned"
                )
                advice = "Retry a failed lookup, and cache the failure for a few seconds at most."
                yield Cause("keeps-failed-lookup", pod.workload, text, advice)


def _list_links(scene: Scene, evidence: Evidence, failure: Failure) -> Iterator[_Link]:
    is_loss = evidence.category is Category.LOSS
    # After a loss, the dependency's other replicas are available all along.
    back_s = (evidence.noticed_s or evidence.fault_s) if is_loss else evidence.healed_s
    named = {*failure.pods, *(each.pod for each in failure.requests)}
    reached = {workload for each in failure.requests for workload in scene.list_upstream(each)}
    for dependency in [evidence.dependency] if evidence.dependency else evidence.dependencies:
        own = scene.pods_of(dependency.workload)
        if is_loss and not (
            any(pod.name in evidence.hit for pod in own) and any(pod.was_endpoint(back_s) for pod in own)
        ):
            continue
        is_change = evidence.category in (Category.CHANGE, Category.STEP)
        if is_change and not any((pod.deleted_s or 0.0) >= evidence.fault_s for pod in own):
            continue
        for pod in scene.pods:
            is_failing = pod.name in named or pod.workload in reached or not pod.was_ready(evidence.ended_s)
            if pod.workload not in dependency.users or not is_failing or scene.find_loss(pod, back_s):
                continue
            seen = [each for each in evidence.facts.get(pod.name, ()) if "connections" not in each.lacking]
            # The facts must cover some time in which the pod could have tried.
            if not seen or seen[-1].now_s < back_s + 1.0 or not pod.existed(back_s):
                continue
            facts, addresses = seen[-1], _list_addresses(scene, dependency, seen[-1])
            attempts = [each for each in facts.connections if each.address in addresses]
            recent = sorted(
                (each for each in attempts if each.last_s >= evidence.fault_s), key=lambda each: -each.last_s
            )
            held = [each for each in facts.open_connections if each.address in addresses]
            used_s = (facts.now_s - idle_s for each in held for idle_s in each.idle_times.values())
            dead = sum(at_s < _find_cut_s(evidence, own) for at_s in used_s)
            yield _Link(pod, dependency, facts, back_s, recent, sum(each.count for each in held), dead)


def _find_cut_s(evidence: Evidence, servers: Sequence[PodTimeline]) -> float:
    """Return the time before which all connections to a dependency's pods are dead, or 0 if the fault spares them."""
    if evidence.outage.forgets_connections:
        return evidence.healed_s
    if not evidence.outage.replaces_pods:
        return 0.0
    return min((at_s for pod in servers for at_s, _ in pod.starts if at_s >= evidence.fault_s), default=0.0)


def _list_addresses(scene: Scene, dependency: Dependency, facts: PodFacts) -> set[str]:
    """Return every address that a dependency has had."""
    names = {each.rpartition("/")[2] for each in dependency.services}
    services = (each for each in scene.services if meta.name(each) in names)
    return {
        *dependency.addresses,
        *(address for pod in scene.pods_of(dependency.workload) for address in pod.addresses),
        *(address for each in services for address in meta.spec(each).get("clusterIPs") or ()),
        *(address for each in facts.lookups if names & set(each.name.split(".")[:2]) for address in each.addresses),
    }


def _describe_stale_address(evidence: Evidence, link: _Link) -> Cause | None:
    pods = [pod for pod in evidence.pods if pod.workload == link.dependency.workload]
    current = {address for pod in pods if pod.was_endpoint(link.facts.now_s) for address in pod.addresses}
    old = {address for pod in pods for address in pod.addresses} - current
    stale = [each for each in link.attempts if each.address in old and each.outcome != "connected"]
    # A resolver may keep a name for its TTL, so only attempts that went on until near the end count.
    if not stale or stale[0].last_s < (link.back_s + link.facts.now_s) / 2:
        return None
    name, dependency = shorten(link.pod.workload), link.dependency.name
    text = (
        f"{name} went on connecting to {stale[0].address}, the old address of {dependency}, "
        f"{format_seconds(stale[0].last_s - link.back_s)} after it had moved"
    )
    lookups = [each for each in link.facts.lookups if set(each.addresses) & (old | current)]
    if "lookups" not in link.facts.lacking and not any(each.last_s > link.back_s for each in lookups):
        text += ", and never looked its name up again"
    advice = (
        "Resolve the name again when a connection fails, or after the record's TTL; nginx needs a `resolver` and a "
        "variable in `proxy_pass`. Or connect through a Service with a ClusterIP, whose address stays."
    )
    return Cause("stale-address", link.pod.workload, text, advice)


def _describe_remaining_connections(failure: Failure, link: _Link) -> Cause | None:
    """Explain a pod that has replaced only some of its dead connections, and that still fails."""
    lost = [each for each in failure.requests if each.pod == link.pod.name and each.has_failed]
    if not link.dead or not (lost or (failure.symptom is Symptom.SILENT and link.pod.name in failure.pods)):
        return None
    text = (
        f"{shorten(link.pod.workload)} keeps {pluralize(link.dead, 'dead connection')} to {link.dependency.name}: "
        f"{link.pod.name} had not closed {'it' if link.dead == 1 else 'them'} "
        f"{format_seconds(link.facts.now_s - link.back_s)} after the fault"
    )
    if lost:
        text += f", and still failed requests ({format_errors(lost)})"
    return Cause("waits-on-dead-connection", link.pod.workload, text, advise_on_dead_connections(link.dependency))


def _describe_silence(scene: Scene, evidence: Evidence, failure: Failure, link: _Link) -> Cause | None:
    """Explain a pod that kept running, and made no attempt to connect after the dependency had returned."""
    pod, name, dependency = link.pod, shorten(link.pod.workload), link.dependency.name
    is_restarting = any(each.at_s > link.back_s for each in exits.list_own_exits(scene, pod))
    is_down = bool(pod.exits) and pod.exits[-1].code != 0 and all(at_s < pod.exits[-1].at_s for at_s, _ in pod.starts)
    if link.facts.is_sampled or is_restarting or is_down or not pod.starts:
        return None
    if any(each.last_s > link.back_s for each in link.attempts):
        return None
    # A pod may reconnect to a replacement just before the check sees that it is ready.
    if not evidence.outage.keeps_waiting and link.held and link.attempts and link.attempts[0].outcome == "connected":
        return None
    lost = [each for each in failure.requests if each.pod == pod.name and each.has_failed]
    served = (scene.list_successes(pod, each.name, lost[-1].sent_s, evidence.ended_s) for each in lost[-1:])
    if any(served) or not (
        lost or pod.name in failure.pods or not pod.was_ready(link.facts.now_s) or not failure.requests
    ):
        return None
    waited = format_seconds(link.facts.now_s - link.back_s)
    event = "its connections were dropped" if evidence.outage.forgets_connections else f"{dependency} returned"
    silent = f"made no attempt to connect in the {waited} after {event}"
    result = f"failed requests ({format_errors(lost)})" if lost else "was not ready"
    if failure.symptom is Symptom.SILENT:
        result = f"did not use {dependency} again"
    if pod.starts[0][0] >= evidence.fault_s:
        tries = sum(each.count for each in link.attempts)
        tried = (
            f"tried {dependency} {'once' if tries == 1 else f'{tries} times'}"
            if tries
            else f"could not use {dependency}"
        )
        mistake = "gives up" if tries > 1 else "does not retry"
        text = f"{name} {mistake} at startup: a new pod {tried}, kept running, {silent}, and {result}"
        advice = (
            f"Retry the first connection to {dependency} until it succeeds, or exit so that Kubernetes restarts it."
        )
        return Cause("no-retry-at-start", pod.workload, text, advice)
    is_waiting = sum(each.has_waited for each in lost) * 2 > len(lost)
    if link.held and (is_waiting or not lost or evidence.outage.forgets_connections):
        text = f"{name} keeps {pluralize(link.held, 'dead connection')} to {dependency}"
        advice = advise_on_dead_connections(link.dependency)
        return Cause("waits-on-dead-connection", pod.workload, f"{text}: it {silent}, and {result}", advice)
    advice = (
        f"Open a new connection to {dependency} after an error, without a limit on attempts. A pool must drop a "
        "broken connection and free its place."
    )
    if link.attempts and link.attempts[0].outcome != "connected":
        gave_up = f"stopped trying {format_seconds(link.attempts[0].last_s - evidence.fault_s)} into the outage"
        silent = f"{gave_up}, {silent}"
    return Cause("no-reconnection", pod.workload, f"{name} does not reconnect: it {silent}, and {result}", advice)

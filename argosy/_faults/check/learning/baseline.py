"""Runs the requests without faults, and learns from them what the application consists of."""

import contextlib
import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._diagnosis.traffic.samples import Outcome
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._diagnosis.why.live import why
from argosy._faults.check.judging.reach import OTHER_PROTOCOLS, Reach, list_dead_routes, list_doubts
from argosy._faults.check.learning.default_requests import Candidate
from argosy._faults.check.learning.request_search import RequestSearch
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import Singleton
from argosy._faults.engine.application.groups import Group, list_behind
from argosy._faults.engine.application.patience import is_pulling, measure_start_s
from argosy._faults.engine.application.singletons import find_max_downtimes, find_singletons
from argosy._faults.engine.application.topology import Survey, is_called, learn_topology
from argosy._faults.engine.audit import audit_writes
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.calls import list_repeats, speaks_http
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.judges.durability import describe_lost, list_lost
from argosy._faults.engine.judges.judgement import BUSY
from argosy._faults.engine.judges.requests import MIN_QUIET_S, describe_losses, list_failed, quote_output
from argosy._faults.engine.traffic.interface import Traffic
from argosy._faults.engine.traffic.sending import name_requests
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_entries import Entry, read_http_route, read_ingress

BASELINE_S: Final = 6.0
WARM_UP_S: Final = 30.0
"""How long requests may fail at first, while routes are published and the application fills its pools."""
INSTALLATION_S: Final = 600.0
"""How long the pods on a temporary cluster may take, which includes pulling their images."""
WHY_TIMEOUT_S: Final = 20.0
_SERVER_ERRORS: Final = (Outcome.SERVER_ERROR, Outcome.BAD_GATEWAY, Outcome.GATEWAY_TIMEOUT)
_GATEWAY_API: Final = ("gateway.networking.k8s.io", "v1")


class Unhealthy(Exception):
    """The application does not work even without faults, so there can be no verdict. The message says how."""


@dataclass(frozen=True)
class Wishes:
    """What the user has said about the requests and the application."""

    traffic: Sequence[Traffic] = ()
    names_requests: bool = False
    """Whether that has requests, and not only commands."""
    headers: Sequence[str] = field(default=(), repr=False)
    optional: Sequence[str] = ()
    singletons: Sequence[Singleton] = ()
    is_copy: bool = False
    """Whether it is a further cluster, so that the first one has already shown that the commands can fail."""


async def run_baseline(bench: Bench, wishes: Wishes, logbook: Logbook) -> tuple[list[Request], set[str]]:
    """Start the requests, and fill in the bench's topology. Raises Unhealthy or FaultError.

    Return the samples without faults, and the names of the requests that go to a readiness probe's path.
    """
    await _wait_for_pods(bench)
    requests, guessed, health_requests = wishes.traffic, set[str](), set[str]()
    entries = await _read_entries(bench)
    if not wishes.names_requests:
        # Beside a command, they are the only requests that name their pods, and so give a failure its cause.
        chosen = await _choose_requests(bench, wishes, logbook, entries)
        requests = [*chosen, *requests]
        guessed = {each.workload for each in chosen.values() if not each.is_routed} - _list_named(bench)
        health_requests = {name for name, each in name_requests(list(chosen)).items() if chosen[each].is_health_path}
    if not wishes.traffic:
        logbook.notes.append(
            "no --request was given, so the requests come from routes and readiness probes; "
            "pass those that your users send, to cover more"
        )
    since_s = bench.now()
    await bench.traffic.start(requests, cuts_off=not wishes.is_copy)
    logbook.requests = list(bench.traffic.services)
    source = "" if wishes.traffic else " (from routes and readiness probes)"
    bench.say(f"Sending {', '.join(logbook.requests)}{source}")
    bench.topology.serving = _map_serving(bench)
    await _warm_up(bench, since_s)
    logbook.doubts += [
        f"{name} passes even while it is cut off from the application, so it cannot show a failure; "
        "make it exit with an error if a request fails, as `curl --fail` and the thresholds of k6 do"
        for name in bench.traffic.infallible
    ]
    bench.topology.serving = _map_serving(bench)  # Only a command's run shows where it connects.
    # The quiet period that has just ended is the start of the baseline.
    bench.calm_s = bench.now() - MIN_QUIET_S
    await bench.sleep(BASELINE_S - MIN_QUIET_S)
    await bench.wait_for_responses(bench.now())
    if list_failed(bench.traffic.list_since(bench.calm_s)):
        raise _explain_errors(bench, bench.traffic.list_since(bench.calm_s))
    bench.traffic.expect(bench.traffic.list_since(bench.calm_s))
    await _audit(bench)
    await _learn(bench, wishes, logbook, since_s, guessed)
    _require_stable_responses(bench)
    baseline = bench.traffic.list_since(bench.calm_s)
    reach = await _survey_reach(bench, baseline, entries, health_requests, guessed)
    logbook.doubts += list_doubts(reach)
    dead = list_dead_routes(reach, is_all_own=bench.settings.targets_all)
    if wishes.traffic:  # The user has said what matters, and another release may bring that Service.
        logbook.not_covered += dead
    else:
        logbook.doubts += [f"{each}; fix that, or choose the requests with --request" for each in dead]
    return baseline, health_requests


async def _warm_up(bench: Bench, since_s: float) -> None:
    def is_decided() -> bool:
        # How long a command needs is known only once it has ended.
        return bench.is_quiet(since_s) or bench.now() > begun_s + _allow_warm_up_s(bench) + bench.traffic.slack_s

    begun_s = bench.now()
    await bench.wait(is_decided, math.inf, f"for {', '.join(bench.traffic.services)} to succeed")
    if not bench.is_quiet(since_s):
        raise _explain_errors(bench, bench.traffic.list_since(since_s))


async def _audit(bench: Bench) -> None:
    """Raise Unhealthy unless the requests of `--eventually` find what was written, and only that."""
    if (writes := await audit_writes(bench, bench.calm_s)) is None:
        raise Unhealthy("the backlog of --eventually does not end even without faults; lower --rate")
    for ledger in bench.traffic.ledgers:
        if ledger.finds_anything:
            raise Unhealthy(
                f"--eventually {ledger.read_name} succeeds even for a key that was never written; "
                "add a text that only the finished result has, as in --contains shipped"
            )
    if lost := list_lost(writes):
        raise Unhealthy(f"even without faults, {describe_lost(lost, writes)}")


def _require_stable_responses(bench: Bench) -> None:
    """Raise Unhealthy if the response for a key has changed, unless that comes from work which was done twice."""
    repeated = {each.key for each in list_repeats(bench, 0.0) if not each.is_idempotent}
    for ledger in bench.traffic.ledgers:
        if ledger.changed_key and ledger.changed_key not in repeated:
            raise Unhealthy(
                f"--eventually {ledger.read_name} succeeded for key {ledger.changed_key} and later returned "
                "something else, so a success may mean that the work is still pending; "
                "add a text that only the finished result has, as in --once shipped"
            )


async def _wait_for_pods(bench: Bench) -> None:
    application = bench.application
    timeout_s = INSTALLATION_S if bench.settings.is_temporary else bench.settings.recovery_timeout_s
    begun_s = failing_s = bench.now()

    def is_decided() -> bool:
        nonlocal failing_s
        if any(map(is_pulling, application.pods())) or bench.now() < begun_s + application.measure_delay_s():
            failing_s = bench.now()
        return not application.list_problems() or bench.now() > failing_s + bench.settings.recovery_timeout_s

    await bench.wait(is_decided, timeout_s + measure_start_s(application.pods()), "for the pods to be ready")
    if problems := application.list_problems():
        text = f"the application is not ready even without faults: {'; '.join(problems[:3])}"
        unready = [each for each in application.pods() if not application.is_ready(each)]
        if unready and not bench.settings.is_temporary:  # A temporary cluster is diagnosed as a whole.
            subject = {**unready[0], "apiVersion": "v1", "kind": "Pod"}
            found = await why(
                application.owners.client, subject, cluster=bench.settings.cluster, timeout_s=WHY_TIMEOUT_S
            )
            text += f"\n{found}" if found.findings else ""
        raise Unhealthy(text)


def _explain_errors(bench: Bench, sent: Sequence[Request]) -> Unhealthy:
    if not (failed := list_failed(sent)):
        return Unhealthy(f"{BUSY}: only {len(sent)} requests completed")
    name = failed[-1].name
    losses = describe_losses(*([each for each in group if each.name == name] for group in (failed, sent)))
    if failed[-1].outcome is Outcome.UNSERVED:
        target = f" or for {failed[-1].location}" if failed[-1].location else ""
        return Unhealthy(f"{name} reaches no pod: {losses}; pass a --request for its Service{target}")
    load = "; this machine is also very busy" if bench.observer.is_overloaded else ""
    return Unhealthy(f"{name} fails even without faults: {losses}{load}{quote_output(failed[-1:])}")


def _list_targets(bench: Bench) -> list[Group]:
    return bench.list_groups({name_workload(pod) for pod in bench.application.pods()})


def _list_named(bench: Bench) -> set[str]:
    """Return the workloads that the user has named one by one."""
    targets = [each for each in bench.application.targets if not each.is_composite and each.name]
    return {name_workload(pod) for each in targets for pod in each.select(bench.application.all_pods())}


async def _choose_requests(
    bench: Bench, wishes: Wishes, logbook: Logbook, entries: Sequence[Entry]
) -> dict[Traffic, Candidate]:
    """Return the best requests that work for each workload, and report those that do not."""
    search = RequestSearch(bench, _list_targets(bench), entries, wishes.headers, _allow_warm_up_s(bench))
    await search.run()
    broken = search.list_broken()
    if wishes.traffic:
        # The user has said what matters, so a guess counts only with a server error, which a command may ignore.
        broken = [each for each in broken if each.outcome in _SERVER_ERRORS]
    logbook.doubts += [
        f"{each.text} fails even without faults; fix that, or choose the requests with --request" for each in broken
    ]
    if wishes.traffic:
        return search.chosen
    if not search.chosen:
        failed = ", ".join(each.text for each in list(search.rejected.values())[:5])
        reason = f"these failed: {failed}" if failed else "it has no route or HTTP readiness probe"
        raise Unhealthy(
            f"no request for the application was found, because {reason}; "
            f"pass one, as in --request 'GET service/NAME/PATH', {OTHER_PROTOCOLS}"
        )
    # A Service's root is only a guess, but users call a route.
    routes = [each for each in search.rejected.values() if not each.candidate.is_direct and each not in broken]
    logbook.not_covered += [f"{each.text}, which fails even without faults" for each in routes]
    return search.chosen


def _allow_warm_up_s(bench: Bench) -> float:
    # A new installation may still be running its migration.
    return bench.settings.recovery_timeout_s if bench.settings.is_temporary else WARM_UP_S


async def _survey_reach(
    bench: Bench, baseline: Sequence[Request], entries: Sequence[Entry], health_requests: set[str], guessed: set[str]
) -> Reach:
    observer, topology, namespace = bench.observer, bench.topology, bench.settings.namespace
    front = {workload for workloads in topology.serving.values() for workload in workloads}
    return Reach(
        baseline,
        bench.traffic.services,
        topology,
        [each for each in observer.list_groups() if each.namespace == namespace],
        [each for each in observer.services.list() if meta.namespace(each) == namespace],
        entries,
        await observer.read_facts(observer.list_pods(front - set(topology.targets))),
        health_requests,
        guessed,
    )


async def _read_entries(bench: Bench) -> list[Entry]:
    client, namespace = bench.application.owners.client, bench.settings.namespace
    ingresses = await client.resource("networking.k8s.io", "v1", "ingresses").list(namespace=namespace)
    entries = [entry for each in ingresses.items for entry in read_ingress(each)]
    with contextlib.suppress(ApiError):  # The Gateway API is an add-on.
        gateways = (await client.resource(*_GATEWAY_API, "gateways").list()).items
        routes = await client.resource(*_GATEWAY_API, "httproutes").list(namespace=namespace)
        entries += [entry for each in routes.items for entry in read_http_route(each, gateways)]
    return entries


def _map_serving(bench: Bench) -> dict[str, list[str]]:
    """Return the namespace's workloads behind each request: those of its Services, or those that have served it."""
    groups = [each for each in bench.observer.list_groups() if each.namespace == bench.settings.namespace]
    serving = {}
    for name, keys in bench.traffic.services.items():
        services: list[JsonObject] = [found for key in keys if (found := bench.observer.services.get(key))]
        pods = {each.pod for each in bench.traffic.list_since(0.0) if each.name == name}
        behind = [group for each in services for group in list_behind(each, groups)]
        behind = behind or [group for group in groups if pods & set(map(meta.name, group.pods))]
        serving[name] = sorted({each.workload for each in behind})
    return serving


async def _learn(bench: Bench, wishes: Wishes, logbook: Logbook, since_s: float, guessed: set[str]) -> None:
    observer = bench.observer
    targets = {each.workload for each in _list_targets(bench)}
    front = {workload for workloads in bench.topology.serving.values() for workload in workloads}
    facts = await observer.read_facts(observer.list_pods(targets | front))
    survey = Survey(
        bench.settings.namespace,
        observer.list_groups(),
        targets,
        bench.topology.serving,
        facts,
        observer.services.list(),
        observer.slices.list(),
        [cidr for node in observer.nodes.list() for cidr in meta.spec(node).get("podCIDRs") or ()],
        since_s,
        guessed,
        bench.settings.is_temporary,
    )
    bench.topology = topology = learn_topology(survey, wishes.optional)
    topology.dependencies = [replace(each, speaks_http=speaks_http(bench, each)) for each in topology.dependencies]
    if topology.dependencies and bench.calls.problem:
        logbook.not_covered.append(
            f"retries, repeated calls and error replies, because the calls cannot be seen: {bench.calls.problem}"
        )
    topology.singletons = find_singletons([each.workload for each in wishes.singletons], topology, survey)
    limits = [(each.workload, each.max_downtime_s) for each in wishes.singletons]
    topology.max_downtimes_s = find_max_downtimes(limits, survey)
    await bench.application.journal.lock(
        f"{each.namespace}:{each.workload}" for each in topology.dependencies if each.workload
    )
    if lacking := sorted({reason for each in facts.values() if (reason := each.lacking.get("connections"))}):
        logbook.doubts.append(f"the dependencies may be incomplete, because {lacking[0]}")
    for word in wishes.optional:
        if not any(is_called(each, word) for each in topology.dependencies):
            _report_unseen(bench, logbook, word)
    for workload in topology.clients:
        names = [each.name for each in topology.dependencies if workload in each.users]
        bench.say(f"{workload} depends on {', '.join(names) or 'nothing'}")
    logbook.not_covered += topology.uncovered
    if not topology.components and not front & targets:
        raise Unhealthy(f"no request reaches {logbook.target}; pass a --request for one of its Services or routes")


def _report_unseen(bench: Bench, logbook: Logbook, word: str) -> None:
    """Say that an optional dependency was not seen. Raises FaultError if nothing has its name."""
    names = {each.name for each in bench.observer.list_groups()} | set(map(meta.name, bench.observer.services.list()))
    if word.lower().rpartition("/")[2] not in names:
        found = ", ".join(each.name for each in bench.topology.dependencies) or "none"
        raise FaultError(f"--optional {word}: there is no such workload or Service; the dependencies are: {found}")
    logbook.not_covered.append(f"the optional dependency {word}, which no request used")

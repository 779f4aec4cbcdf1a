"""Replaces the pods that a scenario has harmed, so that the next one starts afresh.

Outside the temporary cluster, people may be using the application. So a pod that serves goes only after its
replacement serves, and stays if its controller cannot do that.
"""

from collections.abc import Collection, Sequence

from argosy._base.errors import UserError, describe_error
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.application.groups import Group
from argosy._faults.engine.application.patience import measure_start_s
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.judges.requests import MAX_QUIET_S
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.owners import Owner
from argosy.deploy.faults.undo.journal import address_of


async def repair(bench: Bench, harmed: Collection[str] = (), *, is_broken: bool) -> None:
    """Replace the pods that have stopped working or are in a backoff. With `is_broken`, replace all components.

    Raises Interrupted.
    """
    try:
        await _replace(bench, harmed, is_broken=is_broken)
    except (ApiError, UserError) as error:  # What the scenario has shown still holds.
        bench.say(f"  the pods could not be replaced: {describe_error(error)}")


async def _replace(bench: Bench, harmed: Collection[str], *, is_broken: bool) -> None:
    recent = bench.traffic.list_since(bench.now() - MAX_QUIET_S - bench.settings.timeout_s)
    has_errors = any(each.has_failed for each in recent)
    doomed: list[JsonObject] = []
    serving: dict[str, list[JsonObject]] = {}
    for group in _list_replaceable(bench):
        is_suspect = is_broken and group.workload not in bench.topology.workers
        for pod in group.pods:
            if not is_suspect and meta.name(pod) not in harmed:
                continue
            if bench.settings.is_temporary or not _is_serving(bench, pod, recent):
                doomed.append(pod)
            elif has_errors or meta.name(pod) in harmed:
                serving.setdefault(group.workload, []).append(pod)
    if doomed:
        bench.say(f"  replacing {pluralize(len(doomed), 'pod')}, so that the next scenario starts afresh")
        await bench.delete(doomed)
        await bench.wait(lambda: not any(map(bench.observer.refresh, doomed)), bench.patience_s(doomed))
        bench.calm_s = bench.now()
    for workload in bench.application.owners.list_workloads():
        if workload.text in serving and _can_surge(bench, workload):
            await _surge(bench, workload, serving[workload.text])


def _list_replaceable(bench: Bench) -> list[Group]:
    """Return the workloads whose pods a controller replaces, and that have nothing to lose."""
    return [each for each in bench.list_groups(bench.topology.stateless) if meta.controller_of(each.pods[0])]


def _is_serving(bench: Bench, pod: JsonObject, recent: Sequence[Request]) -> bool:
    """Return whether a pod is ready, unless it has failed all of its requests lately."""
    own = [each for each in recent if each.pod == meta.name(pod)]
    return bench.application.is_ready(pod) and not (own and all(each.has_failed for each in own))


def _can_surge(bench: Bench, workload: Owner) -> bool:
    """Return whether a workload may run a new pod beside the one that it replaces."""
    surge = ((meta.spec(workload.obj).get("strategy") or {}).get("rollingUpdate") or {}).get("maxSurge")
    has_operator = bench.application.owners.find_custom_owner(workload.obj) is not None
    return surge not in (None, 0, "0%") and not has_operator


async def _surge(bench: Bench, deployment: Owner, old: Sequence[JsonObject]) -> None:
    """Add a replica for each of these pods, and delete them only once all replicas are ready."""
    application, wanted = bench.application, deployment.replicas + len(old)
    bench.say(f"  starting replacements for {pluralize(len(old), 'pod')} of {deployment.text}")
    address = address_of(deployment.resource, deployment.name, bench.settings.namespace)
    text = f"the scale-up of {deployment.text} from {deployment.replicas} to {wanted} replicas"
    step = await application.journal.patch(text, address, {"spec": {"replicas": wanted}}, subresource="scale")

    def are_ready() -> bool:
        return sum(map(application.is_ready, bench.list_pods(deployment.text))) >= wanted

    try:
        if await bench.wait(are_ready, bench.patience_s(old) + measure_start_s(old), "for the replacements"):
            await bench.delete(old)
    finally:
        # The ReplicaSet first removes the pods that are not ready, such as those just made for the old ones.
        await application.journal.undo(step)
    await bench.wait_for_rollouts()

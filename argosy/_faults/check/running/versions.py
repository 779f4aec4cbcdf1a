"""Reads the application's objects whenever it has a new version, for the plan and for the rules of risks."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from argosy._diagnosis.traffic.scene import Scene
from argosy._faults.check.logbook import Role, Version
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.engine.application.groups import list_behind
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import PodTimeline
from argosy._faults.manifests.fields import SCALER_KINDS, WORKLOAD_KINDS
from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.pods.probe_target import list_entries


def add_version(
    attempts: Attempts, name: str, rendered: Sequence[JsonObject] = (), role: Role = Role.CHECKED
) -> None:
    """Enter a cluster's present objects in the logbook, as the version that its next runs are about."""
    bench, versions = attempts.bench, attempts.shared.logbook.versions
    rendered = [each for each in rendered if each["kind"] in (*SCALER_KINDS, *WORKLOAD_KINDS)]
    scene = _build_scene(bench)
    attempts.version = len(versions)
    versions.append(
        Version(name, bench.settings.namespace, bench.topology, scene, attempts.health_requests, rendered, role)
    )


async def complete_topology(bench: Bench) -> None:
    """Add what only the objects show to the bench's topology. Raises ApiError."""
    client, targets = bench.application.owners.client, bench.list_groups(bench.topology.targets)
    services = (bench.observer.services.get(key) for each in await list_entries(client) for key in each.services)
    routed = {group.workload for each in services if each for group in list_behind(each, targets)}
    certificates: dict[str, list[str]] = {}
    for group in targets:
        for name in sorted(set(_list_mounted_secrets(group.pods[0]))):
            try:
                if _has_certificate(await client.secrets.get(name, namespace=bench.settings.namespace)):
                    certificates.setdefault(name, []).append(group.workload)
            except ApiError as error:
                if error.code != 404:  # A volume may be optional.
                    raise
    idle = {name: each for name, each in (await _read_workloads(bench)).items() if name not in bench.topology.targets}
    bench.topology = replace(bench.topology, routed=sorted(routed), certificates=certificates, idle=idle)


def _list_mounted_secrets(pod: JsonObject) -> Iterator[str]:
    for volume in storage.used_volumes(pod):
        if "secret" in volume:
            yield volume["secret"]["secretName"]
        for source in (volume.get("projected") or {}).get("sources") or ():
            if "secret" in source:
                yield source["secret"]["name"]


def _has_certificate(secret: JsonObject) -> bool:
    keys = secret.get("data") or ()
    # A CA's certificate lasts for years.
    has_file = any(each.endswith((".crt", "cert.pem", "chain.pem")) and not each.startswith("ca") for each in keys)
    return has_file or secret.get("type") == "kubernetes.io/tls"


async def _read_workloads(bench: Bench) -> dict[str, JsonObject]:
    """Return the target's workloads, including those that have no pods now."""
    owners, found = bench.application.owners, {}
    listed = [each.typed for each in owners.list_workloads()]
    for kind in ("CronJob", "Job"):
        jobs = await owners.client.resource("batch", "v1", f"{kind.lower()}s").list(namespace=owners.namespace)
        listed += [each | {"kind": kind} for each in jobs.items if not meta.controller_of(each)]
    for obj in listed:
        spec = meta.spec(meta.spec(obj).get("jobTemplate") or obj)
        pod = {"metadata": {"name": "", "uid": "", **(spec["template"].get("metadata") or {})}}
        if bench.settings.targets_all or any(
            each.matches(obj) or each.matches(pod) for each in bench.application.targets
        ):
            found[f"{obj['kind'].lower()}/{meta.name(obj)}"] = obj
    return found


def _build_scene(bench: Bench) -> Scene:
    observer, namespace = bench.observer, bench.settings.namespace
    groups = [each for each in observer.list_groups() if each.namespace == namespace]
    upstream: dict[str, list[str]] = {}
    for each in bench.topology.dependencies:
        for user in each.users:
            upstream.setdefault(user, []).append(each.workload if each.namespace == namespace else each.name)
    return Scene(
        bench.now(),
        requests=(),
        pods=[PodTimeline(meta.name(pod), each.workload, pod) for each in groups for pod in each.pods],
        serving=bench.topology.serving,
        workloads={each.text: each.obj for each in bench.application.owners.list_workloads()},
        services=observer.services.list(namespace),
        pdbs=observer.pdbs.list(),
        nodes=observer.nodes.list(),
        upstream=upstream,
        possible_singletons=sorted({each.workload for each in groups} - bench.topology.singletons.keys()),
    )

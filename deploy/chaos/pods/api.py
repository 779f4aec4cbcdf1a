"""The Python interface to faults on pods, which `Chaos.pod` returns and `argosy chaos pod` uses."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from typing import Final, TypedDict, Unpack

from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.chaos.fault_objects import FaultObjects
from argosy.deploy.chaos.pods.injected import InjectedPodFault
from argosy.deploy.chaos.pods.selectors import parse_peers, parse_target
from argosy.deploy.chaos.pods.waiting import wait_for
from argosy.kinds.chaos.group import API_VERSION
from argosy.objects import meta
from argosy.objects.chaos import pod_faults
from argosy.objects.types import JsonObject

APPLY_TIMEOUT_S: Final = 60.0


class Options(TypedDict, total=False):
    """The keyword arguments that the methods of `PodChaos` share."""

    namespace: str
    labels: str
    service: str
    count: int
    containers: Sequence[str]
    peers: Sequence[str]
    direction: str
    for_s: float


class PodChaos:
    """Injects faults into pods, as in `with cluster.chaos.pod.delay("service/web", delay_ms=100): …`.

    A target is a pod's name, `service/NAME` or a label selector such as `app=web`. All methods also take `namespace`
    (`*` for all), `labels`, `service`, `count` (choose that many pods at random) and `for_s` (heal after that long).
    Faults on processes take `containers`. Network faults take `direction` (`egress`, `ingress` or `both`) and
    `peers`, which are targets, `NAMESPACE:TARGET` or CIDRs.

    Each method returns once the fault has taken effect, and raises `FaultError` if it cannot, or matches no pod.
    """

    def __init__(self, objects: FaultObjects, *, dry_run: bool = False) -> None:
        self._objects = objects
        self._dry_run = dry_run

    def kill(self, *targets: str, grace_s: int = 0, **options: Unpack[Options]) -> InjectedPodFault:
        """Delete the pods once, by default without a grace period."""
        return self.inject({"kill": {"gracePeriodSeconds": grace_s}}, *targets, **options)

    def kill_container(self, *targets: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Kill containers once with SIGKILL. They restart as their restart policy says."""
        return self.inject({"containerKill": {}}, *targets, **options)

    def fail(self, *targets: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Kill containers and keep them from starting until the fault is healed."""
        return self.inject({"failure": {}}, *targets, **options)

    def pause(self, *targets: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Freeze the containers' processes. Their connections stay open."""
        return self.inject({"pause": {}}, *targets, **options)

    def partition(self, *targets: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Drop all of the pods' packets, or those exchanged with `peers`."""
        return self.inject({"partition": {}}, *targets, **options)

    def delay(
        self, *targets: str, delay_ms: float, jitter_ms: float = 0.0, **options: Unpack[Options]
    ) -> InjectedPodFault:
        """Delay the packets that the pods send."""
        jitter = {"jitter": _duration(jitter_ms, "ms")} if jitter_ms else {}
        return self.inject({"delay": {"latency": _duration(delay_ms, "ms"), **jitter}}, *targets, **options)

    def loss(self, *targets: str, percent: float, **options: Unpack[Options]) -> InjectedPodFault:
        """Drop `percent` of the packets that the pods send, at random."""
        return self.inject({"loss": {"percent": percent}}, *targets, **options)

    def bandwidth(self, *targets: str, rate: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Limit each pod's bandwidth to a rate such as `1mbit`."""
        return self.inject({"bandwidth": {"rate": rate}}, *targets, **options)

    def dns_error(
        self, *targets: str, patterns: Sequence[str] = (), random: bool = False, **options: Unpack[Options]
    ) -> InjectedPodFault:
        """Fail the lookups of all names or those matching `patterns`. With `random`, return wrong addresses."""
        effect = {"patterns": _as_list(patterns), "action": "Random" if random else "Error"}
        return self.inject({"dnsError": effect}, *targets, **options)

    def cpu_stress(
        self, *targets: str, workers: int = 1, load: int = 100, **options: Unpack[Options]
    ) -> InjectedPodFault:
        """Run `workers` processes in a container's cgroup, each using `load` percent of a CPU."""
        return self.inject({"cpuStress": {"workers": workers, "load": load}}, *targets, **options)

    def memory_stress(self, *targets: str, size: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Use memory in a container's cgroup: a quantity such as `256Mi`, or a share of its limit such as `90%`."""
        return self.inject({"memoryStress": {"size": size}}, *targets, **options)

    def inject(self, effect: JsonObject, *targets: str, **options: Unpack[Options]) -> InjectedPodFault:
        """Inject any `spec.effect` of a PodFault, such as `{"duplicate": {"percent": 10}}`."""
        if unknown := sorted(options.keys() - Options.__optional_keys__):
            raise TypeError(f"unknown option {unknown[0]!r}; choose from {', '.join(Options.__annotations__)}")
        namespace = options.get("namespace", "default")
        target = parse_target(targets, namespace, options.get("labels", ""), options.get("service", ""))
        if "count" in options:
            target["count"] = options["count"]
        if containers := _as_list(options.get("containers", ())):
            target["containers"] = containers
        spec: JsonObject = {"target": target, "effect": effect}
        network = parse_peers(_as_list(options.get("peers", ())), namespace)
        if direction := options.get("direction"):
            network["direction"] = direction.capitalize()
        if network:
            spec["network"] = network
        if for_s := options.get("for_s"):
            spec["duration"] = _duration(for_s, "s")
        metadata = {"generateName": f"pod-{next(iter(effect), 'fault').lower()}-"}
        manifest = {"apiVersion": API_VERSION, "kind": "PodFault", "metadata": metadata, "spec": spec}
        fault = self._objects.create(manifest, dry_run=self._dry_run)
        return InjectedPodFault(self._objects, fault if self._dry_run else self._await_effect(fault))

    def _await_effect(self, fault: JsonObject) -> JsonObject:
        """Wait until a newly created PodFault has taken effect, and return its latest version.

        If it does not take effect, delete it and raise FaultError. A fault that acts only once, such as a kill, is
        deleted in either case.
        """
        is_kept = False
        try:
            latest = self._objects.call(
                lambda client: wait_for(client, fault, _is_decided, APPLY_TIMEOUT_S), 2 * APPLY_TIMEOUT_S
            )
            if latest is None or not pod_faults.took_effect(latest):
                silence = "the controller manager did not respond; check that it is running"
                reason = (meta.status(latest).get("message") or silence) if latest else "it was deleted"
                raise FaultError(f"cannot inject {pod_faults.describe_effect(fault)}: {reason}")
            is_kept = pod_faults.effect_name(fault) not in pod_faults.ONE_SHOT
            return latest
        finally:
            if not is_kept:
                with contextlib.suppress(FaultError):
                    InjectedPodFault(self._objects, fault).heal()


def _is_decided(fault: JsonObject) -> bool:
    return pod_faults.took_effect(fault) or meta.status(fault).get("phase") != pod_faults.PENDING


def _as_list(items: Sequence[str]) -> list[str]:
    return [items] if isinstance(items, str) else list(items)


def _duration(amount: float, unit: str) -> str:
    return f"{amount:.3f}".rstrip("0").rstrip(".") + unit

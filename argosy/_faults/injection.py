"""Injects and heals faults from Python, for `Chaos` and for the engine of `argosy check` and `chaos test`."""

import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final, Literal, Unpack

from argosy._base.callbacks import require_plain
from argosy._kube.objects import meta
from argosy.deploy.faults import inject, lapses, links, runner, schedule
from argosy.deploy.faults.api_fault_options import ApiFaultOptions
from argosy.deploy.faults.components import LocalCluster
from argosy.deploy.faults.fault import Fault, FaultError
from argosy.deploy.faults.fault_objects import FaultObjects
from argosy.deploy.faults.healing import heal_all_kinds
from argosy.deploy.faults.hits import link_counts
from argosy.deploy.faults.hits.misses import find_link_misses, find_misses, report_misses
from argosy.deploy.faults.injected_api_fault import InjectedApiFault, inject_api_fault
from argosy.deploy.faults.kinds import get_fault_kind, power_cut
from argosy.deploy.faults.pods.api import PodChaos
from argosy.deploy.faults.pods.injected import report_healed
from argosy.deploy.faults.pods.probe import TrafficProbe
from argosy.deploy.faults.pods.probe_request import parse_request
from argosy.deploy.faults.pods.volume_files import build_corrupt_fault
from argosy.deploy.faults.schedule import ScheduleOptions, Step
from argosy.deploy.faults.vocabulary import split_names
from argosy.deploy.spec.layout import Layout

MAX_UNCHECKED: Final = 1000
_unchecked: dict[float, tuple[str, Fault]] = {}
"""This process's network faults whose hits are yet to be checked, each with its cluster's name, by `begun_s`."""


class Injected:
    """An injected fault. Use it as a context manager to heal it on exit, or call `heal`."""

    def __init__(self, chaos: Injection, fault: Fault) -> None:
        self._chaos = chaos
        self.fault = fault

    @property
    def id(self) -> str:
        """The ID that `argosy chaos status` shows, or an empty string if there is nothing to heal."""
        return self.fault.id

    @property
    def hits(self) -> int | None:
        """How many packets a network fault has affected, as of the last second. It is None if that is unknown."""
        return link_counts.read_hits(self._chaos._layout, self.fault).exact

    def heal(self) -> None:
        """Undo the fault. This does nothing if it is already healed.

        Raises `FaultNeverFired` if a network fault hit nothing, unless `must_hit` was false.
        """
        __tracebackhide__ = True
        if self._is_active():
            inject.heal_faults(self._chaos._cluster(), [self.fault.id])
        self._chaos._report_notices([self.fault])
        if _unchecked.pop(self.fault.begun_s, None):
            report_misses(find_link_misses(self._chaos._layout, [self.fault]), self._chaos._objects.on_unraised_miss)

    def _is_active(self) -> bool:
        # The ID of a fault that has expired may be another's by now.
        return any(fault.begun_s == self.fault.begun_s for fault in self._chaos.active())

    def _list_lapses(self) -> list[str]:
        return [each.text for each in lapses.notices_of(self._chaos._layout, [self.fault]) if each.is_lapse]

    def __enter__(self) -> Injected:
        return self

    def __exit__(self, *_: object) -> None:
        __tracebackhide__ = True
        self.heal()

    def __repr__(self) -> str:
        return f"<{get_fault_kind(self.fault.kind).describe(self.fault)}>"


class Injection:
    """All of `Chaos`, which describes it, except for the tests that are built on it."""

    def __init__(
        self,
        cluster: str,
        on_lapse: Callable[[str], None] = warnings.warn,
        on_unraised_miss: Callable[[str], None] | None = None,
    ) -> None:
        """Create the injector. When a fault is healed, `on_lapse` gets a description of each of its lapses.

        `FaultNeverFired` never replaces another exception. Its message then goes to `on_unraised_miss`, or else into
        a `NoHitsWarning`.
        """
        self._layout = Layout(cluster)
        self._objects = FaultObjects.of_cluster(cluster)
        self._objects.on_lapse = require_plain(on_lapse, "on_lapse")
        self._objects.on_unraised_miss = require_plain(on_unraised_miss, "on_unraised_miss")
        self._reported: set[lapses.Notice] = set()
        self.api_faults: list[InjectedApiFault] = []
        """The faults that `api` has injected."""
        self.before_component_fault: Callable[[], None] = lambda: None
        """Called first by the methods that need a full cluster. The pytest plugin skips or fails a test there."""

    def api(self, *, must_hit: bool = True, **options: Unpack[ApiFaultOptions]) -> InjectedApiFault:
        """Disturb the API requests of selected clients. The fault is active on every API server when this returns.

        Select with `user`, `service_account` (`NAMESPACE/NAME`), `user_agent`, `verb`, `resource`, `namespace`,
        `name` and `event`. All but `user_agent` also take a list. Limit it with `nth`, `count`, `probability`,
        `seed` and `for_s`. `id` names the ApiFault object.

        Choose one effect: `status` (a code, optionally with `retry_after_s`), `delay_s`, `watch_lag_s`, or one of the
        switches `lose_response`, `watch_stall` (with `then`), `watch_drop`, `watch_expire`, `stale_read` (with
        `resource_version`) and `cut_off`. `lasting_s` limits a stall, a stale view or a cut-off.

        Healing a fault that never fired raises `FaultNeverFired`, unless `must_hit` is false.
        """
        self.api_faults.append(inject_api_fault(self._objects, options, must_hit=must_hit))
        return self.api_faults[-1]

    @property
    def pod(self) -> PodChaos:
        """The injector for faults on pods, as in `chaos.pod.pause("web-0", for_s=10)`."""
        return PodChaos(self._objects)

    def probe(
        self,
        target: str,
        *,
        method: str = "",
        headers: Mapping[str, str] | None = None,
        body: str | bytes | None = None,
        contains: str | Sequence[str] = (),
        connections: Literal["both", "new", "reused"] = "both",
        source: str = "",
        namespace: str = "default",
        rate: float = 10.0,
        timeout_s: float = 1.0,
    ) -> TrafficProbe:
        """Start sending `rate` requests a second, and return once the first has completed.

        `target` is `KIND/NAME[:PORT][/PATH]` for an ingress, httproute, gateway, service or pod, or an http, https or
        tcp URL. It may start with the method, as in `POST ingress/shop/orders`. By default, every second request
        reuses a connection. Each response must be like the first successful one in status class and content type, and
        its body must have the texts in `contains`.

        `source` is a pod, a node or `host`. By default the probe stays where faults spare it and NetworkPolicies
        admit it, and issues a `ProbeSourceWarning` when it stops if faults spared no such place.
        """
        request = parse_request(target, method, headers or {}, body, contains=contains)
        self.before_component_fault()
        return TrafficProbe(
            self._layout.name,
            request,
            source=source,
            namespace=namespace,
            rate=rate,
            timeout_s=timeout_s,
            connections=connections,
            warns=True,
        )

    def kill(self, *names: str, hold: bool = False, for_s: float = 0.0) -> Injected:
        """Kill processes, or all of a node's, with SIGKILL. With `hold` or `for_s`, they stay down until healed.

        A node goes silent instead of closing its connections. Unsynced data is kept; `power_cut` loses it.
        """
        return self._inject("kill", names, for_s, hold=hold)

    def power_cut(self, *names: str, for_s: float = 0.0) -> Injected:
        """Cut the power of nodes or etcd members at the same instant. They go silent and lose their unsynced data.

        Healing boots them. They need their own disks: see `--node-disk` and `--store-disk` of `argosy up`.
        """
        return self._inject("power-cut", names, for_s)

    def why_no_power_cut(self, *names: str) -> str:
        """Return why this cluster cannot cut the power of these targets (by default its nodes), or "" if it can."""
        cluster = self._cluster()
        return power_cut.find_obstacle(cluster, names or [node.name for node in cluster.config.nodes])

    def pause(self, *names: str, for_s: float = 0.0) -> Injected:
        """Freeze the targets until the fault is healed, as SIGSTOP does."""
        return self._inject("pause", names, for_s)

    def restart(self, *names: str) -> Injected:
        """Stop the targets gracefully with SIGTERM. Their supervisor starts them again."""
        return self._inject("restart", names, 0.0)

    def partition(
        self,
        *names: str,
        from_: Sequence[str] = (),
        groups: Sequence[Sequence[str]] = (),
        direction: str = "",
        for_s: float = 0.0,
        must_hit: bool | None = None,
    ) -> Injected:
        """Cut the network between `names` and `from_` (by default everything else), or between `groups`."""
        others = split_names(from_)
        parts = [list(group) for group in groups] or [list(names), *([others] if others else [])]
        if groups and (names or others):
            raise FaultError("pass either target names or groups, not both")
        return self._inject("partition", (), for_s, must_hit=must_hit, groups=parts, direction=direction)

    def loss(
        self,
        *names: str,
        percent: float,
        peers: Sequence[str] = (),
        direction: str = "",
        for_s: float = 0.0,
        must_hit: bool | None = None,
    ) -> Injected:
        """Drop `percent` of the targets' packets at random, optionally only those exchanged with `peers`."""
        return self._inject(
            "loss",
            names,
            for_s,
            must_hit=must_hit,
            percent=percent,
            peers=peers,
            direction=direction,
        )

    def delay(
        self,
        *names: str,
        delay_ms: float,
        jitter_ms: float = 0.0,
        direction: str = "",
        for_s: float = 0.0,
        must_hit: bool | None = None,
    ) -> Injected:
        """Add latency to the packets that the targets send and receive."""
        return self._inject(
            "delay",
            names,
            for_s,
            must_hit=must_hit,
            delay_ms=delay_ms,
            jitter_ms=jitter_ms,
            direction=direction,
        )

    def bandwidth(
        self,
        *names: str,
        rate: str = "",
        bits_per_s: int = 0,
        direction: str = "",
        for_s: float = 0.0,
        must_hit: bool | None = None,
    ) -> Injected:
        """Limit the bandwidth of the targets' network links to a `rate` such as `1mbit`, or to `bits_per_s`."""
        return self._inject(
            "bandwidth",
            names,
            for_s,
            must_hit=must_hit,
            rate=rate,
            bits_per_s=bits_per_s,
            direction=direction,
        )

    def fill_disk(self, *names: str, percent: float = 100.0, for_s: float = 0.0) -> Injected:
        """Fill the disk of an etcd member, or of a node that has its own disk, up to `percent`."""
        return self._inject("fill-disk", names, for_s, percent=percent)

    def slow_disk(self, *names: str, sync_ms: float, for_s: float = 0.0) -> Injected:
        """Add `sync_ms` milliseconds to each disk sync of an etcd member."""
        return self._inject("slow-disk", names, for_s, sync_ms=sync_ms)

    def corrupt(
        self,
        target: str,
        *,
        path: str = "",
        mode: str = "flip",
        amount: int | None = None,
        files: int = 1,
        seed: int | None = None,
        namespace: str = "default",
    ) -> Injected:
        """Damage files on the local-path or emptyDir volumes of a pod, or on `pvc/NAME`. This cannot be healed.

        A workload such as `statefulset/db` stands for its first pod.
        `seed` chooses up to `files` of the files that `path` matches, a glob in the pod or in the PVC.
        The mode `flip` flips `amount` bits in each, by default one. `truncate` removes the last `amount` bytes, by
        default at most 4096. The pod and its node may be down.
        """
        self.before_component_fault()
        settings = {"path": path, "mode": mode, "amount": amount, "files": files, "seed": seed}
        fault = build_corrupt_fault(self._cluster(), target, namespace, **settings)
        return self._inject(fault.kind, fault.targets, 0.0, **fault.settings)

    def skew_clock(self, *names: str, skew_s: float, pods: bool = False, for_s: float = 0.0) -> Injected:
        """Shift the wall clock of the target processes by `skew_s` seconds.

        A node's containers are not affected, unless `pods` is true.
        """
        return self._inject("skew-clock", names, for_s, skew_s=skew_s, pods=pods)

    def plan(self, *, seed: int, duration_s: float = 60.0, **options: Any) -> list[Step]:
        """Return the schedule that `random` would run, without injecting anything.

        The options are `faults` (how many; by default one per six seconds), `kinds` (which kinds of fault), `exclude`
        (targets to leave alone) and `keep_quorum` (true by default).
        """
        self.before_component_fault()
        cluster = self._cluster()
        cluster.check_supports_faults()
        return schedule.plan_schedule(seed, list(cluster.components.values()), ScheduleOptions(duration_s, **options))

    @contextmanager
    def random(self, *, seed: int, duration_s: float = 60.0, **options: Any) -> Iterator[list[Step]]:
        """Inject random faults in the background during a `with` block, and heal the remaining ones on exit.

        The schedule is printed, and the same seed gives the same schedule. The options are those of `plan`.
        """
        steps = self.plan(seed=seed, duration_s=duration_s, **options)
        print(f"chaos seed {seed}:", *(runner.format_step(step) for step in steps), sep="\n")
        with runner.run_in_background(self._cluster(), steps, lambda text: print(text, flush=True)):
            yield steps

    def active(self) -> list[Fault]:
        """Return the faults of the cluster's components that are currently active."""
        return inject.list_active_faults(self._layout)

    def heal(self, *ids: str) -> None:
        """Heal the faults with these IDs or targets, or all faults if none is given. Raises `FaultNeverFired`.

        Without IDs, it also undoes what a killed check or chaos test has left.
        """
        __tracebackhide__ = True
        healed = heal_all_kinds(self._cluster(), self._objects, ids)
        for fault in self.api_faults:
            for final in healed.objects:
                if meta.uid(final) == fault.uid:
                    fault.note_healed(final)
        for final in healed.objects:
            report_healed(self._objects, final)
        self._report_notices(healed.faults)
        if healed.problem:
            raise FaultError(healed.problem)
        if healed.warning:
            warnings.warn(healed.warning, stacklevel=2)
        ended = {fault.begun_s: fault for fault in healed.faults}
        if not ids:  # This includes the faults that have expired.
            ended |= {key: fault for key, (name, fault) in _unchecked.items() if name == self._layout.name}
        for key in ended:
            _unchecked.pop(key, None)
        misses = [*find_link_misses(self._layout, ended.values()), *find_misses(healed.objects)]
        report_misses(misses, self._objects.on_unraised_miss)

    def _report_notices(self, faults: Sequence[Fault]) -> None:
        for notice in lapses.notices_of(self._layout, faults):
            if notice not in self._reported:
                self._reported.add(notice)
                (self._objects.on_lapse if notice.is_lapse else warnings.warn)(notice.text)

    def _cluster(self) -> LocalCluster:
        return inject.load_cluster(self._layout)

    def _inject(self, kind: str, names: Sequence[str], for_s: float, **settings: Any) -> Injected:
        self.before_component_fault()
        if self._objects.run:
            settings["run"] = self._objects.run
        fault = inject.inject_fault(self._cluster(), Fault(kind, tuple(names), settings), for_s)
        if fault.kind in links.LINK_FAULT_KINDS:
            _unchecked[fault.begun_s] = self._layout.name, fault
            if len(_unchecked) > MAX_UNCHECKED:
                del _unchecked[next(iter(_unchecked))]
        return Injected(self, fault)

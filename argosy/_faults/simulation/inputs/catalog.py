"""Finds workloads by the names that people use for them in the model file, in load files and in flags."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from argosy._base.config_file.schema import suggest_name
from argosy._faults.manifests.fields import SCALER_KINDS, WORKLOAD_KINDS, dig, pod_template
from argosy._faults.simulation.inputs.objects import NAME_LABELS, Key, ObjectSet, scale_target
from argosy._faults.simulation.inputs.values import list_names, quote
from argosy._kube.objects.types import JsonObject

SCALABLE_KINDS: Final = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")


class Catalog:
    """The workloads of one set of objects. For a variant, `base` has those of the base.

    The target of a load is a workload, or a Service whose endpoints belong to several workloads.
    """

    def __init__(self, objects: ObjectSet, base: Catalog | None = None) -> None:
        self.base = base
        self.objects = dict(objects.of_kinds(*WORKLOAD_KINDS))
        self.scalers = {scale_target(key, obj): obj for key, obj in objects.of_kinds(*SCALER_KINDS)}
        """The HPA or ScaledObject of each workload that has one."""
        counts = Counter(name for key in self.objects for name in _list_labels(key))
        self.labels = {key: next(name for name in _list_labels(key) if counts[name] == 1) for key in self.objects}
        """The shortest unique name of each workload."""
        self._by_name: dict[str, list[Key]] = defaultdict(list)
        self._by_alias: dict[str, list[Key]] = defaultdict(list)
        self._services = dict(objects.of_kinds("Service"))
        self._services_of: dict[Key, list[Key]] = defaultdict(list)
        self._members: dict[Key, list[Key]] = defaultdict(list)
        self._services_by_name: dict[str, list[Key]] = defaultdict(list)
        selectors = defaultdict(list)
        for key, obj in self._services.items():
            if selector := dig(obj, "spec", "selector", default={}):
                selectors[key.namespace].append((key, selector))
            for name in (*_list_labels(key), f"service/{key.name}", f"svc/{key.name}"):
                self._services_by_name[name.casefold()].append(key)
        for key, obj in self.objects.items():
            for name in (*_list_labels(key), f"{key.kind}/{key.name}"):
                self._by_name[name.casefold()].append(key)
            labels = dig(pod_template(obj), "metadata", "labels", default={})
            services = [
                service for service, selector in selectors[key.namespace] if selector.items() <= labels.items()
            ]
            self._services_of[key] = services
            for service in services:
                if _has_endpoints(obj, self._services[service]):
                    self._members[service].append(key)
            aliases = {dig(labels, label, default="") for label in NAME_LABELS} | {each.name for each in services}
            for alias in aliases - {""}:
                self._by_alias[alias.casefold()].append(key)
        self.unbacked_services = [key for key, _ in objects.of_kinds("Service") if not self.match(key.name)]
        """The Services whose names lead to no simulated workload."""
        # Every variant must get the same load, even if it adds or removes autoscalers.
        inherited = [key for key in base.default_workloads if key in self.objects] if base else []
        self.default_workloads: list[Key] = inherited or self._find_default_workloads()
        """The workloads that load which names none is most likely meant for."""
        targets = dict.fromkeys(map(self._widen, self.default_workloads))
        shared = {key for target in targets if target.kind == "Service" for key in self._members[target]}
        self.default_targets = [key for key in targets if key not in shared]
        self.is_default_ambiguous: bool = len(self.default_targets) > 1 or (
            base.is_default_ambiguous if base else self._has_other_servers({*shared, *self.default_workloads})
        )
        """Whether load that names no workload could as well be meant for another target."""

    def match(self, name: str) -> list[Key]:
        """Return the workloads with this name or, if there are none, those with such a Service or `app` label."""
        return self._by_name.get(name.casefold()) or self._by_alias.get(name.casefold(), [])

    def find(self, name: str) -> Key:
        """Return the one workload that a name stands for. Raises ValueError, which suggests others."""
        found = self.match(name.strip())
        if len(found) > 1:
            raise ValueError(f"{quote(name)} fits several workloads; write one of {self.describe(found)}")
        if not found:
            known = f"; the workloads are {self.describe(list(self.objects))}"
            raise ValueError(f"there is no workload {quote(name)}{self.suggest(name) or known}")
        return found[0]

    def has_load_balancer(self, key: Key) -> bool:
        """Return whether a Service of the type LoadBalancer selects a workload's pods."""
        return any(dig(self._services[each], "spec", "type") == "LoadBalancer" for each in self._services_of[key])

    def match_targets(self, name: str) -> list[Key]:
        """Return the targets that a name stands for. A shared Service comes before its workload of that name."""
        found = list(self._by_name.get(name.casefold(), ()))
        is_workload = bool(found)
        for service in self._services_by_name.get(name.casefold(), ()):
            members = self._members[service]
            if not is_workload or set(members) & set(found):
                found = [key for key in found if key not in members] + ([service] if len(members) > 1 else members)
        if not found and len(widened := set(map(self._widen, self.match(name)))) == 1 < len(self.match(name)):
            return list(widened)
        return found or self.match(name)

    def find_target(self, name: str) -> Key:
        """Return the one target of load that a name stands for. Raises ValueError, which suggests others."""
        found = self.match_targets(name.strip())
        return found[0] if len(found) == 1 else self.find(name)

    def find_all(self, name: str) -> list[Key]:
        """Return the workload with this name, or else those behind such a Service. Raises ValueError."""
        found = self.match(name.strip())
        return found if len(found) == 1 else self.list_members(self.find_target(name))

    def list_members(self, target: Key) -> list[Key]:
        """Return the workloads that receive a target's load."""
        return self._members[target] if target.kind == "Service" else [target]

    def overlap(self, target: Key, other: Key) -> bool:
        """Return whether two targets have a workload in common."""
        return not set(self.list_members(target)).isdisjoint(self.list_members(other))

    def suggest(self, name: str) -> str:
        """Return `; did you mean …?` with the closest workload, or an empty string if none is close."""
        return suggest_name(name, list(self.labels.values()))

    def describe(self, keys: Sequence[Key]) -> str:
        """List workloads or targets for a message."""
        return list_names(self.labels.get(key) or f"service/{key.name}" for key in keys)

    def _list_external_services(self, key: Key) -> list[Key]:
        types = ("LoadBalancer", "NodePort")
        return [each for each in self._services_of[key] if dig(self._services[each], "spec", "type") in types]

    def _widen(self, key: Key) -> Key:
        """Return the Service that a workload shares if all of its traffic is shared, or else the workload."""
        services = self._list_external_services(key) or self._services_of[key]
        narrowest = min(services, key=lambda each: len(self._members[each]), default=key)
        members = self.list_members(narrowest)
        return narrowest if len(members) > 1 and key in members else key

    def _has_other_servers(self, chosen: set[Key]) -> bool:
        """Return whether another Deployment has a Service too, and no autoscaler singles out the chosen workloads."""
        if any(key in self.scalers or key.kind == "ScaledJob" for key in chosen):
            return False
        others = (key for key in self.objects.keys() - chosen if key.namespace != "kube-system")
        return any(key.kind == "Deployment" and self._services_of[key] for key in others)

    def _find_default_workloads(self) -> list[Key]:
        keys = [key for key in self.objects if key.namespace != "kube-system"] or list(self.objects)
        deployments = [key for key in keys if key.kind == "Deployment"]
        return (
            [key for key in keys if key in self.scalers or key.kind == "ScaledJob"]
            or [key for key in keys if self._list_external_services(key)]
            or [key for key in deployments if self._services_of[key]]
            or [key for key in keys if self._services_of[key]]
            or deployments
            or [key for key in keys if key.kind not in ("Job", "CronJob")]
        )


def _has_endpoints(workload: JsonObject, service: JsonObject) -> bool:
    """Return whether the pods of a workload that a Service selects serve it. They must have a port that it names."""
    containers = dig(pod_template(workload), "spec", "containers", default=[])
    names = {dig(port, "name", default="") for each in containers for port in dig(each, "ports", default=[])}
    wanted = {dig(port, "targetPort", default="") for port in dig(service, "spec", "ports", default=[])}
    return not workload["kind"].endswith("Job") and bool(not wanted or wanted & {"", *names})


def _list_labels(key: Key) -> tuple[str, str, str]:
    return key.name, f"{key.namespace}/{key.name}", f"{key.namespace}/{key.kind}/{key.name}"

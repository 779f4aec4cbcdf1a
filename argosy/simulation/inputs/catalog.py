"""Finds workloads by the names that people use for them in the model file, in load files and in flags."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from argosy.config_file.schema import suggest_name
from argosy.simulation.inputs.objects import (
    NAME_LABELS,
    SCALER_KINDS,
    WORKLOAD_KINDS,
    Key,
    ObjectSet,
    dig,
    pod_template,
    scale_target,
)
from argosy.simulation.inputs.values import list_names, quote

SCALABLE_KINDS: Final = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")


class Catalog:
    """The workloads of one set of objects. For a variant, `base` has those of the base."""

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
        self._service_types: dict[Key, set[str]] = {}
        selectors = defaultdict(list)
        for key, service in objects.of_kinds("Service"):
            if selector := dig(service, "spec", "selector", default={}):
                selectors[key.namespace].append((key.name, dig(service, "spec", "type", default=""), selector))
        for key, obj in self.objects.items():
            for name in (*_list_labels(key), f"{key.kind}/{key.name}"):
                self._by_name[name.casefold()].append(key)
            labels = dig(pod_template(obj), "metadata", "labels", default={})
            services = {
                name: type_
                for name, type_, selector in selectors[key.namespace]
                if selector.items() <= labels.items()
            }
            self._service_types[key] = set(services.values())
            for alias in {*services, *(dig(labels, label, default="") for label in NAME_LABELS)} - {""}:
                self._by_alias[alias.casefold()].append(key)
        self.unbacked_services = [key for key, _ in objects.of_kinds("Service") if not self.match(key.name)]
        """The Services whose names lead to no simulated workload."""
        # Every variant must get the same load, even if it adds or removes autoscalers.
        inherited = [key for key in base.default_targets if key in self.objects] if base else []
        self.default_targets: list[Key] = inherited or self._find_default_targets()
        """The workloads that load which names none is most likely meant for."""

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
        return "LoadBalancer" in self._service_types[key]

    def suggest(self, name: str) -> str:
        """Return `; did you mean …?` with the closest workload, or an empty string if none is close."""
        return suggest_name(name, list(self.labels.values()))

    def describe(self, keys: Sequence[Key]) -> str:
        """List workloads for a message."""
        return list_names(self.labels[key] for key in keys)

    def _find_default_targets(self) -> list[Key]:
        deployments = [key for key in self.objects if key.kind == "Deployment"]
        return (
            [key for key in self.objects if key in self.scalers or key.kind == "ScaledJob"]
            or [key for key in self.objects if self._service_types[key] & {"LoadBalancer", "NodePort"}]
            or [key for key in deployments if self._service_types[key]]
            or [key for key in self.objects if self._service_types[key]]
            or deployments
            or [key for key in self.objects if key.kind not in ("Job", "CronJob")]
        )


def _list_labels(key: Key) -> tuple[str, str, str]:
    return key.name, f"{key.namespace}/{key.name}", f"{key.namespace}/{key.kind}/{key.name}"

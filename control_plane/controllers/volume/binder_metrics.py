"""The PV and PVC count metrics, named as in upstream's `pkg/controller/volume/persistentvolume/metrics`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from argosy.daemon.exposition import Lines, family
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.scheduling.volume_binding import attributes_class

_PLUGINS = {"hostPath": "kubernetes.io/host-path", "local": "kubernetes.io/local-volume", "nfs": "kubernetes.io/nfs"}


def _plugin(volume: JsonObject) -> str:
    source = storage.csi_source(volume)
    if source is not None:
        return f"{storage.CSI_PLUGIN}:{source.get('driver', '')}"
    return next((_PLUGINS[name] for name in storage.source_names(meta.spec(volume)) if name in _PLUGINS), "N/A")


def families(claims: Sequence[JsonObject], volumes: Sequence[JsonObject]) -> Iterator[Lines]:
    sorts = Counter((_plugin(volume), storage.volume_mode(volume)) for volume in volumes)
    yield family("gauge", "pv_collector_total_pv_count", "Persistent volumes", sorts, ("plugin_name", "volume_mode"))
    for word, is_bound in (("bound", True), ("unbound", False)):
        of_volumes = Counter(
            (storage.volume_class(volume),)
            for volume in volumes
            if (meta.status(volume).get("phase") == "Bound") == is_bound
        )
        about = f"Persistent volumes that are {word}"
        yield family("gauge", f"pv_collector_{word}_pv_count", about, of_volumes, ("storage_class",))
        of_claims = Counter(
            (meta.namespace(claim), storage.claim_class(claim), attributes_class(claim))
            for claim in claims
            if (meta.status(claim).get("phase") == "Bound") == is_bound
        )
        labels = ("namespace", "storage_class", "volume_attributes_class")
        yield family(
            "gauge", f"pv_collector_{word}_pvc_count", f"Persistent volume claims that are {word}", of_claims, labels
        )

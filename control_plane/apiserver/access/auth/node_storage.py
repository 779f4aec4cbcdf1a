"""What a pod's CSI volumes open to its node: the secrets that their drivers need there, and tokens for those drivers.

Rules: VisitPVSecretNames in pkg/api/v1/persistentvolume, and podReferencesAudience of NodeRestriction.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from argosy.control_plane.apiserver.state.resources import Resources
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject

NODE_SECRETS: Final = ("nodeStageSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef")
"""The others are for the driver's controller."""


class NodeStorage:
    def __init__(self, resources: Resources) -> None:
        self._claims = resources.require("", "persistentvolumeclaims").cache
        self._volumes = resources.require("", "persistentvolumes").cache
        self._drivers = resources.require("storage.k8s.io", "csidrivers").cache

    def secrets(self, pod: JsonObject) -> set[str]:
        """As `namespace/name`; they may be of any namespace."""
        references = (source.get(field) for source in self._sources(pod) for field in NODE_SECRETS)
        return {storage.reference_key(reference) for reference in references if reference}

    def audiences(self, pod: JsonObject) -> set[str]:
        """Whom the tokens are for that the drivers of the pod's volumes ask for."""
        inline = [volume["csi"] for volume in meta.spec(pod).get("volumes") or () if volume.get("csi")]
        drivers = (self._drivers.get(source.get("driver", "")) for source in (*inline, *self._sources(pod)))
        return {
            str(wanted.get("audience") or "")
            for driver in drivers
            if driver is not None
            for wanted in meta.spec(driver.obj).get("tokenRequests") or ()
        }

    def _sources(self, pod: JsonObject) -> Iterator[JsonObject]:
        """Anybody may name a volume in a claim, so the volume must name the claim too."""
        for key in storage.pod_claim_keys(pod):
            claim = self._claims.get(key)
            volume = self._volumes.get(storage.claim_volume(claim.obj)) if claim is not None else None
            if volume is not None and storage.volume_claim(volume.obj) == key:
                yield storage.csi_source(volume.obj) or {}

"""Finds the risks that only the user's own manifests show, because the cluster fills in what they leave out."""

from collections.abc import Iterator, Sequence

from argosy._faults.engine.evidence import Cause
from argosy._faults.manifests.fields import SCALER_KINDS, dig
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def find_rendered_risks(objects: Sequence[JsonObject]) -> Iterator[Cause]:
    """Yield each workload whose manifest sets the replicas that an autoscaler owns."""
    for scaler in (each for each in objects if each["kind"] in SCALER_KINDS):
        target = dig(scaler, "spec", "scaleTargetRef")
        wanted = dig(target, "kind") or "Deployment", dig(target, "name"), meta.namespace(scaler)
        for each in objects:
            replicas = dig(each, "spec", "replicas")
            if (each["kind"], meta.name(each), meta.namespace(each)) == wanted and replicas is not None:
                text = (
                    f"its manifest sets replicas to {replicas} although {scaler['kind']} {meta.name(scaler)} "
                    "scales it, so each deployment undoes the scaling"
                )
                workload = f"{each['kind'].lower()}/{meta.name(each)}"
                yield Cause("replicas-undo-autoscaling", workload, text, "Leave replicas out of the manifest.")

"""Builds a CronJob's Job, for its controller and for a client that runs it now.

Upstream: `getJobFromTemplate2` in pkg/controller/cronjob/utils.go.
"""

from collections.abc import Mapping

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def build_job(cron_job: JsonObject, name: str, annotations: Mapping[str, str]) -> JsonObject:
    """Return a Job from the template of a CronJob, which owns it. It gets `annotations` beside the template's."""
    template = meta.spec(cron_job).get("jobTemplate") or {}
    metadata: JsonObject = {
        "name": name,
        "namespace": meta.namespace(cron_job),
        "annotations": {**meta.annotations(template), **annotations},
        "ownerReferences": [meta.owner_reference(cron_job)],
    }
    if labels := meta.labels(template):
        metadata["labels"] = labels
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": meta.spec(template)}

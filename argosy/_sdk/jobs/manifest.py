"""Turns the manifest that a caller passes into the Job that a run creates. Does no I/O."""

import copy
from typing import Final

from argosy._base.host import real_host
from argosy._kube.objects import errors, generate, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import file_layout
from argosy._sdk.jobs.file_layout import Files
from argosy._sdk.jobs.ownership import KEEP_ANNOTATION, RUN_LABEL
from argosy._sdk.jobs.roles import MAIN_ANNOTATION

_TOKEN_BYTES: Final = 8
_UID_LABELS: Final = ("batch.kubernetes.io/controller-uid", "controller-uid")
_GENERATED_LABELS: Final = (*_UID_LABELS, "batch.kubernetes.io/job-name", "job-name")
_STORED_METADATA: Final = (
    *("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"),
    *("deletionTimestamp", "deletionGracePeriodSeconds"),
)


def prepare(
    given: JsonObject, namespace: str, *, keep: bool, main_container: str = "", files: Files | None = None
) -> JsonObject:
    """Return a copy of a manifest that has its final name and a new token. Raises ApiError 400 if it is no Job."""
    is_job = isinstance(given, dict) and given.get("kind", "Job") == "Job"
    if not is_job or not meta.spec(meta.spec(given).get("template") or {}).get("containers"):
        raise errors.bad_request(
            "run needs the manifest of a Job, as a dictionary with spec.template.spec.containers"
        )
    job = copy.deepcopy(given)
    template = job["spec"]["template"]
    for each in (job, template):
        each["metadata"] = meta.metadata(each) | {"labels": dict(meta.labels(each))}
    metadata = job["metadata"]
    metadata["annotations"] = meta.annotations(job) | {KEEP_ANNOTATION: str(keep).lower()}
    _remove_generated(job)
    rng = real_host().rng
    label = {RUN_LABEL: rng.token(_TOKEN_BYTES).hex()}
    metadata["name"] = metadata.get("name") or generate.generate_name(metadata.get("generateName") or "job-", rng)
    metadata["namespace"] = namespace
    # The API server copies the template's labels only to a Job that has none.
    metadata["labels"] = (meta.labels(job) or meta.labels(template)) | label
    template["metadata"]["labels"] |= label
    template["spec"]["restartPolicy"] = template["spec"].get("restartPolicy") or "Never"
    if main_container:
        _make_sidecars(template["spec"], main_container)
        metadata["annotations"][MAIN_ANNOTATION] = main_container
    file_layout.add_helpers(job, files or Files())
    return job


def check_main_container(spec: JsonObject, name: str) -> None:
    """Raise ApiError 400 unless a pod's spec has a container with this name."""
    if name not in (names := [each.get("name", "") for each in spec["containers"]]):
        raise errors.bad_request(f"the Job has no container {name} (its containers: {', '.join(names)})")


def _remove_generated(job: JsonObject) -> None:
    """Remove what the API server or an earlier run has added to a Job that was fetched."""
    job.pop("status", None)
    for field in _STORED_METADATA:
        job["metadata"].pop(field, None)
    spec = job["spec"]
    selected = (spec.get("selector") or {}).get("matchLabels") or {}
    if not spec.get("manualSelector") and not selected.keys().isdisjoint(_UID_LABELS):
        del spec["selector"]
        for each in (job, spec["template"]):
            each["metadata"]["labels"] = {
                key: value for key, value in meta.labels(each).items() if key not in _GENERATED_LABELS
            }
    file_layout.remove_helpers(job)


def _make_sidecars(spec: JsonObject, main_container: str) -> None:
    """Turn the other containers into native sidecars, so that Kubernetes itself ends, counts and retries the pod."""
    check_main_container(spec, main_container)
    if others := [
        each | {"restartPolicy": "Always"} for each in spec["containers"] if each["name"] != main_container
    ]:
        spec["initContainers"] = [*(spec.get("initContainers") or ()), *others]
        spec["containers"] = [each for each in spec["containers"] if each["name"] == main_container]

"""Says why an application does not work on the temporary cluster, and saves the evidence before that is removed."""

import asyncio
import os
from collections.abc import Iterable, Sequence
from typing import Final

from argosy._base.errors import UserError, describe_error
from argosy._diagnosis.recording import file
from argosy._diagnosis.ui import page
from argosy._diagnosis.why.live import unwell
from argosy._faults.check.temporary.cluster import ARGOSY, TemporaryCluster
from argosy._faults.check.temporary.stand_ins.contents import list_contents
from argosy._faults.check.temporary.stand_ins.inventory import Reference, StandIn
from argosy._faults.engine.application.groups import list_statuses
from argosy._faults.engine.changes.running import run_command
from argosy._kube.objects import conditions, meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.deploy.lifecycle import known_secrets, recording
from argosy.deploy.spec.layout import Layout

WHY_TIMEOUT_S: Final = 20.0
MAX_EXPLAINED: Final = 3


async def diagnose(client: Client, cluster: str, provided: Sequence[StandIn], *, is_kept: bool) -> list[str]:
    """Return the diagnoses of `argosy why`, and the stand-ins that may be to blame. Raises ApiError."""
    client.reports_warnings = False  # The rules also read deprecated kinds.
    found = await unwell(client, None, cluster=cluster, timeout_s=WHY_TIMEOUT_S)
    shown = [each for each in found if each.findings][:MAX_EXPLAINED]
    lines = [str(each if is_kept else each.without_commands()) for each in shown]
    pods = [each for each in (await client.pods.list(namespace="")).items if meta.namespace(each) != "kube-system"]
    # Pods that look well may still answer with errors, and then any of them may be at fault.
    failing = list(filter(_is_failing, pods))
    if used := list_used(failing or pods, provided):
        lines.append(
            f"{'Its failing' if failing else 'Its'} pods use stand-ins: {'; '.join(map(str, used))}. "
            "If they need the real ones, put those in a file, and pass it with an earlier -f"
        )
    return lines


def list_used(pods: Iterable[JsonObject], provided: Sequence[StandIn]) -> list[StandIn]:
    """Return the stand-ins whose emptiness these pods could notice."""
    used: set[Reference] = set()
    for pod in pods:
        spec, namespace = meta.spec(pod), meta.namespace(pod)
        used.update(reference for reference, _ in list_contents(spec, namespace))
        used.update(Reference("PersistentVolumeClaim", name, namespace) for name in storage.pod_pvc_names(pod))
        used.add(Reference("ServiceAccount", spec.get("serviceAccountName") or "", namespace))
    return [each for each in provided if each.reference in used]


def _is_failing(pod: JsonObject) -> bool:
    has_restarted = any(each.get("restartCount") for each in list_statuses(pod, with_init=True))
    return meta.status(pod).get("phase") != "Succeeded" and (has_restarted or not conditions.is_true(pod, "Ready"))


async def save_evidence(cluster: TemporaryCluster, directory: str) -> str | None:
    """Save the logs and the recording in a new directory, and return what went wrong, if anything did."""
    await asyncio.to_thread(known_secrets.synchronize, cluster.name)
    if problem := await run_command([*ARGOSY, "export", "logs", directory], cluster.environment):
        return problem
    try:
        await asyncio.to_thread(_save_recording, Layout(cluster.name), os.path.join(directory, "recording"))
    except (UserError, OSError) as error:
        return describe_error(error)
    return None


def _save_recording(layout: Layout, stem: str) -> None:
    file.write_recording(f"{stem}.jsonl.gz", recording.read_recording(layout))
    page.write_recording_html(recording.read_recording(layout), f"{stem}.html")

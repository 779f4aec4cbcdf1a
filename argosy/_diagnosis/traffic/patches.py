"""Builds the strategic merge patches that fix common mistakes in workloads, and reads what they change."""

import math
import re
from collections.abc import Collection, Sequence
from typing import Final
from urllib.parse import urlsplit

from argosy._base.well_known import SECRET_PLACEHOLDER, ZONE_LABEL
from argosy._diagnosis.traffic.findings import Edit, Fix
from argosy._diagnosis.traffic.scene import Scene, shorten
from argosy._diagnosis.traffic.timelines import PodTimeline
from argosy._kube.objects import meta, selectors
from argosy._kube.objects.types import JsonObject

HOSTNAME_LABEL: Final = "kubernetes.io/hostname"
DEFAULT_GRACE_S: Final = 30
PROBE_HANDLERS: Final = ("httpGet", "tcpSocket", "exec", "grpc")
_TEMPLATE_KINDS: Final = ("deployment/", "statefulset/", "daemonset/")
_SLEEP: Final = re.compile(r"(?<![\w-])sleep\s+(\d+(?:\.\d+)?)(m?)")
_ONLY_SLEEP: Final = re.compile(r"(\S*sh -c )?\S*sleep [\d.]+[sm]?")
_BEFORE_FIRST_COMMAND: Final = re.compile(r"(\S*sh -\w*c\s+)?(exec\s+)?(\S*/)?")


def fix_template(workload: str, text: str, spec: JsonObject) -> Fix | None:
    """Return the fix that merges `spec` into a workload's pods, or None for a kind that does not roll them out."""
    if not workload.startswith(_TEMPLATE_KINDS):
        return None
    return Fix(text, (Edit(workload, {"spec": {"template": {"spec": spec}}}),))


def fix_container(workload: str, text: str, container: JsonObject, **fields: object) -> Fix | None:
    """Return the fix that merges `fields` into one container of a workload."""
    return fix_template(workload, text, {"containers": [{"name": container["name"], **fields}]})


def read_pre_stop(container: JsonObject) -> JsonObject:
    """Return a container's preStop hook, which is empty if it has none."""
    return (container.get("lifecycle") or {}).get("preStop") or {}


def read_pre_stop_sleep_s(container: JsonObject, *, first: bool = False) -> float:
    """Return how long a container's preStop hook says that it sleeps, or with `first`, before it does anything."""
    hook = read_pre_stop(container)
    if "sleep" in hook:
        return float(hook["sleep"]["seconds"])
    found = _SLEEP.search(" ".join((hook.get("exec") or {}).get("command") or ()))
    if not found or (first and not _BEFORE_FIRST_COMMAND.fullmatch(found.string[: found.start()])):
        return 0.0
    return float(found[1]) * (60 if found[2] else 1)


def read_grace_s(pod: PodTimeline) -> int:
    """Return the grace period that a pod's deletion had, or would have."""
    written = int(meta.spec(pod.pod).get("terminationGracePeriodSeconds", DEFAULT_GRACE_S))
    return written if pod.grace_s is None else pod.grace_s


def fix_pre_stop(
    pod: PodTimeline, containers: Sequence[JsonObject], needed_s: float, *, broken: Collection[str] = ()
) -> Fix | None:
    """Return the fix that delays SIGTERM by at least `needed_s`, and that keeps what each working hook does.

    `broken` names the containers whose hooks do not work. The result is None if a hook cannot be kept.
    """
    # Each scenario measures a slightly different need. Few sizes make them offer the same patch.
    seconds = next((each for each in (5, 15, 30) if each >= needed_s), math.ceil(needed_s))
    short = [
        each for each in containers if each["name"] in broken or read_pre_stop_sleep_s(each, first=True) < seconds
    ]
    if not short or any("httpGet" in read_pre_stop(each) and each["name"] not in broken for each in short):
        return None
    kept_s, patches = 0.0, []
    for container in short:
        hook = read_pre_stop(container)
        command = (hook.get("exec") or {}).get("command") or ()
        new: JsonObject = {**dict.fromkeys(hook), "sleep": {"seconds": seconds}}
        if command and container["name"] not in broken and not _ONLY_SLEEP.fullmatch(" ".join(command)):
            # A container has only one hook, and this one does more than sleep.
            new = {"exec": {"command": ["sh", "-c", f'sleep {seconds}; exec "$@"', "sh", *command]}}
            kept_s = max(kept_s, read_pre_stop_sleep_s(container))
        patches.append({"name": container["name"], "lifecycle": {"preStop": new}})
    spec: JsonObject = {"containers": patches}
    text = ", and ".join(_describe_sleep(pod, each, seconds, is_broken=each["name"] in broken) for each in short)
    if read_grace_s(pod) < seconds + kept_s + 5:
        spec["terminationGracePeriodSeconds"] = grace_s = max(DEFAULT_GRACE_S, seconds + math.ceil(kept_s) + 10)
        text += f", and raise its grace period to {grace_s} s"
    return fix_template(pod.workload, text, spec)


def _describe_sleep(pod: PodTimeline, container: JsonObject, seconds: int, *, is_broken: bool) -> str:
    has_several = len(meta.spec(pod.pod)["containers"]) > 1
    subject = f"container {container['name']} of {pod.workload}" if has_several else pod.workload
    if not read_pre_stop(container):
        return f"add a preStop sleep of {seconds} s to {subject}"
    return f"make the preStop hook of {subject} {'a sleep action of' if is_broken else 'first sleep for'} {seconds} s"


def replace_handler(probe: JsonObject, handler: JsonObject) -> JsonObject:
    """Return the patch that gives a probe another handler."""
    return {**{name: None for name in PROBE_HANDLERS if name in probe}, **handler}


def describe_probe(probe: JsonObject) -> str:
    """Say what a probe does, such as `GET /healthz`. A command is left out, because it may hold a password."""
    if "httpGet" in probe:
        return f"GET {probe['httpGet'].get('path') or '/'}"
    if "tcpSocket" in probe:
        return f"a connection to port {probe['tcpSocket']['port']}"
    return "a gRPC health check" if "grpc" in probe else "a command"


def find_port(scene: Scene, pod: PodTimeline, container: JsonObject) -> int | str | None:
    """Return the number or name of the port on which a container serves, if that is known."""
    own = [each for port in container.get("ports") or () for each in (port["containerPort"], port.get("name"))]
    targets = scene.list_target_ports(pod)
    probes = (container.get(name) or {} for name in ("readinessProbe", "livenessProbe"))
    probed = [probe[name]["port"] for probe in probes for name in ("httpGet", "tcpSocket", "grpc") if name in probe]
    return next(iter([each for each in targets if each in own] or probed or own or targets), None)


def read_get_path(request_name: str) -> str:
    """Return the path of a request such as `GET ingress/shop/products`, or an empty string if it is no GET.

    A request whose name hides a value has no path either, because the placeholder must not get into a manifest.
    """
    method, target, *_ = *request_name.split(" "), ""  # A number may follow, as in `GET service/api/ #2`.
    if SECRET_PLACEHOLDER in target.partition("?")[2]:
        return ""
    url = urlsplit(target if "://" in target.partition("?")[0] else f"//{target.partition('/')[2]}")
    return (url.path or "/") + (f"?{url.query}" if url.query else "") if method == "GET" else ""


def build_spread(scene: Scene, pod: PodTimeline, shared: JsonObject | None = None) -> JsonObject:
    """Return the part of a pod spec that spreads a workload over nodes, and over zones if there are several.

    `shared` selects the pods of several workloads that are to be spread together.
    """
    selector = shared or meta.spec(scene.workloads.get(pod.workload, {})).get("selector") or {}
    existing = {each["topologyKey"]: each for each in meta.spec(pod.pod).get("topologySpreadConstraints") or ()}
    has_zones = len({meta.labels(node).get(ZONE_LABEL) for node in scene.nodes} - {None}) > 1
    constraints = []
    for key in (HOSTNAME_LABEL, ZONE_LABEL) if has_zones else (HOSTNAME_LABEL,):
        old = existing.get(key, {}).get("labelSelector")
        is_wrong = old and (shared or not selectors.from_label_selector(old).matches(meta.labels(pod.pod)))
        constraint = {
            "topologyKey": key,
            "maxSkew": 1,
            "whenUnsatisfiable": "DoNotSchedule",
            "nodeTaintsPolicy": "Honor",  # Otherwise, a drained or lost node keeps replacements pending.
            "labelSelector": {**selector, "$patch": "replace"} if is_wrong else selector,
        }
        if pod.workload.startswith("deployment/") and not shared:
            constraint["matchLabelKeys"] = ["pod-template-hash"]  # Otherwise, a rollout also counts the old pods.
        elif shared and existing.get(key, {}).get("matchLabelKeys"):
            constraint["matchLabelKeys"] = None  # Each workload has its own hash.
        constraints.append(constraint)
    return {"topologySpreadConstraints": constraints}


def build_pdb_edit(scene: Scene, pod: PodTimeline, shared: JsonObject | None = None) -> Edit:
    """Return the edit after which a PDB allows the eviction of one pod at a time, of a workload or of `shared`."""
    spec: JsonObject = {"minAvailable": None, "maxUnavailable": 1}
    if selecting := scene.list_pdbs(pod):
        if shared:
            spec["selector"] = shared
        return Edit(f"poddisruptionbudget/{meta.name(selecting[0])}", {"spec": spec})
    name = shorten(pod.workload)
    selector = shared or meta.spec(scene.workloads.get(pod.workload, {})).get("selector")
    if namesake := next((each for each in scene.pdbs if meta.name(each) == name), None):
        if not meta.status(namesake).get("expectedPods"):
            return Edit(f"poddisruptionbudget/{name}", {"spec": {**spec, "selector": selector}})
        name += "-pods"
    body = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}}
    return Edit(f"poddisruptionbudget/{name}", {**body, "spec": {"maxUnavailable": 1, "selector": selector}}, True)


def has_volume_claim(pod: PodTimeline) -> bool:
    """Return whether a pod keeps data, so that a second copy of it may be unsafe."""
    return any("persistentVolumeClaim" in volume for volume in meta.spec(pod.pod).get("volumes") or ())

"""Finds the application in a repository, and suggests options from its objects, for `argosy check --init`."""

import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from argosy._base.errors import UserError
from argosy._faults.check.temporary.stand_ins.inventory import count_replicas, name_object
from argosy._faults.manifests import rendering
from argosy._faults.manifests.fields import dig, pod_template
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import MANIFEST_SUFFIXES
from argosy.deploy.faults.targets.owners import WORKLOAD_KINDS

MAX_DEPTH: Final = 4
MAX_DIRECTORIES: Final = 20_000
MAX_SUGGESTED: Final = 8
_SKIPPED: Final = ("node_modules", "vendor", "venv", "testdata", "argosy-results")
_HTTP_PORTS: Final = (80, 3000, 5000, 8000, 8080)
_HTTP_NAME: Final = re.compile(r"\b(http|web|ui|rest)\b")
_OTHER_NAME: Final = re.compile(r"metrics|monitor|exporter|prom|health|grpc|https")
"""Matches a port that is not for the application's users, or that a plain GET does not suit."""
_MANIFEST_DIRECTORIES: Final = ("k8s", "kube", "kubernetes", "manifests", "deploy", "deployment")


def find_source() -> str:
    """Return the only chart below the working directory, or else its kustomization or manifests.

    Raises UserError if there is none, or more than one.
    """
    directories = list(_walk())
    for is_wanted in (rendering.is_chart, rendering.is_kustomization, _has_manifests):
        found = [os.path.join(".", each) if each.parts else "." for each in directories if is_wanted(each)]
        if len(found) == 1:
            return found[0]
        if found:
            names = ", ".join(found[:MAX_SUGGESTED]) + (" and more" if found[MAX_SUGGESTED:] else "")
            raise UserError(f"the application could be {names}; choose, as in `argosy check --init -f {found[0]}`")
    raise UserError("found no chart, kustomization or manifests here; name them, as in `argosy check --init -f PATH`")


def _walk() -> Iterator[Path]:
    for _, (directory, children, _) in zip(range(MAX_DIRECTORIES), Path().walk(), strict=False):
        is_leaf = rendering.is_chart(directory) or len(directory.parts) >= MAX_DEPTH
        children[:] = [] if is_leaf else sorted(each for each in children if each[0] != "." and each not in _SKIPPED)
        yield directory


def _has_manifests(directory: Path) -> bool:
    return directory.name in _MANIFEST_DIRECTORIES and any(
        each.name.endswith(MANIFEST_SUFFIXES) for each in directory.iterdir()
    )


def list_values_files(location: str) -> list[str] | None:
    """Return one of a chart's own files with further values, if it has any, or None if this is no chart."""
    path = Path(location)
    if path.exists() and not rendering.is_chart(path) and not location.endswith(".tgz"):
        return None
    patterns = ("values?*prod*.y*ml", "values?*.y*ml", "ci/*.y*ml")
    return [str(each) for pattern in patterns for each in sorted(path.glob(pattern))][:1]


def suggest(objects: Sequence[JsonObject]) -> tuple[list[str], dict[str, Any]]:
    """Return sentences about the objects, and values for the file's keys that the user may want."""
    workloads = [each for each in objects if each["kind"] in WORKLOAD_KINDS and count_replicas(each)]
    found = []
    for each in workloads:
        count = "a pod on each node" if each["kind"] == "DaemonSet" else f"{count_replicas(each)} replicas"
        containers = meta.spec(meta.spec(each).get("template") or {}).get("containers") or ()
        images = ", ".join(dict.fromkeys(str(one.get("image")) for one in containers))
        found.append(f"Found {name_object(each)}, with {count.replace('1 replicas', 'one replica')} of {images}.")
    services = [each for each in objects if each["kind"] == "Service" and meta.spec(each).get("clusterIP") != "None"]
    requests = [f"GET {each}" for obj in objects for each in _list_routes(obj)]
    requests = requests or [f"GET {target}" for each in services if (target := _find_http(each, workloads))]
    if not requests:
        found.append(
            "Found no route, and no Service that looks like HTTP. Under `traffic` (--traffic), name a command that "
            "uses the application and fails if it does not work."
        )
    suggested = {
        "requests": list(dict.fromkeys(requests)),
        "singletons": [
            name_object(each) for each in workloads if each["kind"] != "DaemonSet" and count_replicas(each) == 1
        ],
        "optional": [
            meta.name(each) for each in services if "cache" in meta.name(each) or "redis" in meta.name(each)
        ],
    }
    return found, {key: each[:MAX_SUGGESTED] for key, each in suggested.items()}


def _find_http(service: JsonObject, workloads: Sequence[JsonObject]) -> str | None:
    """Return a request's target for the first port of a Service that looks like HTTP."""
    selector = dig(service, "spec", "selector", default={})
    templates = map(pod_template, workloads)
    behind = [each for each in templates if selector.items() <= dig(each, "metadata", "labels", default={}).items()]
    probed = {port for each in behind if selector for port in _list_probed_ports(each)}
    ports = dig(service, "spec", "ports", default=[])
    for port in ports:
        number, target = dig(port, "port"), dig(port, "targetPort") or dig(port, "port")
        words = f"{dig(port, 'name')} {dig(port, 'appProtocol')} {target}".lower()
        is_http = _HTTP_NAME.search(words) or str(target) in probed or number in _HTTP_PORTS
        if is_http and not _OTHER_NAME.search(words) and dig(port, "protocol") in (None, "TCP"):
            return f"service/{meta.name(service)}{f':{number}' if ports[1:] else ''}/"
    return None


def _list_probed_ports(template: JsonObject) -> Iterator[str]:
    """Yield the numbers and names of the ports that are probed with HTTP."""
    # Only the first container counts, because a database's sidecar may export metrics over HTTP.
    for container in dig(template, "spec", "containers", default=[])[:1]:
        probes = (dig(container, each, "httpGet") for each in ("readinessProbe", "livenessProbe"))
        probed = {str(dig(each, "port")) for each in probes if each and dig(each, "scheme") != "HTTPS"}
        yield from probed
        for port in dig(container, "ports", default=[]):
            names = {str(dig(port, "name", default="")), str(dig(port, "containerPort"))}
            if names & probed:
                yield from names


def _list_routes(obj: JsonObject) -> Iterator[str]:
    """Yield a request's target for each path of an Ingress or HTTPRoute that is no regular expression."""
    if obj["kind"] not in ("Ingress", "HTTPRoute"):
        return
    for rule in meta.spec(obj).get("rules") or ():
        paths = [each.get("path") for each in (rule.get("http") or {}).get("paths") or ()]
        paths += [(each.get("path") or {}).get("value") for each in rule.get("matches") or ()]
        for path in (each or "/" for each in paths or ["/"]):
            if set(path).isdisjoint("()*$^[ "):
                yield name_object(obj) + path

"""Validates log, exec, attach and port-forward options against the pod, and builds the kubelet's URLs. Does no I/O.

The error messages are upstream's (k8s.io/kubernetes `pkg/registry/core/pod/strategy.go` and
`pkg/apis/core/validation`).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import quote, urlencode

from argosy._base import component_pods
from argosy._diagnosis.pod_facts import FACTS_OPTION, FACTS_PATH
from argosy._kube import versions
from argosy._kube.objects import errors as status
from argosy._kube.objects.errors import FieldError
from argosy._kube.objects.times import parse_rfc3339, rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._wire.streaming import remotecommand
from argosy._wire.streaming.remotecommand import ExecOptions

QueryParameters = Mapping[str, Sequence[str]]
LOG_BOOLEAN_OPTIONS: Final = ("follow", "previous", "timestamps", "insecureSkipTLSVerifyBackend")
LOG_OPTION_MINIMUMS: Final = {"sinceSeconds": 1, "tailLines": 0, "limitBytes": 1}
LOG_STREAM_NAMES: Final = ("All", "Stdout", "Stderr")


def resolve_container_name(pod: JsonObject, wanted: str) -> str:
    """Return the name of the requested container. `wanted` may be empty if the pod has only one.

    Raises ApiError 400 if the name is unknown, or is required and missing.
    """
    spec = pod["spec"]
    name = pod["metadata"]["name"]
    containers = [item["name"] for item in spec.get("containers") or ()]
    inits = [item["name"] for item in spec.get("initContainers") or ()]
    ephemeral = [item["name"] for item in spec.get("ephemeralContainers") or ()]
    if wanted:
        if wanted not in (*containers, *inits, *ephemeral):
            raise status.bad_request(f"container {wanted} is not valid for pod {name}")
        return wanted
    if len(containers) == 1:
        return str(containers[0])
    message = f"a container name must be specified for pod {name}, choose one of: [{' '.join(containers)}]"
    if inits:
        message += f" or one of the init containers: [{' '.join(inits)}]"
    if ephemeral:
        message += f" or one of the ephemeral containers: [{' '.join(ephemeral)}]"
    raise status.bad_request(message)


def kubelet_path(kind: str, pod: JsonObject, container: str = "") -> str:
    """Return the kubelet API path `/KIND/NAMESPACE/POD[/CONTAINER]`."""
    parts = [kind, pod["metadata"]["namespace"], pod["metadata"]["name"], *([container] if container else [])]
    return "/" + "/".join(quote(part, safe="") for part in parts)


def require_node(pod: JsonObject) -> None:
    """Raise ApiError 400 if the pod is not assigned to a node, or stands for one of Argosy's own processes."""
    if component_pods.is_component_pod(pod):
        raise status.bad_request(
            f"pod {pod['metadata']['name']} stands for the process {component_pods.process_name(pod)} and has no "
            "container to run a command in or attach to; use `kubectl logs` or `argosy status`"
        )
    if not (pod.get("spec") or {}).get("nodeName"):
        raise status.bad_request(f"pod {pod['metadata']['name']} does not have a host assigned")


def check_node_exists(pod: JsonObject, node: JsonObject | None) -> None:
    """Raise ApiError 404 if the pod is bound to a Node that does not exist."""
    name = (pod.get("spec") or {}).get("nodeName")
    if name and node is None:
        raise status.not_found("", "nodes", str(name))


def requests_facts(pod: JsonObject, query: QueryParameters) -> bool:
    """Return whether a request for a pod's log is for its facts instead. Raises ApiError 400 for an invalid flag."""
    return _flag(query, FACTS_OPTION) and not component_pods.is_component_pod(pod)


def kubelet_log_path(pod: JsonObject, query: QueryParameters) -> str:
    """Return the kubelet API path and query for a log. Raises ApiError 400 or 422 if the options are invalid."""
    if requests_facts(pod, query):
        return kubelet_path(FACTS_PATH, pod)
    pairs: list[tuple[str, str]] = []
    errors: list[FieldError] = []
    for name in LOG_BOOLEAN_OPTIONS:
        if _flag(query, name) and name != "insecureSkipTLSVerifyBackend":
            pairs.append((name, "true"))
    for name, least in LOG_OPTION_MINIMUMS.items():
        text = _last(query, name)
        if not text:
            continue
        try:
            number = int(text)
        except ValueError:
            raise status.bad_request(f'strconv.ParseInt: parsing "{text}": invalid syntax') from None
        if number < least:
            bound = "greater than or equal to 0" if least == 0 else "greater than 0"
            errors.append(status.invalid_value(name, number, f"must be {bound}"))
        pairs.append((name, text))
    if since := _last(query, "sinceTime"):
        try:
            since_s = parse_rfc3339(re.sub(r"\.\d+", "", since, count=1))  # Upstream drops the fraction too.
        except ValueError:
            raise status.bad_request(f'parsing time "{since}": it is not an RFC 3339 time') from None
        if _last(query, "sinceSeconds"):
            errors.append(status.forbidden_field("", "at most one of `sinceTime` or `sinceSeconds` may be specified"))
        pairs.append(("sinceTime", rfc3339(since_s)))
    if versions.is_enabled("PodLogsQuerySplitStreams") and (stream := _last(query, "stream")):
        if stream not in LOG_STREAM_NAMES:
            errors.append(status.not_supported("stream", stream, LOG_STREAM_NAMES))
        pairs.append(("stream", stream))
    if errors:
        raise status.invalid("", "PodLogOptions", pod["metadata"]["name"], errors)
    path = kubelet_path("containerLogs", pod, resolve_container_name(pod, _last(query, "container")))
    return f"{path}?{urlencode(pairs)}" if pairs else path


def parse_exec_options(pod: JsonObject, query: QueryParameters, *, command: bool) -> ExecOptions:
    """Parse the options of exec (if `command`) or attach, and fill in the container.

    Raises ApiError 400 if invalid.
    """
    try:
        options = remotecommand.parse_exec_options(query)
    except ValueError as error:
        raise status.bad_request(str(error)) from None
    return validate_exec_options(pod, options, command=command)


def validate_exec_options(pod: JsonObject, options: ExecOptions, *, command: bool) -> ExecOptions:
    """Validate the options of exec (if `command`) or attach, and return them with the container name filled in.

    Raises ApiError 400 if they are invalid or the pod has no node.
    """
    if not (options.stdin or options.stdout or options.stderr):
        raise status.bad_request("you must specify at least 1 of stdin, stdout, stderr")
    if command and not options.command:
        raise status.bad_request("you must specify at least 1 command")
    require_node(pod)
    container = resolve_container_name(pod, options.container)
    return ExecOptions(container, options.command, options.stdin, options.stdout, options.stderr, options.tty)


def kubelet_exec_path(pod: JsonObject, options: ExecOptions, *, command: bool) -> str:
    """Return the kubelet API path and query for an exec request if `command` is true, or else for an attach
    request.
    """
    kind = "exec" if command else "attach"
    return f"{kubelet_path(kind, pod, options.container)}?{options.to_query(for_kubelet=True)}"


def parse_forwarded_ports(query: QueryParameters) -> list[int]:
    """Return the ports of a port-forward that uses the older WebSocket protocol. Raises ApiError 400 if invalid."""
    texts = [text for value in query.get("ports", ()) for text in value.split(",") if text]
    try:
        ports = [int(text) for text in texts]
    except ValueError:
        raise status.bad_request(f"ports must be numbers: {','.join(texts)}") from None
    if any(not 0 < port < 65_536 for port in ports):
        raise status.bad_request("ports must be between 1 and 65535")
    return ports


def _last(query: QueryParameters, name: str) -> str:
    return (query.get(name) or ("",))[-1]


def _flag(query: QueryParameters, name: str) -> bool:
    try:
        return remotecommand.parse_bool_param(query, name)
    except ValueError as error:
        raise status.bad_request(str(error)) from None

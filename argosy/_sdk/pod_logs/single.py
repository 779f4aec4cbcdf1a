"""Implements `Pods.logs` and `Pods.log_chunks`, which read the log of one container."""

import contextlib
import functools
import math
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from argosy._base.pb import api_pb2 as pb
from argosy._kube.objects import errors, meta
from argosy._sdk.caller import RequestSender
from argosy._sdk.pod_logs import containers
from argosy._sdk.pod_logs.cursor import GAP, Entry, LogCursor, parse_ns
from argosy._sdk.pod_logs.pod_state import PodState, PolledPodState, request_log
from argosy._sdk.pod_logs.reader import ROTATED, Output, RunReader, Start
from argosy._sdk.pod_logs.relay import Emit, relay
from argosy._sdk.process import find_default_container, resolve_ambiguity


@dataclass(frozen=True)
class LogQuery:
    """The arguments of `Pods.log_chunks`."""

    container: str
    follow: bool
    previous: bool
    timestamps: bool
    start: Start
    limit_bytes: int


def build_start(since_s: float, since_time: datetime | str | None, tail_lines: int | None) -> Start:
    """Check the arguments that say where a log starts. Raises ApiError 400 if they are invalid."""
    if since_s < 0 or (tail_lines or 0) < 0:
        raise errors.bad_request("since_s and tail_lines may not be negative")
    if not since_time:
        return Start(0, math.ceil(since_s), tail_lines)
    if since_s:
        raise errors.bad_request("pass either since_s or since_time")
    try:
        text = since_time.isoformat() if isinstance(since_time, datetime) else str(since_time)
        return Start(parse_ns(text), 0, tail_lines)
    except ValueError:
        raise errors.bad_request(
            f"invalid since_time {since_time!r}: pass a datetime with a time zone, or a time such as "
            "2026-01-02T03:04:05Z"
        ) from None


async def read_chunks(client: RequestSender, target: pb.Target, query: LogQuery) -> AsyncGenerator[bytes]:
    """Yield a container's log. This implements `Pods.log_chunks`."""
    pod = await _get_pod(client, target) if query.follow and not query.previous else None
    if pod is None:
        chunks = _read_once(client, target, query)
    else:
        chunks = relay(functools.partial(_follow, pod, query))
    left_bytes = query.limit_bytes or None
    async with contextlib.aclosing(chunks):
        async for chunk in chunks:
            yield chunk[:left_bytes]
            if left_bytes is not None and (left_bytes := left_bytes - len(chunk)) <= 0:
                return


async def _get_pod(client: RequestSender, target: pb.Target) -> PodState | None:
    """Return the pod, or None if this user may read only its log."""
    try:
        return PolledPodState(
            client, await client.resource("", "v1", "pods").get(target.name, namespace=target.namespace)
        )
    except errors.ApiError as error:
        if error.code != 403:
            raise
        return None


async def _read_once(client: RequestSender, target: pb.Target, query: LogQuery) -> AsyncGenerator[bytes]:
    start = query.start
    # The server rounds `sinceTime` down to a second, so the cursor drops the lines that are too early.
    cursor = LogCursor(start.not_before_ns) if start.not_before_ns else None
    options: dict[str, Any] = {"follow": query.follow, "previous": query.previous}
    options |= {"timestamps": query.timestamps or cursor is not None}
    options |= {"container": query.container} if query.container else {}
    options |= {"sinceSeconds": start.since_s} if start.since_s else {}
    options |= {"tailLines": start.tail_lines} if start.tail_lines is not None else {}
    if cursor is not None:
        options["sinceTime"] = cursor.since_time
    elif query.limit_bytes:
        options["limitBytes"] = query.limit_bytes
    async with contextlib.aclosing(_request_with_default(client, target, options)) as chunks:
        async for chunk in chunks:
            entries = [] if cursor is None else cursor.feed(chunk)
            if GAP in entries:
                client.warn([f"lines of the log of {target.name} are missing, because they were rotated away"])
            if data := chunk if cursor is None else _join(entries, query):
                yield data
    if cursor is not None and cursor.server_error:
        raise errors.bad_request(cursor.server_error)
    if cursor is not None and (data := _join(cursor.flush(), query)):
        yield data


async def _request_with_default(
    client: RequestSender, target: pb.Target, options: dict[str, Any]
) -> AsyncGenerator[bytes]:
    try:
        async with contextlib.aclosing(request_log(client, target, options)) as chunks:
            async for chunk in chunks:
                yield chunk
    except errors.ApiError as error:
        container = "" if "container" in options else await resolve_ambiguity(client, target, error)
        if not container:
            raise
        async with contextlib.aclosing(request_log(client, target, options | {"container": container})) as chunks:
            async for chunk in chunks:
                yield chunk


def _join(entries: list[Entry], query: LogQuery) -> bytes:
    return b"".join([each.data if query.timestamps else each.data[each.text_start :] for each in entries])


async def _follow(pod: PodState, query: LogQuery, emit: Emit[bytes]) -> None:
    container = _choose_container(pod, query.container)
    start = query.start
    while not (runs := containers.list_runs(containers.find_status(pod.pod, container))):
        _check_may_start(pod, container)
        start = Start(start.not_before_ns)  # All that it will write is new.
        await pod.wait_for_change()

    has_lines = False

    async def deliver(entries: list[Entry]) -> None:
        nonlocal has_lines
        has_lines = True
        await emit(_join(entries, query))

    async def report_gap(reason: str) -> None:
        message = f"lines of the log of {pod.name}/{container} may be missing: {reason}"
        if has_lines or reason != ROTATED:
            raise errors.status_error(410, "LogLinesLost", message)
        pod.client.warn([message])  # An old pod has long lost its first lines, and must still be readable.

    number = max(runs) if start is query.start else min(runs)
    await RunReader(pod, container, number, start, Output(deliver, report_gap)).read()


def _choose_container(pod: PodState, wanted: str) -> str:
    everything = (*containers.list_containers(pod.pod), *(meta.spec(pod.pod).get("ephemeralContainers") or ()))
    names = [each["name"] for each in everything]
    if (container := wanted or find_default_container(pod.pod)) in names:
        return container
    problem = f"container {wanted} is not valid" if wanted else "a container name must be specified"
    raise errors.bad_request(f"{problem} for pod {pod.name}, choose one of: [{' '.join(names)}]")


def _check_may_start(pod: PodState, container: str) -> None:
    """Raise ApiError if a container that has not run never will."""
    if pod.is_gone:
        raise errors.status_error(404, "NotFound", f"pod {pod.name} was deleted before {container} started")
    subject = f"container {container} of pod {pod.name}"
    if pod.is_final:
        raise errors.bad_request(f"{subject} has no log, and the pod has {meta.status(pod.pod)['phase'].lower()}")
    if hopeless := containers.find_waiting_for(pod.pod, containers.HOPELESS_REASONS, container):
        waiting = containers.find_waiting(hopeless)
        raise errors.bad_request(f"{subject} cannot start: {waiting['reason']}: {waiting.get('message')}")

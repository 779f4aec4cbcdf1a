"""Renders a member's Prometheus metrics under the names that etcd's dashboards use. It is imported on first use.

Only metrics that are really measured are exported: a gap in a dashboard is better than an invented value. Where a
metric measures something different from etcd's, its HELP text says so.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Final

from argosy.daemon.exposition import Lines, braces, family, head, histogram, text, usage
from argosy.etcd.service.store import VERSION, Store
from argosy.pb import POOL
from argosy.wire.rpc import Code
from argosy.wire.served_calls import BOUNDS_S, ServedMethod

CODES: Final = {
    code: "Canceled" if code is Code.CANCELLED else "OK" if code is Code.OK else code.name.title().replace("_", "")
    for code in Code
}
"""The names that Go's gRPC uses for the status codes."""
WRITES: Final = tuple(
    f"/etcdserverpb.{name}"
    for name in ("KV/Put", "KV/DeleteRange", "KV/Txn", "KV/Compact", "Lease/LeaseGrant", "Lease/LeaseRevoke")
)
"""The methods that are counted as proposals. Other proposals are rare."""
UNPROPOSED: Final = (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED)
"""The status codes of writes that failed to commit or timed out."""
HANDLED: Final = "grpc_server_handled_total"
METHOD: Final = ("grpc_type", "grpc_service", "grpc_method")
_TYPES: Final = {
    (False, False): "unary",
    (True, False): "client_stream",
    (False, True): "server_stream",
    (True, True): "bidi_stream",
}
"""The `grpc_type` label, by whether the client and the server stream."""


def metrics(store: Store) -> bytes:
    """Render all metrics in the Prometheus text format."""
    return text([*_server(store), *_disk(store), *_peers(store), *_calls(store), *usage()])


def _server(store: Store) -> Iterator[Lines]:
    machine = store.machine
    committed, applied = store.raft_index()
    leader = store.leader_id()
    minor = VERSION.rpartition(".")[0]
    yield _named("etcd_server_version", "server_version", VERSION, "Which version of etcd's API is served")
    yield _named("etcd_cluster_version", "cluster_version", minor, "Same as etcd_server_version")
    yield _named("etcd_server_id", "server_id", f"{machine.member_id:x}", "This member's ID in hexadecimal")
    yield _gauge("etcd_server_has_leader", "Whether this member has a leader", bool(leader))
    yield _gauge("etcd_server_is_leader", "Whether this member is the leader", leader == machine.member_id)
    changes = "Number of leader changes seen by this member"
    yield family("counter", "etcd_server_leader_changes_seen_total", changes, store.leader_changes)
    yield _gauge("etcd_server_proposals_committed_total", "Index of the last committed log entry", committed)
    yield _gauge("etcd_server_proposals_applied_total", "Index of the last applied log entry", applied)
    writes = [store.calls.unary.get(name, ServedMethod()) for name in WRITES]
    pending = sum(method.started - method.up_to_bounds()[-1] for method in writes)
    yield _gauge("etcd_server_proposals_pending", "Client writes not yet applied", pending)
    failed = sum(method.handled(code) for method in writes for code in UNPROPOSED)
    about = "Client writes that failed to be proposed or timed out"
    yield family("counter", "etcd_server_proposals_failed_total", about, failed)


def _disk(store: Store) -> Iterator[Lines]:
    history, hub = store.machine.history, store.hub
    if store.sync_times is not None:
        about = "Latency of syncing the write-ahead log to disk"
        yield histogram("etcd_disk_wal_fsync_duration_seconds", about, store.sync_times.syncs)
        about = "Time until writes are durable in the log, including queueing; there is no separate backend"
        yield histogram("etcd_disk_backend_commit_duration_seconds", about, store.sync_times.commits)
    size, quota = history.size_bytes, store.limits.quota_bytes
    yield _gauge("etcd_server_quota_backend_bytes", "Size above which writes are rejected", quota)
    yield _gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the data directory", store.disk_bytes() or size)
    yield _gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of all versions of all keys", size)
    yield _gauge("etcd_debugging_mvcc_keys_total", "Keys", len(history.current))
    yield _gauge("etcd_debugging_mvcc_current_revision", "The current revision", history.revision)
    yield _gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction", history.compacted)
    yield _gauge("etcd_debugging_mvcc_watch_stream_total", "Number of watch streams", len(hub.streams))
    watchers = sum(stream.watchers for stream in hub.streams)
    yield _gauge("etcd_debugging_mvcc_watcher_total", "Watches", watchers)


def _peers(store: Store) -> Iterator[Lines]:
    if store.peer_metrics is None:
        return
    traffic = store.peer_metrics.traffic()
    sent = {(member,): each.sent_bytes for member, each in traffic.items()}
    received = {(member,): each.received_bytes for member, each in traffic.items()}
    failures = {(member,): each.failures for member, each in traffic.items()}
    name = "etcd_network_peer"
    yield family("counter", f"{name}_sent_bytes_total", "Bytes sent to other members", sent, ("To",))
    yield family("counter", f"{name}_received_bytes_total", "Bytes received from other members", received, ("From",))
    about = "Messages that could not be sent to other members"
    yield family("counter", f"{name}_sent_failures_total", about, failures, ("To",))
    about = "Round-trip time to other members"
    yield histogram(f"{name}_round_trip_time_seconds", about, store.peer_metrics.round_trips)


def _calls(store: Store) -> Iterator[Lines]:
    """Yield the gRPC metrics. As in etcd, methods that were never called have zero counters but no histogram."""
    unary = [(_labels(name), method) for name, method in store.calls.unary.items()]
    stream = [(_labels(name), method) for name, method in store.calls.stream.items()]
    both = [*unary, *stream]
    name = "grpc_server"
    started = {labels: method.started for labels, method in both}
    yield family("counter", f"{name}_started_total", "RPCs started", started, METHOD)
    yield _handled(both)
    received = started | {labels: method.received for labels, method in stream}
    yield family("counter", f"{name}_msg_received_total", "Messages received from clients", received, METHOD)
    sent = {labels: method.handled(Code.OK) for labels, method in unary}
    sent |= {labels: method.sent for labels, method in stream}
    yield family("counter", f"{name}_msg_sent_total", "Messages sent to clients", sent, METHOD)
    yield histogram(f"{name}_handling_seconds", "RPC latency in seconds", _Times(both))
    name = "etcd_network_client_grpc"
    total = sum(method.received_bytes for _, method in both)
    yield family("counter", f"{name}_received_bytes_total", "Bytes received from clients", total)
    total = sum(method.sent_bytes for _, method in both)
    yield family("counter", f"{name}_sent_bytes_total", "Bytes sent to clients", total)


def _handled(methods: list[tuple[tuple[str, ...], ServedMethod]]) -> Lines:
    """Render `grpc_server_handled_total`, the largest metric. Labels are cached, as rendering blocks clients."""
    lines = head(HANDLED, "counter", "RPCs completed, by status code")
    for labels, method in methods:
        lines += [f"{each} {method.handled(code)}" for code, each in _endings(labels)]
    return lines


@cache
def _endings(labels: tuple[str, ...]) -> list[tuple[Code, str]]:
    return [(code, HANDLED + braces((*METHOD, "grpc_code"), (*labels, name))) for code, name in CODES.items()]


class _Times:
    """The latency histogram of the methods that have been called."""

    bounds: Sequence[float] = BOUNDS_S
    labels: Sequence[str] = METHOD

    def __init__(self, methods: list[tuple[tuple[str, ...], ServedMethod]]) -> None:
        self._methods = methods

    def rows(self) -> Iterator[tuple[tuple[str, ...], list[int], float]]:
        for labels, method in self._methods:
            counts = method.up_to_bounds()
            if counts[-1]:
                yield labels, counts, method.sum_s


@cache
def _labels(method: str) -> tuple[str, ...]:
    """Return the type, service and method labels for `/package.Service/Method`."""
    _, service, name = method.split("/")
    described = POOL.FindServiceByName(service.replace("v1alpha", "v1")).methods_by_name[name]
    return _TYPES[described.client_streaming, described.server_streaming], service, name


def _gauge(name: str, about: str, value: float) -> Lines:
    return family("gauge", name, about, float(value))


def _named(name: str, label: str, value: str, about: str) -> Lines:
    return family("gauge", name, about, {(value,): 1}, (label,))

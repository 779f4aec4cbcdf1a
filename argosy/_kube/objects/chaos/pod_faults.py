"""Reads and describes PodFaults, for the controller, the kubelet, the command line and recordings."""

import re
import stat
from collections.abc import Sequence
from typing import Final

from argosy._kube.objects import durations, meta, selectors
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject

RESOURCE: Final = ("chaos.argosy.dev", "v1alpha1", "podfaults")
FINALIZER: Final = "chaos.argosy.dev/heal"
MAX_PODS: Final = 1000
"""The most pods that one fault can select, which bounds the size of its status."""

PENDING, ACTIVE, NO_PODS, FAILED, FINISHED = "Pending", "Active", "NoPods", "Failed", "Finished"
WAITING, APPLIED = "Waiting", "Applied"
"""The states of one pod, besides PENDING and FAILED."""
PEER, UNAFFECTED = "Peer", "Unaffected"
"""The states in which a node reports a running peer, and a pod that has only lapses or warnings left."""

ONE_SHOT: Final = ("kill", "containerKill")
SHAPING: Final = ("delay", "loss", "duplicate", "corrupt", "reorder", "bandwidth")
"""The effects on packets that one fault can combine."""
NETWORK: Final = ("partition", *SHAPING)
STRESS: Final = ("cpuStress", "memoryStress")
ON_VOLUMES: Final = ("ioDelay", "ioError", "diskFull", "ioMistake", "ioAttributes")
TRACED: Final = (*ON_VOLUMES, "clockSkew")
"""The effects that a tracer of the pod's processes applies."""
ON_CONTAINERS: Final = ("containerKill", "failure", "pause", "cpuLimit", *STRESS, *TRACED)
HTTP: Final = ("httpAbort", "httpDelay", "httpReplace", "httpPatch")
"""The effects on HTTP traffic, in the order in which they act. One fault can combine them."""
ENDPOINT_DELAY: Final = "endpointDelay"
"""The one lasting effect that the controller manager applies, and no kubelet."""
EFFECTS: Final = ("kill", *ON_CONTAINERS, *NETWORK, "dnsError", *HTTP, ENDPOINT_DELAY)

DIRECTIONS: Final = ("Egress", "Ingress", "Both")
HTTP_STAGES: Final = ("Request", "Response")
IO_METHODS: Final = (
    *("lookup", "forget", "getattr", "setattr", "readlink", "mknod", "mkdir", "unlink", "rmdir", "symlink", "rename"),
    *("link", "open", "read", "write", "flush", "release", "fsync", "opendir", "readdir", "releasedir", "fsyncdir"),
    *("statfs", "setxattr", "getxattr", "listxattr", "removexattr", "access", "create", "getlk", "setlk", "bmap"),
)
"""The file operations that a volume effect can select, by their names in FUSE."""
DATA_METHODS: Final = ("read", "write", "readlink")
"""The file operations whose data `ioMistake` can damage."""
FILLINGS: Final = ("zero", "random")
FILE_KINDS: Final = {
    "namedPipe": stat.S_IFIFO,
    "charDevice": stat.S_IFCHR,
    "blockDevice": stat.S_IFBLK,
    "directory": stat.S_IFDIR,
    "regularFile": stat.S_IFREG,
    "symlink": stat.S_IFLNK,
    "socket": stat.S_IFSOCK,
}
MAX_CPU_WORKERS: Final = 64
CLOCK_IDS: Final = {
    "CLOCK_REALTIME": 0,
    "CLOCK_MONOTONIC": 1,
    "CLOCK_PROCESS_CPUTIME_ID": 2,
    "CLOCK_THREAD_CPUTIME_ID": 3,
    "CLOCK_MONOTONIC_RAW": 4,
    "CLOCK_REALTIME_COARSE": 5,
    "CLOCK_MONOTONIC_COARSE": 6,
    "CLOCK_BOOTTIME": 7,
    "CLOCK_REALTIME_ALARM": 8,
    "CLOCK_BOOTTIME_ALARM": 9,
    "CLOCK_TAI": 11,
}
WALL_CLOCKS: Final = ("CLOCK_REALTIME", "CLOCK_REALTIME_COARSE", "CLOCK_REALTIME_ALARM", "CLOCK_TAI")
"""The clocks that move when a machine's time is set."""

_RATE: Final = re.compile(r"([0-9]{1,15}(?:\.[0-9]{1,9})?)([kmg]?)bit", re.IGNORECASE)
_FACTORS: Final = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}


def effects(fault: JsonObject) -> dict[str, JsonObject]:
    """Return the options of each effect that a fault sets, by the effect's name."""
    given = meta.spec(fault).get("effect") or {}
    return {name: given[name] for name in EFFECTS if given.get(name) is not None}


def effect_name(fault: JsonObject) -> str:
    """Return the name of a fault's effect, the first if it has several, or an empty string if it has none."""
    return next(iter(effects(fault)), "")


def has_peers(fault: JsonObject) -> bool:
    """Return whether a network fault is limited to the traffic with certain pods or addresses."""
    network = meta.spec(fault).get("network") or {}
    return bool(network.get("peers") or network.get("cidrs"))


def http_pairs(options: JsonObject, field: str) -> list[tuple[str, str]]:
    """Return the names and values of an HTTP effect's headers or query parameters, which are a map or a list."""
    given = options.get(field) or {}
    if isinstance(given, dict):
        return [(name, value or "") for name, value in given.items()]
    return [(pair.get("name") or "", pair.get("value") or "") for pair in given if pair]


def duration_s(fault: JsonObject) -> float | None:
    """Return how long a fault lasts, or None if it lasts until it is deleted."""
    text = meta.spec(fault).get("duration")
    return durations.parse_go_duration(text) if text else None


def remaining_s(fault: JsonObject, now_s: float) -> float | None:
    """Return the seconds until a fault expires, which are negative afterwards, or None if it has no duration."""
    total_s, started = duration_s(fault), meta.status(fault).get("startedAt")
    return total_s if total_s is None or not started else parse_rfc3339(started) + total_s - now_s


def took_effect(fault: JsonObject) -> bool:
    """Return whether a PodFault has ever been fully applied."""
    return any(item.get("status") == "True" for item in meta.status(fault).get("conditions") or ())


def unhealed_nodes(fault: JsonObject) -> list[str]:
    """Return the names of the nodes that may still be applying a fault."""
    nodes = meta.status(fault).get("nodes") or {}
    return sorted(name for name, results in nodes.items() if {each.get("state") for each in results or ()} - {PEER})


def affected_pods(fault: JsonObject) -> list[str]:
    """Return `namespace/name` for each pod that a fault is or was last applied to."""
    pods = meta.status(fault).get("pods") or ()
    return [f"{pod['namespace']}/{pod['name']}" for pod in pods if pod.get("state") == APPLIED]


def bits_per_s(rate: str) -> int:
    """Parse a rate such as `10mbit`. Raises ValueError if it is invalid."""
    match = _RATE.fullmatch(rate)
    if match is None:
        raise ValueError("expected a rate such as 512kbit, 10mbit or 1gbit")
    return int(float(match[1]) * _FACTORS[match[2].lower()])


def list_briefly(items: Sequence[str], most: int = 3) -> str:
    """Join the first few items with commas, and count the rest."""
    return ", ".join(items[:most]) + (f" and {len(items) - most} more" if len(items) > most else "")


def describe_selector(selector: JsonObject) -> str:
    """Describe a target or a peer, such as `1 of pods app=web in shop`."""
    names, labels = selector.get("names") or [], selector.get("labelSelector")
    words = ["pod" if len(names) == 1 else "pods", list_briefly(names)]
    words.append(str(selectors.from_label_selector(labels)) if labels else "")
    words.append(f"of Service {selector['service']}" if selector.get("service") else "")
    words.append(f"on {list_briefly(selector['nodes'])}" if selector.get("nodes") else "")
    namespaces = selector.get("namespaces") or ["default"]
    if not names or not all("/" in name for name in names):
        words.append("in all namespaces" if "*" in namespaces else f"in {list_briefly(namespaces)}")
    share = selector.get("count") or (selector.get("percent") and f"{selector['percent']}%")
    return " ".join(filter(None, [f"{share} of" if share else "", *words]))


def describe_effect(fault: JsonObject) -> str:
    """Describe a fault's effects in a few words, such as `delay 100ms ± 10ms, loss 5%`."""
    return ", ".join(" ".join(filter(None, (name, _amount(name, each)))) for name, each in effects(fault).items())


def _amount(name: str, options: JsonObject) -> str:
    if name in (*ON_VOLUMES, *HTTP):
        amount = (
            f"errno {options['errno']}" if "errno" in options else options.get("latency") or options.get("status")
        )
        subject = _describe_messages(options) if name in HTTP else _describe_operations(options)
        percent = options.get("percent", 100)
        return _join(amount, subject, percent < 100 and f"({percent:g}%)")
    if name in ("delay", ENDPOINT_DELAY):
        return " ± ".join(filter(None, (options.get("latency"), options.get("jitter"))))
    if name == "clockSkew":
        clocks = options.get("clocks") or WALL_CLOCKS
        return _join(options.get("offset"), tuple(clocks) != WALL_CLOCKS and f"of {list_briefly(clocks)}")
    if name == "partition":
        return "(refusing)" if options.get("refuse") else "(of open connections)" if options.get("openOnly") else ""
    if name == "cpuLimit":
        return str(options.get("cpu") or "")
    if options.get("resetReplies"):
        return f"{options.get('percent', 0):g}% (of replies, with a reset)"
    if name == "cpuStress":
        return f"{options.get('workers')} x {options.get('load')}%"
    if name == "dnsError":
        action = "(random addresses)" if options.get("action") == "Random" else ""
        return f"{list_briefly(options.get('patterns') or [])} {action}".strip()
    return f"{options['percent']:g}%" if "percent" in options else options.get("rate") or options.get("size") or ""


def _describe_operations(options: JsonObject) -> str:
    methods = list_briefly(options.get("methods") or [])
    return _join(methods and f"for {methods}", "on", options.get("path") or options.get("volumePath"))


def _describe_messages(options: JsonObject) -> str:
    way = {"Ingress": "incoming", "Egress": "outgoing"}.get(options.get("direction", ""))
    requests = _join(way, options.get("method"), options.get("path"), "requests on port", options.get("port"))
    return _join("for", options.get("code"), options.get("stage") == "Response" and "responses to", requests)


def _join(*words: object) -> str:
    return " ".join(str(word) for word in words if word)


def describe(fault: JsonObject) -> str:
    """Describe a fault in one line, such as `delay 100ms: pod web-0 in shop, to pods of Service db in shop`."""
    spec = meta.spec(fault)
    target, network = spec.get("target") or {}, spec.get("network") or {}
    text = f"{describe_effect(fault)}: {describe_selector(target)}"
    if target.get("containers"):
        text += f", container {list_briefly(target['containers'])}"
    peers = [*map(describe_selector, network.get("peers") or ()), *(network.get("cidrs") or ())]
    way = {"Egress": "to", "Ingress": "from"}.get(network.get("direction", ""), "to and from")
    if peers or way != "to and from":
        text += f", {way} {list_briefly(peers) or 'any address'}"
    if network.get("ports"):
        text += f", TCP port {list_briefly([str(port) for port in network['ports']])}"
    return text

"""An operator on the official client that crashes when it misses a deletion (Altinity/clickhouse-operator#1882).

If an object is deleted while the watch is down, the next list reports a tombstone instead of the object. The fix
unwraps it.
"""

from common import FIXED
from with_client import Tombstone, run_informer, write_config_map

backends: dict[str, str] = {}


def route_changed(route: dict) -> None:
    backends[route["metadata"]["name"]] = route["spec"]["backend"]
    write_config_map("default", "routing-table", backends)


def route_deleted(route: dict | Tombstone) -> None:
    if FIXED and isinstance(route, Tombstone):
        route = route.last_seen
    backends.pop(route["metadata"]["name"], None)
    write_config_map("default", "routing-table", backends)


run_informer("routes", route_changed, route_deleted)

"""Turns the value of `--workload` into a workload."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.chaos.verdict.workloads import etcd, http, postgres, python_file, redis
from argosy.deploy.chaos.verdict.workloads.address import Address, parse_address, remove_password
from argosy.deploy.chaos.verdict.workloads.base import Workload

_BUILT_IN: Final[dict[str, Callable[[Address], Workload]]] = {
    "redis": redis.build_workload,
    "redis-sentinel": redis.build_sentinel_workload,
    "redis+sentinel": redis.build_sentinel_workload,
    "postgres": postgres.build_workload,
    "postgresql": postgres.build_workload,
    "etcd": etcd.build_workload,
    "http": http.build_workload,
    "https": http.build_workload,
}


def load_workload(text: str) -> Workload:
    """Return the workload for a name, a URL or the path of a Python file. Raises FaultError or ValueError."""
    if "://" not in text and text.lower().endswith(".py"):
        return python_file.load_workload(text)
    address = parse_address(text)
    if address.scheme not in _BUILT_IN:
        raise FaultError(
            f"--workload {remove_password(text)}: expected redis, redis-sentinel, postgres or etcd, a URL with one "
            "of these schemes, an http or https URL that contains {key}, or a Python file whose name ends in .py"
        )
    if address.query and not address.scheme.startswith("http"):
        raise FaultError(f"--workload {address.scheme}: options after `?` are not supported; use a Python file")
    return _BUILT_IN[address.scheme](address)

"""Releases the Leases in a template's etcd snapshot while a copy is made of it.

No process of the original runs in the copy. Its successor would wait a whole lease duration from when it first sees
the Lease, however old that is. Changing the snapshot before etcd starts cannot take a Lease from a live holder.
"""

from __future__ import annotations

from typing import Final

import orjson

from argosy._kube.objects.load_balancer import LEASE_NAMESPACE as NODE_LEASE_NAMESPACE
from argosy.deploy.lifecycle.backup import component_leases

_PREFIX: Final = b"/registry/coordination.k8s.io/leases/"


def release_lease(key: bytes, value: bytes) -> bytes | None:
    """Return the value that a key has in the copy, or None to leave it out.

    A Lease is released as client-go's `LeaderElector.release` does it, and is not deleted, because its holder may
    lack the right to create it. Nodes' Leases are no locks, and stay as they are.
    """
    if component_leases.is_component_lease(key):
        return None
    if not key.startswith(_PREFIX) or key.startswith(_PREFIX + f"{NODE_LEASE_NAMESPACE}/".encode()):
        return value
    try:
        lease = orjson.loads(value)
    except orjson.JSONDecodeError:
        return None  # It is encrypted.
    if not (lease.get("spec") or {}).get("holderIdentity"):
        return value
    lease["spec"] |= {"holderIdentity": "", "leaseDurationSeconds": 1}
    return orjson.dumps(lease)

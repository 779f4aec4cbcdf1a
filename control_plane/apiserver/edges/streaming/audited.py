"""Per-request state for handlers that stream or proxy a response: the audit record and the identifying headers.

Such handlers send their own headers. `rest.auditing` and `rest.app` store the state on the aiohttp request.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from argosy.control_plane.apiserver.access.audit.record import HEADER, Record
from argosy.control_plane.apiserver.access.flow.priority_level import Flow

RECORD: Final = web.RequestKey("audit-record", Record)
"""The audit record. It is set only on requests that are audited."""
AUDIT_ID: Final = web.RequestKey("audit-id", str)
FLOW: Final = web.RequestKey("flow", Flow)
"""The priority and fairness flow that the request was classified into."""


def identifying_headers(http: web.BaseRequest) -> dict[str, str]:
    """Return the response headers with the request's audit ID and the UIDs of its FlowSchema and priority level."""
    found, flow = http.get(AUDIT_ID), http.get(FLOW)
    return ({HEADER: found} if found else {}) | (flow.headers if flow is not None else {})


def starts(http: web.BaseRequest, code: int) -> None:
    """Record in the audit log that the response headers were sent with this status code."""
    record = http.get(RECORD)
    if record is not None:
        record.starts(code)

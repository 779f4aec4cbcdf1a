"""The commands that create the root user and enable etcd authentication."""

from __future__ import annotations

from argosy.etcd.state.machine import Kind
from argosy.pb import etcd_pb2 as pb

SWITCH_ON = (
    (Kind.USER_ADD, pb.AuthUserAddRequest(name="root")),
    (Kind.USER_GRANT_ROLE, pb.AuthUserGrantRoleRequest(user="root", role="root")),
    (Kind.AUTH_ENABLE, pb.AuthEnableRequest()),
)

"""etcd's errors, with the same gRPC codes and messages as upstream's api/v3rpc/rpctypes/error.go.

The state machine raises them without depending on gRPC. The services translate them (argosy.etcd.service.store).
"""

from __future__ import annotations

UNKNOWN = 2
INVALID_ARGUMENT = 3
NOT_FOUND = 5
PERMISSION_DENIED = 7
RESOURCE_EXHAUSTED = 8
FAILED_PRECONDITION = 9
OUT_OF_RANGE = 11
UNIMPLEMENTED = 12
INTERNAL = 13
UNAVAILABLE = 14
DATA_LOSS = 15
UNAUTHENTICATED = 16


class StoreError(Exception):
    """A request was rejected or failed. `code` is the gRPC status code."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


class UnknownCommand(StoreError):
    """A newer release logged a command that this one does not know. Skipping it would make the member diverge."""

    def __init__(self, kind: int) -> None:
        super().__init__(UNIMPLEMENTED, f"etcdserver: this release does not know commands of kind {kind}")


def empty_key() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: key is not provided")


def key_not_found() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: key not found")


def value_provided() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: value is provided")


def lease_provided() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: lease is provided")


def too_many_ops() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: too many operations in txn request")


def duplicate_key() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")


def invalid_sort() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: invalid sort option")


def too_large() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: request is too large")


def malformed(what: str) -> StoreError:
    return StoreError(INTERNAL, f"grpc: error unmarshalling request: malformed {what}")


def compacted() -> StoreError:
    return StoreError(OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")


def future_revision() -> StoreError:
    return StoreError(OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision")


def no_space() -> StoreError:
    return StoreError(RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")


def too_many_requests() -> StoreError:
    return StoreError(RESOURCE_EXHAUSTED, "etcdserver: too many requests")


def lease_not_found() -> StoreError:
    return StoreError(NOT_FOUND, "etcdserver: requested lease not found")


def lease_exists() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: lease already exists")


def lease_ttl_too_large() -> StoreError:
    return StoreError(OUT_OF_RANGE, "etcdserver: too large lease TTL")


def member_not_found() -> StoreError:
    return StoreError(NOT_FOUND, "etcdserver: member not found")


def member_exists() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: member ID already exist")


def peer_url_exists() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: Peer URLs already exists")


def bad_member_urls() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: given member URLs are invalid")


def member_not_learner() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: can only promote a learner member")


def learner_not_ready() -> StoreError:
    message = "etcdserver: can only promote a learner member which is in sync with leader"
    return StoreError(FAILED_PRECONDITION, message)


def too_many_learners() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: too many learner members in cluster")


def not_enough_started() -> StoreError:
    message = "etcdserver: re-configuration failed due to not enough started members"
    return StoreError(FAILED_PRECONDITION, message)


def unhealthy() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: unhealthy cluster")


def bad_transferee() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: bad leader transferee")


def not_for_learners() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: rpc not supported for learner")


def needs_member(name: str) -> StoreError:
    return StoreError(
        FAILED_PRECONDITION, f"etcdserver: member {name} must be running a release that supports this request"
    )


def no_leader() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: no leader")


def leader_changed() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: leader changed")


def not_leader() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: not leader")


def timed_out() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: request timed out")


def stopped() -> StoreError:
    return StoreError(UNAVAILABLE, "etcdserver: server stopped")


def corrupt() -> StoreError:
    return StoreError(DATA_LOSS, "etcdserver: corrupt cluster")


# Users and roles


def root_user_missing() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: root user does not exist")


def root_role_missing() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: root user does not have root role")


def user_exists() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: user name already exists")


def user_empty() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: user name is empty")


def user_not_found() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: user name not found")


def role_exists() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: role name already exists")


def role_not_found() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: role name not found")


def role_empty() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: role name is empty")


def login_failed() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password")


def permission_not_given() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: permission not given")


def permission_denied() -> StoreError:
    return StoreError(PERMISSION_DENIED, "etcdserver: permission denied")


def role_not_granted() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: role is not granted to the user")


def permission_not_granted() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: permission is not granted to the role")


def auth_not_enabled() -> StoreError:
    return StoreError(FAILED_PRECONDITION, "etcdserver: authentication is not enabled")


def invalid_token() -> StoreError:
    return StoreError(UNAUTHENTICATED, "etcdserver: invalid auth token")


def invalid_management() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: invalid auth management")


def old_revision() -> StoreError:
    return StoreError(INVALID_ARGUMENT, "etcdserver: revision of auth store is old")

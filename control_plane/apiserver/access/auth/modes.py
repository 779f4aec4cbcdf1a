"""Build the chain of authorizers that `--authorization-mode` lists."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from argosy import logs
from argosy.control_plane.apiserver.access.auth.attributes import Action, Authorizer, Decision
from argosy.control_plane.apiserver.access.auth.node_authorizer import NodeAuthorizer
from argosy.control_plane.apiserver.access.auth.rbac import Rbac
from argosy.control_plane.apiserver.state.resources import Resources

MODES: Final = ("Node", "RBAC", "AlwaysAllow", "AlwaysDeny")
log = logs.get("apiserver.access.auth.modes")


class _Always:
    def __init__(self, decision: Decision) -> None:
        self._decision = decision

    def decide(self, action: Action) -> Decision:
        return self._decision


def authorizers(modes: Sequence[str], resources: Resources, rbac: Rbac) -> tuple[Authorizer, ...]:
    """Return the authorizers for `modes` in order. Raises ValueError if it is empty or has an unsupported mode."""
    found: Mapping[str, Authorizer] = {
        "Node": NodeAuthorizer(resources),
        "RBAC": rbac,
        "AlwaysAllow": _Always(Decision(True)),
        "AlwaysDeny": _Always(Decision(False, "Everything is forbidden.")),
    }
    if not modes:
        raise ValueError(f"--authorization-mode needs one of {', '.join(MODES)}")
    for mode in modes:
        if mode not in found:
            raise ValueError(f"--authorization-mode: {mode!r} is not supported; choose from {', '.join(MODES)}")
    return tuple(found[mode] for mode in modes)


def answers_anonymous(modes: Sequence[str], wanted: bool) -> bool:
    """Return whether anonymous requests are accepted.

    With AlwaysAllow they never are, even if enabled, because they could do anything (upstream:
    pkg/kubeapiserver/options/authentication.go).
    """
    if wanted and "AlwaysAllow" in modes:
        log.warning("anonymous authentication is disabled because AlwaysAllow would give anonymous users full access")
        return False
    return wanted

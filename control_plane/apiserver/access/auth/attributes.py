"""What an authoriser judges: a user, a verb, and a resource or a path; and how it follows from a request."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple, Protocol

from argosy.control_plane.apiserver.state.request import Request, User
from argosy.objects import field_selectors


class Action(NamedTuple):
    user: User
    verb: str
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""
    """Set for what is no resource."""
    field_selector: str = ""
    """Of a list, watch or deletecollection that was read from a request."""
    label_selector: str = ""
    """Likewise."""

    @property
    def full_resource(self) -> str:
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


@dataclass(frozen=True)
class Decision:
    allowed: bool
    reason: str = ""


NO_OPINION = Decision(False)


class Authorizer(Protocol):
    def decide(self, action: Action) -> Decision:
        """Not allowed with an empty reason is no opinion; the next one is asked."""


def action_of(request: Request, verb: str = "") -> Action:
    """What a request asks to be allowed; `verb` where it does something else along the way (a PUT that creates)."""
    served, verb = request.served, verb or request.verb
    namespace, name = request.namespace, request.name
    if served.kind.kind == "Namespace" and not served.group and request.name:
        namespace = request.name
    fields = labels = ""
    if verb in ("list", "watch"):
        fields, labels = request.options.field_selector, request.options.label_selector
        name = name or selected_value(fields, "metadata.name")
    elif verb == "deletecollection":
        fields = request.options.field_selector
    return Action(
        request.user, verb, served.group, served.plural, request.subresource, namespace, name, "", fields, labels
    )


def selected_value(field_selector: str, field: str) -> str:
    """The one value that a selector allows a field; empty without one.

    `metadata.name=x` names an object: a rule with resourceNames may allow it (`request.NewRequestInfo`).
    """
    try:
        return field_selectors.parse(field_selector).exact(field) or ""
    except field_selectors.FieldSelectorError:
        return ""

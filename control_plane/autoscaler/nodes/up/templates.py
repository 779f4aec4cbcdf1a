"""Choose the Node that stands for a group's future nodes. Upstream: processors/nodeinfosprovider."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.simulation import node_from_template
from argosy.control_plane.autoscaler.nodes.taints import strip_transient_taints
from argosy.objects import meta
from argosy.objects.types import JsonObject


@dataclass
class _History:
    shape: object = None
    """The labels, taints and resources of the provider's template."""
    outdated: set[str] = field(default_factory=set)
    """The UIDs of the nodes that existed when the provider's template last changed."""
    last_node: JsonObject | None = None


class TemplateChooser:
    """Prefers a schedulable node, then a departed one, then the provider's template, and last a cordoned node.

    A departed node is forgotten when the provider's template changes.
    """

    def __init__(self, settings: NodeAutoscalerConfig) -> None:
        self._settings = settings
        self._histories: dict[str, _History] = {}

    def choose(self, states: Mapping[str, GroupState]) -> dict[str, JsonObject]:
        """Return the template of each group that has one and is not held."""
        self._histories = {name: self._histories.get(name) or _History() for name in states}
        return {
            name: strip_transient_taints(node, self._settings)
            for name, state in states.items()
            if not state.problem and (node := self._choose(state, self._histories[name]))
        }

    def _choose(self, state: GroupState, history: _History) -> JsonObject | None:
        template = state.group.template
        if template is not None:
            shape = _shape(template)
            if history.shape not in (None, shape):
                history.outdated = set(map(meta.uid, state.registered_nodes))
                history.last_node = None
            history.shape = shape
        if usable := [node for node in state.ready if not meta.spec(node).get("unschedulable")]:
            current = [node for node in usable if meta.uid(node) not in history.outdated]
            # A taint that only some of the nodes have was added after they joined.
            best = min(current or usable, key=self._count_taints)
            history.last_node = best if current else history.last_node
            return best
        known = [node for node in (history.last_node, template) if node]
        if state.ready:
            # The remembered node may have been tainted for maintenance just before it was cordoned.
            return min(known or state.ready, key=self._count_taints)
        return next(iter(known), None)

    def _count_taints(self, node: JsonObject) -> int:
        if not meta.spec(node).get("taints"):
            return 0
        return len(strip_transient_taints(node, self._settings)["spec"]["taints"])


def _shape(template: JsonObject) -> object:
    # External providers give the template a new random name in every response.
    node = node_from_template(template, "")
    return meta.labels(node), meta.spec(node), meta.status(node)

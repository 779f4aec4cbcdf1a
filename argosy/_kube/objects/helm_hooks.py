"""Reads when Helm runs an object as a hook, as `SortManifests` in Helm's `pkg/release` does."""

from typing import Final

from argosy._kube.objects.types import JsonObject

ANNOTATION: Final = "helm.sh/hook"
INSTALL_EVENTS: Final = frozenset(("pre-install", "post-install"))
UPGRADE_EVENTS: Final = frozenset(("pre-upgrade", "post-upgrade"))
ROLLBACK_EVENTS: Final = frozenset(("pre-rollback", "post-rollback"))


def list_hook_events(obj: JsonObject) -> set[str]:
    """Return the events of a hook, such as `post-install`. No API server need have validated the object."""
    match obj:
        case {"metadata": {"annotations": {**annotations}}} if isinstance(text := annotations.get(ANNOTATION), str):
            return {each.strip().lower() for each in text.split(",")} - {""}
    return set()

"""A framework for aggregated API servers written in Python. It needs the `cluster` extra.

`AggregatedServer` authenticates and authorises each request, serves discovery, and passes the rest to your handler.
"""

from argosy.base import lazy_names as _lazy_names

TYPE_CHECKING = False  # The typing module is slow to import.
if TYPE_CHECKING:
    from argosy.control_plane.aggregated.access import Access
    from argosy.control_plane.aggregated.calls import ApiResource, Call, GroupVersion
    from argosy.control_plane.aggregated.identity import Trust
    from argosy.control_plane.aggregated.server import AggregatedServer

__all__ = [
    "Access",
    "AggregatedServer",
    "ApiResource",
    "Call",
    "GroupVersion",
    "Trust",
]

_lazy_names.install_lazy_attributes(
    __name__,
    {
        "Access": "argosy.control_plane.aggregated.access",
        "ApiResource": "argosy.control_plane.aggregated.calls",
        "Call": "argosy.control_plane.aggregated.calls",
        "GroupVersion": "argosy.control_plane.aggregated.calls",
        "Trust": "argosy.control_plane.aggregated.identity",
        "AggregatedServer": "argosy.control_plane.aggregated.server",
    },
)

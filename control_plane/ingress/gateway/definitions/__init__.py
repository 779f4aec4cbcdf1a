"""The CustomResourceDefinitions of the Gateway API's standard channel. Pure.

Fields, limits, defaults and messages are those of the release `schema.RELEASE`, so that upstream's own definitions
can take the place of these. What is not served is taken here and refused in the object's status.
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.ingress.gateway.definitions import gateways, policies, routes

ALL: Final = (*gateways.ALL, *routes.ALL, *policies.ALL)

"""The base of both policy plugins: find the policies, bindings, parameters and CEL variables for a request."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

from argosy import logs
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Plugin
from argosy.control_plane.apiserver.pipeline.admission.expressions import Expressions, namespace_object
from argosy.control_plane.apiserver.pipeline.admission.match_conditions import values_of
from argosy.control_plane.apiserver.pipeline.admission.matching import Namespaces
from argosy.control_plane.apiserver.pipeline.admission.policies.params import Misconfigured, Parameters
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_source import (
    AdmissionPolicy,
    PolicyBinding,
    PolicySource,
)
from argosy.control_plane.apiserver.pipeline.admission.webhooks import review as reviews
from argosy.control_plane.apiserver.pipeline.admission.webhooks.versioned_objects import VersionedObjects
from argosy.control_plane.apiserver.state.resources import Resources, ServedResource
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.objects.types import JsonObject

log = logs.get("apiserver.pipeline.admission.policies.policy_plugin")


@dataclass(frozen=True)
class Invocation:
    """One policy to evaluate with one binding and parameter, or a configuration error in `fault`."""

    policy: AdmissionPolicy
    binding: PolicyBinding | None
    """The policy's binding, or None if the policy itself is misconfigured."""
    served: ServedResource
    """The version in which the policy sees the object."""
    params: JsonObject | None = None
    fault: str = ""


class PolicyPlugin(Plugin):
    """The base class of both policy plugins. `plurals` names the policy resource and the binding resource."""

    plurals = ("", "")

    def __init__(self, resources: Resources, store: Store, expressions: Expressions, schemas: Schemas) -> None:
        self.expressions = expressions
        self.forms = VersionedObjects(schemas)
        self._resources = resources
        self._policies = PolicySource(resources, self.plurals)
        self.configured_by = self._policies.bindings
        self._namespaces = Namespaces(resources, store)
        self._parameters = Parameters(resources, store)

    def policies_for(self, attributes: Attributes) -> list[AdmissionPolicy]:
        """Return the bound policies that might match the request. Usually there are none."""
        return self._policies.candidates(attributes)

    async def invocations(self, policies: list[AdmissionPolicy], attributes: Attributes) -> AsyncIterator[Invocation]:
        """Yield the invocations for a request, ordered by policy name and then by binding name.

        Raises ApiError if the namespace or the parameters cannot be read.
        """
        namespace = await self._namespaces.labels(attributes)
        for policy in policies:
            served = policy.matching.matching_version(attributes, namespace, self._resources)
            if served is None:
                continue
            try:
                kind = self._parameters.param_resource(policy.spec)
            except Misconfigured as error:
                yield Invocation(policy, None, served, fault=f"failed to configure policy: {error}")
                continue
            for binding in policy.bindings:
                chosen = binding.matching
                if chosen is not None and chosen.matching_version(attributes, namespace, self._resources) is None:
                    continue
                try:
                    found = await self._parameters.collect(kind, binding.spec.get("paramRef"), attributes.namespace)
                except Misconfigured as error:
                    yield Invocation(policy, binding, served, fault=f"failed to configure binding: {error}")
                    continue
                for params in found:
                    yield Invocation(policy, binding, served, params)

    async def values(self, attributes: Attributes, served: ServedResource) -> dict[str, Any]:
        """Return all CEL variables except `params`. Raises ApiError if a conversion or the namespace lookup fails."""
        obj = await self.forms.in_version(attributes, served, attributes.obj)
        old = await self.forms.in_version(attributes, served, attributes.old)
        request = reviews.review(attributes, served, obj, old, "", "v1")["request"]
        space = "" if attributes.is_for("", "namespaces", attributes.subresource) else attributes.namespace
        namespace = await self._namespaces.find(space) if space else None
        return {**values_of(request, attributes), "namespaceObject": namespace_object(namespace)}


def ignored(invocation: Invocation, fault: object) -> bool:
    """Return whether the policy's failurePolicy ignores errors, and log `fault` if so."""
    if not invocation.policy.ignores_failures:
        return False
    log.warning("admission policy failed; failing open", policy=invocation.policy.name, error=fault)
    return True

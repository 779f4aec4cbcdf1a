"""The ValidatingAdmissionPolicy plugin, which evaluates the matching policies and applies their bindings' actions.

Rules and messages follow k8s.io/apiserver `pkg/admission/plugin/policy/validating/dispatcher.go`.
"""

from __future__ import annotations

import asyncio
from typing import Any, Final

import orjson

from argosy.cel.budget import size
from argosy.cel.environment import CelError, Data
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes
from argosy.control_plane.apiserver.pipeline.admission.expressions import Expressions
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_evaluation import Evaluation, Failure
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_plugin import Invocation, PolicyPlugin, ignored
from argosy.control_plane.apiserver.state.resources import Resources, ServedResource
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.kinds.admission.validating_admission_policy import POLICIES
from argosy.kinds.admission.validating_admission_policy_binding import BINDINGS
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

CODES: Final = {"Forbidden": 403, "RequestEntityTooLarge": 413}
FAILURES: Final = "validation.policy.admission.k8s.io/validation_failure"
MAX_FAILURES: Final = 50
MAX_ANNOTATION: Final = 10 << 10
BURST: Final = 20
"""The number of evaluations after which the plugin yields to the event loop."""


class ValidatingPolicies(PolicyPlugin):
    name = "ValidatingAdmissionPolicy"
    plurals = (POLICIES, BINDINGS)

    def __init__(
        self,
        resources: Resources,
        store: Store,
        expressions: Expressions,
        schemas: Schemas,
        metrics: AdmissionMetrics,
    ) -> None:
        super().__init__(resources, store, expressions, schemas)
        self.metrics = metrics

    async def validate(self, attributes: Attributes) -> None:
        """Evaluate all matching policies, then raise the first denial, if any, as an ApiError."""
        policies = self.policies_for(attributes)
        if not policies:
            return
        case = _Case(self, attributes)
        number = 0
        async for invocation in self.invocations(policies, attributes):
            await case.judge(invocation)
            number += 1
            if not number % BURST:
                await asyncio.sleep(0)
        case.publish()
        if case.refusal is not None:
            raise case.refusal


class _Case:
    """The validation state of one request: its CEL input, cached per API version, and the outcome so far."""

    def __init__(self, plugin: ValidatingPolicies, attributes: Attributes) -> None:
        self._plugin = plugin
        self._attributes = attributes
        self._values: dict[str, dict[str, Any]] = {}
        self._data: dict[str, tuple[Data, int]] = {}
        self._failures: list[JsonObject] = []
        """The failures whose binding has the Audit action."""
        self._annotations: dict[str, dict[str, None]] = {}
        """The distinct values of each audit annotation, which can differ between bindings and parameters."""
        self.refusal: ApiError | None = None
        """The first denial, if any."""

    def publish(self) -> None:
        """Add the collected failures and annotations to the request's audit record."""
        if self._failures:
            self._attributes.note(FAILURES, orjson.dumps(self._failures[:MAX_FAILURES]).decode())
        for key, values in self._annotations.items():
            self._attributes.note(key, ", ".join(values))

    async def judge(self, invocation: Invocation) -> None:
        """Evaluate one invocation and record its outcome. Raises ApiError if its input cannot be built."""
        if invocation.fault:
            self._misconfigured(invocation, invocation.fault)
            return
        try:
            data, values = await self._params_data(invocation.served, invocation.params)
        except CelError as error:
            self._misconfigured(invocation, f"failed to configure binding: {error}")
            return
        evaluation = Evaluation(self._plugin.expressions, invocation.policy, data, values)
        clock = self._plugin.metrics.clock
        begun_s = clock.monotonic()
        failures = evaluation.failures()
        seconds = clock.monotonic() - begun_s
        for failure in failures:
            self._count(invocation, failure, seconds)
            if not failure.ignored:
                self._act(invocation, failure)
        for key, value in evaluation.annotations:
            found = self._annotations.setdefault(f"{invocation.policy.name}/{key}", {})
            found[value[:MAX_ANNOTATION]] = None

    async def _params_data(self, served: ServedResource, params: JsonObject | None) -> tuple[Data, int]:
        """Return the CEL input and the number of values in it. Raises ApiError or CelError if conversion fails."""
        version = served.api_version
        if params is None and version in self._data:
            return self._data[version]
        values = self._values.get(version)
        if values is None:
            values = self._values[version] = await self._plugin.values(self._attributes, served)
        given = {**values, "params": params}
        result = self._plugin.expressions.data(given), size(given)
        if params is None:
            self._data[version] = result
        return result

    def _misconfigured(self, invocation: Invocation, fault: str) -> None:
        if not ignored(invocation, fault):
            self._refuse(invocation, Failure(fault))

    def _count(self, invocation: Invocation, failure: Failure, seconds: float) -> None:
        """Record metrics for a failure. `seconds` is the time taken by all of the policy's expressions."""
        assert invocation.binding is not None
        actions = invocation.binding.spec.get("validationActions") or ()
        names = invocation.policy.name, invocation.binding.name
        for action in ("Allow",) if failure.ignored else ("Deny",) if failure.of_annotation else actions:
            self._plugin.metrics.check(*names, failure.message, action.lower(), seconds)

    def _act(self, invocation: Invocation, failure: Failure) -> None:
        assert invocation.binding is not None
        actions = invocation.binding.spec.get("validationActions") or ()
        if "Audit" in actions and not failure.of_annotation:
            self._failures.append(
                {
                    "message": failure.message,
                    "policy": invocation.policy.name,
                    "binding": invocation.binding.name,
                    "expressionIndex": failure.index,
                    "validationActions": actions,
                }
            )
        if "Deny" in actions or failure.of_annotation:
            self._refuse(invocation, failure)
        elif "Warn" in actions:
            self._attributes.request.warn(
                f"Validation failed for ValidatingAdmissionPolicy '{invocation.policy.name}' with binding "
                f"'{invocation.binding.name}': {failure.message}"
            )

    def _refuse(self, invocation: Invocation, failure: Failure) -> None:
        if self.refusal is not None:
            return
        binding = invocation.binding
        by = f" with binding '{binding.name}'" if binding is not None else ""
        message = f"ValidatingAdmissionPolicy '{invocation.policy.name}'{by} denied request: {failure.message}"
        served = self._attributes.request.served
        status = errors.forbidden(served.group, served.plural, self._attributes.name, message).status
        reason = failure.reason or "Invalid"
        status |= {"reason": reason, "code": CODES.get(reason, 422)}
        status.setdefault("details", {})["causes"] = [{"message": message}]
        self.refusal = ApiError(status)

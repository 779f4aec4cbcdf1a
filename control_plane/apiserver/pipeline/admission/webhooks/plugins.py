"""The two webhook admission plugins. Mutating webhooks are called in sequence, validating ones concurrently.

Every call ends in a defined outcome: the request is allowed, patched or denied, or the failurePolicy applies. Rules
and messages follow k8s.io/apiserver `pkg/admission/plugin/webhook/{mutating,validating}/dispatcher.go`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from typing import Final

import orjson

from argosy import logs
from argosy.cel.environment import CelError
from argosy.control_plane.apiserver.access.audit.policy import AuditLevel
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.control_plane.apiserver.pipeline.admission.expressions import Expressions
from argosy.control_plane.apiserver.pipeline.admission.matching import Namespaces
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics, CallOutcome
from argosy.control_plane.apiserver.pipeline.admission.webhooks import review as reviews
from argosy.control_plane.apiserver.pipeline.admission.webhooks.hooks import Hook, HookMatch, Hooks
from argosy.control_plane.apiserver.pipeline.admission.webhooks.versioned_objects import VersionedObjects
from argosy.control_plane.apiserver.pipeline.admission.webhooks.webhook_conditions import match
from argosy.control_plane.apiserver.pipeline.webhook_client import WebhookClient, WebhookError
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.control_plane.apiserver.types.patch.errors import reason_of
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.host import Rng
from argosy.kinds.admission.webhook_configuration import MUTATING, VALIDATING
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

NO_SIDE_EFFECTS: Final = ("None", "NoneOnDryRun")
MUTATION: Final = "mutation.webhook.admission.k8s.io/"
PATCH: Final = "patch.webhook.admission.k8s.io/"
VALIDATION: Final = "validating.webhook.admission.k8s.io/"
log = logs.get("apiserver.pipeline.admission.webhooks.plugins")


class CallFailed(Exception):
    """A webhook could not be called or returned an invalid response. Its failurePolicy decides the outcome."""

    def __init__(self, text: str, code: int = 503) -> None:
        super().__init__(text)
        self.code = code


class Denied(Exception):
    """A webhook denied the request."""

    def __init__(self, refusal: ApiError) -> None:
        super().__init__(refusal.message)
        self.refusal = refusal


class _Asking(Plugin):
    """The base class of the mutating and validating webhook plugins."""

    plural = ""
    mutating = False

    def __init__(
        self,
        resources: Resources,
        store: Store,
        client: WebhookClient,
        expressions: Expressions,
        schemas: Schemas,
        rng: Rng,
        metrics: AdmissionMetrics,
    ) -> None:
        self._hooks = Hooks(resources, self.plural)
        self.configured_by = self._hooks.configurations
        self._namespaces = Namespaces(resources, store)
        self._client = client
        self._expressions = expressions
        self._forms = VersionedObjects(schemas)
        self._rng = rng
        self._metrics = metrics

    async def _review_for(self, wanted: HookMatch, attributes: Attributes) -> JsonObject | None:
        """Return the AdmissionReview to send, or None if the match conditions skip the webhook.

        Raises ApiError if a conversion or a match condition fails, or if the webhook does not support this dry run.
        """
        hook = wanted.hook
        obj = await self._forms.in_version(attributes, wanted.served, attributes.obj)
        old = await self._forms.in_version(attributes, wanted.served, attributes.old)
        body = reviews.review(attributes, wanted.served, obj, old, self._rng.uuid(), reviews.version_of(hook.spec))
        try:
            if not match(self._expressions, hook.spec, body["request"], attributes):
                return None
        except CelError as error:
            if hook.ignores_failures:
                log.warning("webhook match conditions failed; failing open", webhook=hook.name, error=error)
                return None
            served = attributes.request.served
            raise errors.forbidden(served.group, served.plural, attributes.name, str(error)) from None
        if attributes.is_dry_run and hook.spec.get("sideEffects") not in NO_SIDE_EFFECTS:
            raise errors.bad_request(f'admission webhook "{hook.name}" does not support dry run')
        return body

    @contextlib.contextmanager
    def _calling(self, hook: Hook, attributes: Attributes, call: str) -> Iterator[None]:
        """Wrap a webhook call and the handling of its response, to record metrics and apply the failurePolicy.

        `call` names the call in audit annotations. Cancelled calls are not counted. Raises ApiError if the webhook
        denies the request or fails closed.
        """
        clock = self._metrics.clock
        begun_s, outcome = clock.monotonic(), None
        try:
            yield
            outcome = CallOutcome()
        except CallFailed as error:
            if not hook.ignores_failures:
                outcome = CallOutcome(error.code, "calling_webhook_error")
                log.warning("webhook call failed; failing closed", webhook=hook.name, error=error)
                raise errors.internal(f'failed calling webhook "{hook.name}": {error}') from None
            outcome = CallOutcome(error.code, fails_open=True)
            log.warning("webhook call failed; failing open", webhook=hook.name, error=error)
            attributes.note(f"failed-open.{call}", hook.name)
        except Denied as denied:
            outcome = CallOutcome(denied.refusal.code, "no_error")
            raise denied.refusal from None
        except ApiError:
            outcome = CallOutcome(0, "apiserver_internal_error")
            raise
        finally:
            seconds = clock.monotonic() - begun_s
            if outcome is not None:
                step = "admit" if self.mutating else "validating"
                self._metrics.webhook(hook.name, step, attributes.operation.value, outcome, seconds)
            if attributes.request.audit is not None:
                part = "mutating-webhook" if self.mutating else "validating-webhook"
                attributes.request.audit.spends(part, seconds, side_by_side=not self.mutating)

    async def _ask(self, hook: Hook, body: JsonObject, attributes: Attributes) -> reviews.Response:
        """Call a webhook and return its response if it allows the request. Otherwise raise Denied or CallFailed."""
        response = await self._call(hook, body)
        for key, value in response.annotations.items():
            attributes.note(f"{hook.name}/{key}", value)
        for text in response.warnings:
            attributes.request.warn(text)
        if not response.allowed:
            raise Denied(reviews.denial(hook.name, response.result))
        return response

    async def _call(self, hook: Hook, body: JsonObject) -> reviews.Response:
        """Send the review and parse the response. Raises CallFailed if either step fails."""
        timeout_s = float(hook.spec.get("timeoutSeconds") or 10)
        try:
            answer = await self._client.post(hook.spec["clientConfig"], body, timeout_s=timeout_s)
        except WebhookError as error:
            raise CallFailed(f"failed to call webhook: {error}", error.code) from None
        version = body["apiVersion"].rpartition("/")[2]
        try:
            return reviews.response_of(answer, body["request"]["uid"], version, mutating=self.mutating)
        except reviews.BadResponse as error:
            raise CallFailed(f"received invalid webhook response: {error}") from None


class MutatingWebhooks(_Asking):
    name = "MutatingAdmissionWebhook"
    plural = MUTATING
    mutating = True

    async def mutate(self, attributes: Attributes) -> None:
        """Call the matching webhooks in order and apply their patches. Raises ApiError if one rejects the request."""
        hooks = self._hooks.candidates(attributes)
        if not hooks:
            return
        state = attributes.reinvocation
        invoked = state.webhooks
        invoked.begin(attributes.obj, again=state.again)
        namespace = await self._namespaces.labels(attributes)
        for hook in hooks:
            wanted = self._hooks.match(hook, attributes, namespace)
            if wanted is None or (state.again and hook.uid not in invoked.due):
                continue
            body = await self._review_for(wanted, attributes)
            if body is None:
                continue
            if await self._changes(wanted, body, attributes):
                # Earlier webhooks have not seen this change.
                invoked.due = dict(invoked.eligible)
                state.wanted = True
            if hook.spec.get("reinvocationPolicy") == "IfNeeded":
                invoked.eligible[hook.uid] = None
        invoked.end(attributes.obj)

    async def _changes(self, wanted: HookMatch, body: JsonObject, attributes: Attributes) -> bool:
        """Call a webhook, apply its patch and return whether the object changed. Raises ApiError on rejection."""
        hook, changed = wanted.hook, False
        call = f"round_{int(attributes.reinvocation.again)}_index_{hook.index}"
        annotation = {"configuration": hook.configuration, "webhook": hook.name}
        try:
            with self._calling(hook, attributes, MUTATION + call):
                response = await self._ask(hook, body, attributes)
                changed = await self._patch(wanted, body, response, attributes)
                if response.patch and attributes.request.audit is not None:
                    patch = {**annotation, "patch": response.patch, "patchType": "JSONPatch"}
                    attributes.note(PATCH + call, orjson.dumps(patch).decode(), AuditLevel.REQUEST)
        finally:
            if attributes.request.audit is not None:
                attributes.note(MUTATION + call, orjson.dumps({**annotation, "mutated": changed}).decode())
        return changed

    async def _patch(
        self, wanted: HookMatch, body: JsonObject, response: reviews.Response, attributes: Attributes
    ) -> bool:
        """Apply the response's patch and return whether the object changed. Raises ApiError 500 if it is invalid."""
        if not response.patch:
            return False
        if attributes.obj is None or attributes.operation in (Operation.DELETE, Operation.CONNECT):
            detail = f'admission webhook "{wanted.hook.name}" attempted to modify the object'
            raise errors.internal(f"{detail}, which is not supported for this operation")
        try:
            return await self._forms.patch(attributes, wanted.served, body["request"]["object"], response.patch)
        except ApiError as error:
            raise errors.internal(reason_of(error)) from None


class ValidatingWebhooks(_Asking):
    name = "ValidatingAdmissionWebhook"
    plural = VALIDATING

    async def validate(self, attributes: Attributes) -> None:
        """Call the matching webhooks concurrently, and raise the first rejection in webhook order as an ApiError."""
        hooks = self._hooks.candidates(attributes)
        if not hooks:
            return
        namespace = await self._namespaces.labels(attributes)
        asked: list[tuple[Hook, JsonObject]] = []
        for hook in hooks:
            wanted = self._hooks.match(hook, attributes, namespace)
            if wanted is not None and (body := await self._review_for(wanted, attributes)) is not None:
                asked.append((hook, body))
        calls = [
            self._consult(hook, body, attributes, f"{VALIDATION}round_0_index_{index}")
            for index, (hook, body) in enumerate(asked)
        ]
        if len(calls) == 1:
            await calls[0]
            return
        tasks = [asyncio.ensure_future(call) for call in calls]
        try:
            for task in tasks:
                await task
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _consult(self, hook: Hook, body: JsonObject, attributes: Attributes, call: str) -> None:
        """Call one webhook. Raises ApiError if it denies the request or fails closed."""
        with self._calling(hook, attributes, call):
            await self._ask(hook, body, attributes)

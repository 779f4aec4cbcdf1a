"""The single entry point for API requests: priority and fairness, authorization, then the verb's handler.

Both REST and gRPC requests end up here, and reach storage no other way. Authentication (`auth.authentication`)
happens earlier, because only the front end knows a connection's credentials.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from argosy.control_plane.apiserver.access.auth.attributes import Action, action_of
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.access.flow.control import FlowControl
from argosy.control_plane.apiserver.access.metrics import ServedRequests
from argosy.control_plane.apiserver.pipeline.body_limit import MAX_BODY_BYTES, too_large
from argosy.control_plane.apiserver.pipeline.subresources.dispatch import Subresources
from argosy.control_plane.apiserver.pipeline.verbs import delete, patch, reads, update, watching
from argosy.control_plane.apiserver.pipeline.verbs.context import Context
from argosy.control_plane.apiserver.pipeline.verbs.create import create
from argosy.control_plane.apiserver.pipeline.virtual.virtual_kinds import VirtualKinds
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request, WatchAnswer
from argosy.control_plane.apiserver.state.storage.etcd import ON_WAIT
from argosy.control_plane.apiserver.types import offload
from argosy.objects import errors
from argosy.objects.errors import ApiError

Result = ObjectAnswer | ListAnswer | WatchAnswer
Verb = Callable[[Context, Request], Awaitable[Result]]

_VERBS: Final[dict[str, Verb]] = {
    "get": reads.get,
    "list": reads.list_,
    "watch": watching.watch,
    "create": create,
    "update": update.update,
    "patch": patch.patch,
    "delete": delete.delete,
    "deletecollection": delete.delete_collection,
}


class Pipeline:
    def __init__(
        self,
        context: Context,
        authorization: Authorization,
        subresources: Subresources,
        virtual: VirtualKinds,
        flows: FlowControl,
    ) -> None:
        self.flows = flows
        self.context = context
        self.authorization = authorization
        self._subresources = subresources
        self._virtual = virtual
        self.served = ServedRequests()
        self.witness: Callable[[Request, Awaitable[Result]], Awaitable[Result]] | None = None
        """A hook, set while a recording is on, that awaits each response so that it can observe the outcome."""

    async def call(self, request: Request) -> Result:
        """Admit a request to a seat, authorize it and run it. A watch holds its seat only until it has started.

        Raises ApiError if the request fails, with code 429 if the server is overloaded.
        """
        offload.begin(request.user.name)
        action = action_of(request)
        flow = request.flow = self.flows.flow(action)
        clock, code, record = self.context.host.clock, 0, request.audit
        begun_s = clock.monotonic()
        try:
            try:
                await self.flows.enter(flow)
            except ApiError as error:
                self.served.refuse(request, error.code)
                raise
            finally:
                asked_s, begun_s = begun_s, clock.monotonic()
                self.served.filters.observe(begun_s - asked_s, "priorityandfairness")
                if record is not None:
                    record.spends("apf-queue-wait", begun_s - asked_s)
            timing = None if record is None else ON_WAIT.set(partial(record.spends, "etcd"))
            try:
                answering = self._call(request, action)
                result = await (answering if self.witness is None else self.witness(request, answering))
            finally:
                self.flows.leave(flow)
                if timing is not None:
                    ON_WAIT.reset(timing)
            code = 201 if request.verb == "create" else 200
            return result
        except ApiError as error:
            code = error.code
            raise
        except Exception:
            code = 500
            raise
        finally:
            if code:
                # A request whose client disconnected has no response code and is not counted.
                self.served.add(request, code, clock.monotonic() - begun_s)

    async def _call(self, request: Request, action: Action) -> Result:
        self._authorize(request, action)
        check_supported(request)
        if request.read_body is not None:
            request.body = await request.read_body()
        if len(request.body) > MAX_BODY_BYTES:
            raise too_large()
        request.size = len(request.body)
        if request.audit is not None and request.verb == "patch":
            await offload.run(request.size, partial(request.audit.patches, request.body))
        served = request.served
        if served.kind.deprecation:
            request.warn(served.kind.deprecation)
        if served.kind.virtual:
            return await self._virtual.call(request)
        if request.subresource:
            handled = await self._subresources.call(self.context, request)
            if handled is not None:
                return handled
        return await _VERBS[request.verb](self.context, request)

    def _authorize(self, request: Request, action: Action) -> None:
        """Authorize the request and record the time taken. Raises ApiError 403 if it is denied."""
        clock = self.context.host.clock
        begun_s = clock.monotonic()
        try:
            self.authorization.check(action, request.audit)
        finally:
            seconds = clock.monotonic() - begun_s
            self.served.filters.observe(seconds, "authorization")
            if request.audit is not None:
                request.audit.spends("authorization", seconds)

    async def trusted(self, request: Request) -> Result:
        """Run the server's own request directly in the verb's handler, with admission but without authorization."""
        answering = _VERBS[request.verb](self.context, request)
        return await (answering if self.witness is None else self.witness(request, answering))


def path_not_found() -> errors.ApiError:
    """Return the 404 error for an unknown path in a served group."""
    return errors.status_error(404, "NotFound", "the server could not find the requested resource")


def not_allowed() -> errors.ApiError:
    """Return the 405 error for a path that does not support the request's method."""
    message = "the server does not allow this method on the requested resource"
    return errors.status_error(405, "MethodNotAllowed", message)


def check_named(verb: str, resource: tuple[str, str], name: str, subresource: str) -> None:
    """Check that a request has an object name exactly when its verb needs one, since authorizers rely on it.

    A REST path cannot get this wrong, but the target of a gRPC call can. `resource` is (group, plural). Raises
    ApiError 404 or 405.
    """
    if not subresource and verb in ("create", "list", "deletecollection"):
        if name and verb == "create":
            message = (
                "a create request must not name the object in its target unless it is for a subresource; set "
                "metadata.name instead"
            )
            raise errors.status_error(405, "MethodNotAllowed", message)
        if name:
            raise not_allowed()
    elif not name and verb != "watch":
        raise errors.not_found(*resource, name)


def check_supported(request: Request) -> None:
    """Raise ApiError 404 or 405 for an unsupported verb or subresource, or 400 for a missing namespace."""
    served, verb = request.served, request.verb
    check_named(verb, (served.group, served.plural), request.name, request.subresource)
    if request.subresource:
        sub = served.subresource(request.subresource)
        if sub is None and served.kind.custom:
            raise errors.not_found(served.group, served.plural, request.name)
        if sub is None:
            raise path_not_found()
        if verb not in sub.verbs:
            raise not_allowed()
        return
    if verb not in served.kind.verbs:
        raise not_allowed()
    everywhere = ("list", "watch", "create") if served.kind.virtual else ("list", "watch")
    if served.kind.namespaced and not request.namespace and verb not in everywhere:
        raise errors.bad_request("an empty namespace may not be set when a resource name may be provided")

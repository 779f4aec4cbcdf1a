"""The Gateway API controller, which prepares its part of nginx's configuration and, as leader, writes statuses."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from argosy import logs
from argosy.client import Client
from argosy.control_plane.ingress.config import Config
from argosy.control_plane.ingress.gateway import nginx as writing
from argosy.control_plane.ingress.gateway import plan, statuses
from argosy.control_plane.ingress.gateway.addresses import Ranges
from argosy.control_plane.ingress.gateway.names import GROUP, PLURALS, version
from argosy.control_plane.ingress.gateway.plan import Machine, Plan
from argosy.control_plane.ingress.gateway.statuses import Wanted
from argosy.control_plane.ingress.gateway.watched import Watched
from argosy.control_plane.ingress.nginx_config import NOTHING, Addition
from argosy.control_plane.ingress.nginx_process import Nginx, NginxError
from argosy.control_plane.ingress.refusals import culprits
from argosy.host import Host
from argosy.informer import InformerFactory
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

log = logs.get("ingress.gateway.controller")

RETRY_S: Final = 5.0
LEFT_OUT: Final = "left out for a trial"


class Gateways:
    """The Gateway API controller. Call `prepare` before each change to nginx, and `served` after it."""

    def __init__(
        self,
        config: Config,
        host: Host,
        client: Client,
        informers: InformerFactory,
        nginx: Nginx,
        *,
        wake: Callable[[], None],
        alone: Callable[[Addition], str],
    ) -> None:
        """Set up the informers.

        `wake` asks the ingress controller to reconfigure nginx. `alone` renders a whole configuration without
        Ingresses.
        """
        self._config = config
        self._host = host
        self._client = client
        self._nginx = nginx
        self._wake = wake
        self._alone = alone
        self._watched = Watched(client, informers, self._changed)
        self._stream_module = nginx.stream_module()
        authority = ssl.get_default_verify_paths().cafile or ""
        self._machine = Machine(Ranges(config.gateway_ranges), self._stream_module is not None, authority)
        self._is_stale = True
        self._addition = NOTHING
        self._plan: Plan | None = None
        """The plan that has been prepared but is not served yet."""
        self._refusals: dict[str, tuple[int, str]] = {}
        """The generation of each object that nginx rejected, and nginx's error, by UID."""
        self._wanted: dict[str, Wanted] | None = None
        """The desired statuses for the plan that is being served, by UID."""
        self._due: dict[tuple[str, str], None] = {}
        """The (kind, key) of each object whose status may be out of date."""
        self._is_due = asyncio.Event()
        for informer in self._watched.own.values():
            informer.add_handler(updated=lambda _old, new: self._look_at(new), deleted=self._forget)

    async def wait_synced(self) -> None:
        await self._watched.wait_synced()

    def _changed(self) -> None:
        self._is_stale = True
        self._wake()

    def _forget(self, obj: JsonObject) -> None:
        self._refusals.pop(meta.uid(obj), None)
        self._due.pop((obj["kind"], meta.key(obj)), None)

    # ---- serving

    async def prepare(self) -> Addition:
        """Return the configuration for the current Gateways, without the objects that nginx rejects.

        Raises NginxError if nginx cannot validate it, and OSError if a file cannot be written.
        """
        if self._is_stale:
            self._is_stale = False
            try:
                await self._prepare()
            except BaseException:
                self._is_stale = True
                raise
        return self._addition

    async def _prepare(self) -> None:
        while True:
            found = await self._plan_with_files()
            addition = self._write(found)
            if addition == self._addition or not await self._nginx.refusal(self._alone(addition)):
                self._plan, self._addition = found, addition
                return
            await self._blame(found)

    async def _plan_with_files(self) -> Plan:
        """Build a plan, write the certificate files that it needs, and repeat until it needs no new ones."""
        watched = self._watched
        while True:
            kept = watched.contents
            watched.paths = await self._nginx.keep_files(kept)
            watched.forget()
            found = self._build({})
            if watched.contents.keys() <= kept.keys():
                return found

    def _build(self, left_out: Mapping[str, str]) -> Plan:
        refused = {
            meta.uid(obj): said
            for kind in (PLURALS if self._refusals else ())
            for obj in self._watched.all(kind)
            for generation, said in [self._refusals.get(meta.uid(obj), (0, ""))]
            if generation == meta.generation(obj)
        }
        return plan.build(self._watched, self._machine, {**refused, **left_out})

    def _write(self, found: Plan) -> Addition:
        config = self._config
        return writing.addition(found, config.own_gateway_range, config.client_address, self._stream_module or "")

    async def _blame(self, found: Plan) -> None:
        """Find and record the objects that nginx rejects despite our validation, as they block all others."""
        gateways = [each.obj for each in found.gateways]
        sets = [one.obj for each in found.gateways for one in each.sets]
        layers = [gateways, sets, [each.obj for each in found.routes]]
        for number, layer in enumerate(layers):
            others = {meta.uid(obj): LEFT_OUT for later in layers[number:] for obj in later}

            async def check(some: Sequence[JsonObject], others: Mapping[str, str] = others) -> str:
                chosen = set(map(meta.uid, some))
                trial = self._build({uid: said for uid, said in others.items() if uid not in chosen})
                return await self._nginx.refusal(self._alone(self._write(trial)))

            if number == 0 and (said := await check([])):
                raise NginxError(f"nginx rejects even the base configuration: {said}")
            blamed = await culprits(layer, check) if layer else []
            for obj, said in blamed:
                log.warning("nginx rejected an object, serving the others", object=meta.key(obj), error=said)
                self._refusals[meta.uid(obj)] = meta.generation(obj), said
            if blamed:
                return
        raise NginxError("nginx rejected the configuration but accepted it on a retry")

    def served(self) -> None:
        """Note that nginx now serves the last prepared plan, so the statuses may be updated to match it."""
        if self._plan is None:
            return
        before = self._wanted
        self._wanted = {meta.uid(each.obj): each for each in statuses.of_plan(self._plan, self._machine)}
        self._plan = None
        if before is None:
            self._look_at_all()
            return
        for uid, each in (before | self._wanted).items():
            if before.get(uid) != self._wanted.get(uid):
                self._look_at(each.obj)

    # ---- the leader

    def _look_at(self, obj: JsonObject) -> None:
        if self._watched.own[obj["kind"]].get(meta.key(obj)) is not None:
            self._due[obj["kind"], meta.key(obj)] = None
            self._is_due.set()

    def _look_at_all(self) -> None:
        for kind in PLURALS:
            for obj in self._watched.all(kind):
                self._look_at(obj)

    async def lead(self) -> None:
        """Keep the statuses up to date until cancelled."""
        self._look_at_all()
        while True:
            await self._is_due.wait()
            self._is_due.clear()
            while self._due and self._wanted is not None:
                kind, key = next(iter(self._due))
                del self._due[kind, key]
                if obj := self._watched.own[kind].get(key):
                    await self._publish(obj, self._wanted.get(meta.uid(obj)))

    async def _publish(self, obj: JsonObject, wanted: Wanted | None) -> None:
        if wanted and meta.generation(wanted.obj) != meta.generation(obj):
            return
        now = rfc3339(self._host.clock.now())
        change = statuses.change(obj, wanted.status, now) if wanted else statuses.withdrawal(obj)
        if not change:
            return
        # Do not overwrite a concurrent write. After a conflict, the informer triggers a retry.
        patch = {"metadata": {"resourceVersion": meta.resource_version(obj)}, "status": change}
        resource = self._client.resource(GROUP, version(obj["kind"]), PLURALS[obj["kind"]])
        try:
            await resource.patch(meta.name(obj), patch, namespace=meta.namespace(obj), subresource="status")
        except ApiError as error:
            if error.code not in (404, 409):
                log.warning(
                    "status could not be written", kind=obj["kind"], object=meta.key(obj), error=error.message
                )
                asyncio.get_running_loop().call_later(RETRY_S, self._look_at, obj)

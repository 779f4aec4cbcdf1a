"""Leader election with a Lease, so that only one replica of a process is active.

    await LeaderElector(client, host, LeaseConfig("kube-scheduler", identity)).run(lead)

The scheduler, the controller manager and the autoscalers use it. It follows client-go `tools/leaderelection`. A
candidate takes over when the Lease has not changed for `lease_s` by its own clock, so clocks need not agree. The
leader stops after failing to renew for `renew_s`, which is before another candidate can take over.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from argosy._base import logs
from argosy._base.callbacks import require_plain
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._kube.objects import errors, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.access_warnings import AccessTracker

log = logs.get("argosy._sdk.controllers.election")

JITTER: Final = 1.2
MISSED_RENEWALS: Final = 3
MIN_ATTEMPT_S: Final = 1.0
MAX_ATTEMPT_S: Final = 300.0
_CORRUPT_ETCD: Final = "etcdserver: corrupt cluster"


@dataclass(frozen=True)
class LeaseConfig:
    """The Lease and timings of a leader election. Raises ValueError unless 1.2 * retry_s < renew_s < lease_s."""

    name: str
    identity: str
    """A name that is unique among the candidates, such as the host name plus a random ID."""
    namespace: str = "kube-system"
    lease_s: float = 15.0
    """How long other candidates wait after the last renewal before they take over."""
    renew_s: float = 10.0
    """How long the leader may fail to renew before it stops leading. It must be less than `lease_s`."""
    retry_s: float = 2.0
    """The interval between attempts to acquire or renew the Lease."""

    def __post_init__(self) -> None:
        if not self.retry_s * JITTER < self.renew_s < self.lease_s:
            raise ValueError(
                "invalid leader election timings: they must satisfy retry period * 1.2 < renew deadline < "
                "lease duration"
            )


class LeaderElector:
    """One candidate in a leader election. Its `is_leader` attribute says whether it currently leads."""

    def __init__(
        self, client: Client, host: Host, config: LeaseConfig, is_gone: Callable[[str], bool] | None = None
    ) -> None:
        """Create a candidate for the leader election that `config` describes.

        `is_gone` takes the current leader's identity and says whether that process is believed to be dead. If so, the
        leader is replaced after only three missed renewals. The old leader may still be running then, so pass
        `is_gone` only for work that tolerates two leaders for a moment.
        """
        self._is_gone = require_plain(is_gone, "is_gone")
        self._leases = client.leases
        self._access = AccessTracker(client, "leases.coordination.k8s.io")
        self._host = host
        self._config = config
        self._observed_lease: JsonObject | None = None
        self._observed_at_s = 0.0
        self._lead_until_s = 0.0
        self._attempt_s = max(MIN_ATTEMPT_S, config.renew_s / 2)
        """The time limit of one attempt. As in controller-runtime, a request that hangs leaves time for another."""
        self._is_etcd_corrupt = False
        """Whether the last attempt found etcd corrupt. What the leader has cached may then be discarded."""
        self.is_leader = False

    @property
    def leader(self) -> str:
        """The identity of the last observed leader, or an empty string if there is none."""
        return (
            "" if self._observed_lease is None else str(meta.spec(self._observed_lease).get("holderIdentity") or "")
        )

    @property
    def leads_for_s(self) -> float:
        """The seconds for which this candidate would remain leader without another renewal."""
        return max(0.0, self._lead_until_s - self._host.clock.monotonic())

    @property
    def unchanged_for_s(self) -> float:
        """The seconds since this candidate last saw the Lease change, or infinity if it has never seen the Lease."""
        return math.inf if self._observed_lease is None else self._host.clock.monotonic() - self._observed_at_s

    @property
    def transitions(self) -> int:
        """How many times the Lease had changed hands when this candidate last saw it."""
        return int(meta.spec(self._observed_lease or {}).get("leaseTransitions") or 0)

    @property
    def expires_in_s(self) -> float:
        """The seconds until another candidate may take over from this one. Zero if that has happened."""
        if self.leader != self._config.identity:
            return 0.0
        expires_s = self._lead_until_s - self._config.renew_s + self._config.lease_s
        return max(0.0, expires_s - self._host.clock.monotonic())

    async def run(self, lead: Callable[[], Awaitable[None]]) -> None:
        """Take part in the election until cancelled, and run `lead()` while this candidate is the leader.

        If the Lease may be lost, `lead` is cancelled and awaited, and it is called again after the next win. If
        `lead` returns or raises, the Lease is released and `run` does the same.
        """
        while True:
            await self._acquire()
            self.is_leader = True
            log.info("became leader", lease=self._config.name, identity=self._config.identity)
            leading = asyncio.ensure_future(lead())
            renewing = background.spawn(self._renew_until_lost(), "lease renewal")
            lost = False
            try:
                await background.wait_first(leading, renewing)
                lost = renewing.done()
                if not lost:
                    await leading
                    return
                log.warning("lost the lease", lease=self._config.name, identity=self._config.identity)
            finally:
                try:
                    await background.cancel_and_wait(leading)  # Renewals go on for as long as this takes.
                finally:
                    await background.cancel_and_wait(renewing)
                    self.is_leader = False
                if not lost:
                    await self._release()

    async def _acquire(self) -> None:
        limit_s = self._attempt_s
        while True:
            begun_s = self._host.clock.monotonic()
            if await self._try_acquire_or_renew(limit_s) and self.leads_for_s > 0:
                return
            # A credential plugin may need more time, for example because it waits for a login.
            was_slow = self._host.clock.monotonic() - begun_s > limit_s / 2
            limit_s = min(MAX_ATTEMPT_S, 2 * limit_s) if was_slow else self._attempt_s
            await asyncio.sleep(self._config.retry_s * (1 + (JITTER - 1) * self._host.rng.random()))

    async def _renew_until_lost(self) -> None:
        pause_s = self._config.retry_s
        while True:
            await asyncio.sleep(min(pause_s, self.leads_for_s))
            left_s = self.leads_for_s
            if left_s <= 0:
                return
            pause_s = self._config.retry_s
            if await self._try_acquire_or_renew(min(left_s, self._attempt_s)):
                continue
            if self._is_etcd_corrupt or self.leader not in ("", self._config.identity):
                return
            spent_s = left_s - self.leads_for_s
            pause_s = max(0.0, pause_s - spent_s)
            # client-go's deadline starts one interval later, which gives it one more attempt. This is that attempt.
            last_in_s = self.leads_for_s - self._config.retry_s / 4
            if self._config.retry_s / 10 < last_in_s < pause_s:
                pause_s = last_in_s

    async def _try_acquire_or_renew(self, limit_s: float) -> bool:
        """Try once to acquire or renew the Lease. Return False if another candidate holds it or the request fails."""
        begun_s, self._is_etcd_corrupt = self._host.clock.monotonic(), False
        try:
            async with asyncio.timeout(limit_s):
                written = await self._renew_without_read() or await self._take_over()
        except TimeoutError:
            log.debug("lease attempt timed out", lease=self._config.name)
            self._access.failed(errors.timeout("the request for the Lease got no response"), "update")
            return False
        except ApiError as error:
            log.debug("lease attempt failed", lease=self._config.name, code=error.code, error=error.message)
            self._access.failed(error, "update")
            self._is_etcd_corrupt = _CORRUPT_ETCD in error.message
            return False
        if written is None:
            return False
        self._access.succeeded("update")
        self._observe(written)
        self._lead_until_s = begun_s + self._config.renew_s
        return True

    async def _renew_without_read(self) -> JsonObject | None:
        """Renew the Lease without reading it first, as client-go does.

        Return None if this candidate is not the holder or the Lease has changed.
        """
        if not self.is_leader or self._observed_lease is None or self.leader != self._config.identity:
            return None
        try:
            return await self._leases.update(self._build_lease(self._observed_lease))
        except ApiError as error:
            if error.code in (404, 409):
                return None
            raise

    async def _take_over(self) -> JsonObject | None:
        """Read the Lease and acquire it. Return None if another candidate holds it and it has not expired."""
        config = self._config
        found = await self._read()
        if found is None:
            return await self._leases.create(self._build_lease(None), namespace=config.namespace)
        self._observe(found)
        holder = meta.spec(found).get("holderIdentity") or ""
        expired = self._host.clock.monotonic() >= self._observed_at_s + self._expiry_s(found)
        if holder not in ("", config.identity) and not expired:
            return None
        return await self._leases.update(self._build_lease(found))

    async def _read(self) -> JsonObject | None:
        try:
            return await self._leases.get(self._config.name, namespace=self._config.namespace)
        except ApiError as error:
            if error.code == 404:
                return None
            raise

    def _observe(self, lease: JsonObject) -> None:
        if self._observed_lease is None or meta.spec(self._observed_lease) != meta.spec(lease):
            self._observed_at_s = self._host.clock.monotonic()
        self._observed_lease = lease

    def _expiry_s(self, lease: JsonObject) -> float:
        """Return how long the Lease stays valid without a renewal."""
        if self._is_gone is not None and self._is_gone(self.leader):
            return MISSED_RENEWALS * self._config.retry_s
        return max(1.0, float(meta.spec(lease).get("leaseDurationSeconds") or self._config.lease_s))

    def _build_lease(self, old: JsonObject | None) -> JsonObject:
        config, now = self._config, rfc3339_micro(self._host.clock.now())
        before = meta.spec(old) if old is not None else {}
        mine = before.get("holderIdentity") == config.identity
        transitions = int(before.get("leaseTransitions") or 0)
        spec = {
            **before,
            "holderIdentity": config.identity,
            "leaseDurationSeconds": math.ceil(config.lease_s),
            "acquireTime": before.get("acquireTime", now) if mine else now,
            "renewTime": now,
            "leaseTransitions": transitions + (old is not None and not mine),
        }
        if old is not None:
            return {**old, "spec": spec}
        metadata = {"name": config.name, "namespace": config.namespace}
        return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}

    async def _release(self) -> None:
        """Release the Lease so that others need not wait for it to expire. The leader's work must have stopped."""
        if self._observed_lease is None or self.leader != self._config.identity:
            return
        now = rfc3339_micro(self._host.clock.now())
        lease, released = self._observed_lease, {"holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": now}
        try:
            async with asyncio.timeout(self._config.retry_s):
                try:
                    await self._leases.update({**lease, "spec": {**meta.spec(lease), **released}})
                except ApiError as error:
                    # A renewal that was cancelled or lost its response may still have changed the Lease.
                    found = await self._read() if error.code == 409 else None
                    if found is None or meta.spec(found).get("holderIdentity") != self._config.identity:
                        raise
                    await self._leases.update({**found, "spec": {**meta.spec(found), **released}})
        except (ApiError, TimeoutError) as error:
            log.debug("failed to release the lease", lease=self._config.name, error=error)

"""The `external` and `external-push` triggers, which query a user-provided scaler over gRPC.

The protocol is `proto/keda/external_scaler.proto`. All metadata is passed to the scaler, so no key counts as unknown.
"""

from __future__ import annotations

import contextlib
import ssl
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import FROM_ENV, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    MAX_VALUE,
    Goal,
    Reach,
    Reading,
    TriggerFailure,
    talking_to,
)
from argosy.pb import external_scaler_pb2 as pb
from argosy.wire import rpc

SERVICE: Final = "/externalscaler.ExternalScaler"


@dataclass(frozen=True)
class ExternalTrigger:
    host: str
    port: int
    metadata: Mapping[str, str] = field(repr=False)
    tls: Tls | None
    is_total: bool
    pushes: bool

    async def read(self, reach: Reach) -> list[Reading]:
        reference = self._reference(reach)
        asked, readings = reference.SerializeToString(), []
        async with self._channel(reach) as channel, talking_to(f"{self.host}:{self.port}"):
            specs = pb.GetMetricSpecResponse.FromString(await channel.unary(f"{SERVICE}/GetMetricSpec", asked))
            active = pb.IsActiveResponse.FromString(await channel.unary(f"{SERVICE}/IsActive", asked)).result
            for spec in specs.metric_specs:
                target = spec.target_size_float if spec.target_size_float > 0 else spec.target_size
                if not 0 < target <= MAX_VALUE:
                    raise ValueError(f"the metric {spec.metric_name} has the target {target}")
                request = pb.GetMetricsRequest(scaled_object_ref=reference, metric_name=spec.metric_name)
                answer = await channel.unary(f"{SERVICE}/GetMetrics", request.SerializeToString())
                values = pb.GetMetricsResponse.FromString(answer).metric_values
                if not values:
                    raise ValueError(f"the metric {spec.metric_name} has no value")
                total = sum(each.metric_value_float or each.metric_value for each in values)
                readings.append(Goal(target, is_total=self.is_total).reading(total, active=active))
            if not readings:
                raise ValueError("the scaler has no metric")
        return readings

    async def listen(self, reach: Reach, heard: Callable[[bool], None]) -> None:
        """Call `heard` with each activity state that the scaler pushes, until it ends the stream.

        Raises RpcError or DecodeError if the stream fails, and otherwise the same errors as `read`.
        """
        async with self._channel(reach) as channel:
            async for message in channel.stream(
                f"{SERVICE}/StreamIsActive", self._reference(reach).SerializeToString()
            ):
                heard(pb.IsActiveResponse.FromString(message).result)

    def _reference(self, reach: Reach) -> pb.ScaledObjectRef:
        return pb.ScaledObjectRef(name=reach.name, namespace=reach.namespace, scaler_metadata=self.metadata)

    @contextlib.asynccontextmanager
    async def _channel(self, reach: Reach) -> AsyncIterator[rpc.Channel]:
        host, port = reach.services.resolve(self.host, self.port)
        channel = reach.network.dial(f"[{host}]:{port}" if ":" in host else f"{host}:{port}", self._identity())
        try:
            yield channel
        finally:
            await channel.close()

    def _identity(self) -> rpc.Tls | None:
        tls = self.tls
        if tls is None:
            return None
        context_of(tls, self.host)  # Called only to report invalid PEM data clearly.
        ca = tls.ca.encode() or _machine_authorities()
        return rpc.Tls(ca, tls.certificate.encode(), tls.key.encode(), self.host)


def _machine_authorities() -> bytes:
    path = ssl.get_default_verify_paths().cafile
    if path is None:
        raise TriggerFailure("this machine has no system CA bundle: provide caCert through an authenticationRef")
    return Path(path).read_bytes()


def parse(given: Parameters) -> ExternalTrigger:
    given.check_with_secrets(tuple(given.metadata), ("caCert", "tlsClientCert", "tlsClientKey"))
    for name in ("tlsCertFile", "caCert", "tlsClientCert", "tlsClientKey"):
        if name in given.metadata:
            raise given.wrong(
                name, "is not supported: provide caCert, tlsClientCert and tlsClientKey through an authenticationRef"
            )
    tls = given.tls("caCert", "tlsClientCert", "tlsClientKey")
    encrypted = given.flag("enableTLS") or tls.is_given
    if encrypted and tls.unsafe:
        raise given.wrong("unsafeSsl", "is not supported: provide the scaler's CA as caCert")
    # A resolved variable keeps its `FromEnv` key, which is what scalers expect.
    metadata = {
        name: given.found.env.get(name.removesuffix(FROM_ENV), "") if name.endswith(FROM_ENV) else value
        for name, value in given.metadata.items()
    }
    return ExternalTrigger(
        *given.address("scalerAddress", given.require("scalerAddress").removeprefix("dns:///")),
        metadata,
        tls if encrypted else None,
        given.is_total,
        pushes=given.trigger["type"] == "external-push",
    )

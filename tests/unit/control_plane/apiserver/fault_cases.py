"""Helpers for tests of ApiFault: an operator to disturb, faults to inject and a second API server."""

import asyncio
import contextlib
from dataclasses import replace

from argosy._kube.objects.errors import ApiError
from argosy._wire.rpc import Tls
from argosy.control_plane.apiserver.server import ApiServer

OPERATOR = "operator"
SECOND_IP = "10.77.2.2"


def faults(api):
    return api.client().resource("chaos.argosy.dev", "v1alpha1", "apifaults")


def operator_maps(api):
    return api.client(OPERATOR, "system:masters").resource("", "v1", "configmaps")


def config_map(name, **data):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


async def inject(api, effect, trigger=None, name="f", **match):
    """Create a fault, which selects the operator unless `match` names other users."""
    spec = {"match": {"users": [OPERATOR], **match}, "trigger": trigger or {}, "effect": effect}
    fault = {"apiVersion": "chaos.argosy.dev/v1alpha1", "kind": "ApiFault", "metadata": {"name": name}, "spec": spec}
    return await faults(api).create(fault)


async def status_of(api, name="f"):
    return (await faults(api).get(name))["status"]


async def code_of(call):
    """Return the status code with which a call fails, or 200."""
    try:
        await call
    except ApiError as error:
        return error.code
    return 200


async def names_in_default(api):
    return [item["metadata"]["name"] for item in (await api.configmaps.list(namespace="default")).items]


@contextlib.asynccontextmanager
async def second_server(api):
    """Run another API server on the same etcd."""
    serving = api.authority.issue("kube-apiserver", hosts=[SECOND_IP], server=True)
    address, tls = f"{SECOND_IP}:6444", Tls(api.authority.certificate, serving.certificate, serving.key)
    config = replace(api.server.config, listen_grpc=(address,), listen=())
    server = ApiServer(config, api.host, api.network.host("api-2"), tls=tls)
    running = asyncio.create_task(server.run())
    await server.ready.wait()
    try:
        yield replace(api, server=server, address=address, _clients={})
    finally:
        server.stop()
        await running

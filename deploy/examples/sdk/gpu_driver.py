"""A driver for dynamic resource allocation whose GPUs are pretended: two on a node, each whole or in halves.

    python gpu_driver.py manifest | kubectl apply -f -

runs it on the nodes that have the label gpu.example.com/present=true. It needs no image of its own: its pods borrow
this Python from their nodes, which see the machine's files. A container gets /dev/gpu/NAME for each of its devices.
"""

import asyncio
import json
import os
import signal
import ssl
import sys
import urllib.request
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import argosy
from argosy._base.pb import dra_health_pb2, dra_pb2, plugin_registration_pb2
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.rpc import Call, Methods

DRIVER = "gpu.example.com"
NAME, NAMESPACE = "gpu-driver", "kube-system"
GPUS = ("gpu-0", "gpu-1")
PARTS = {"": "80Gi", "-half-0": "40Gi", "-half-1": "40Gi"}
SOCKETS = Path("/var/lib/kubelet/plugins_registry")
CDI = Path("/var/run/cdi")
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
Json = dict[str, Any]


def ask(method: str, path: str, body: Json | None = None) -> Json:
    """Call the API as the pod's service account. A PATCH is a server-side apply."""
    host = os.environ["KUBERNETES_SERVICE_HOST"]
    server = f"{f'[{host}]' if ':' in host else host}:{os.environ['KUBERNETES_SERVICE_PORT']}"
    token = (ACCOUNT / "token").read_text(encoding="ascii")
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/apply-patch+yaml"}
    data = json.dumps(body).encode() if body else None
    request = urllib.request.Request(f"https://{server}/apis/resource.k8s.io/v1/{path}", data, headers, method=method)
    trust = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
    with urllib.request.urlopen(request, timeout=10, context=trust) as response:  # noqa: S310  # always https
        return dict(json.load(response))


def publish(node: str) -> None:
    """Publish two ResourceSlices: one with each GPU's memory, and one with the devices that consume it."""
    counters = [{"name": gpu, "counters": {"memory": {"value": PARTS[""]}}} for gpu in GPUS]
    devices = [
        {
            "name": gpu + part,
            "attributes": {"card": {"string": gpu}, "size": {"string": "half" if part else "whole"}},
            "capacity": {"memory": {"value": memory}},
            "consumesCounters": [{"counterSet": gpu, "counters": {"memory": {"value": memory}}}],
        }
        for gpu in GPUS
        for part, memory in PARTS.items()
    ]
    pool = {"name": node, "generation": 1, "resourceSliceCount": 2}
    for name, content in ((f"{node}-memory", {"sharedCounters": counters}), (f"{node}-gpus", {"devices": devices})):
        spec = {"driver": DRIVER, "nodeName": node, "pool": pool, **content}
        whole = {
            "apiVersion": "resource.k8s.io/v1",
            "kind": "ResourceSlice",
            "metadata": {"name": name},
            "spec": spec,
        }
        ask("PATCH", f"resourceslices/{name}?fieldManager={NAME}&force=true", whole)


def prepare_claim(claim: dra_pb2.Claim) -> list[dra_pb2.Device]:
    """Write a Container Device Interface (CDI) spec for the claim's devices, and return them."""
    allocation = ask("GET", f"namespaces/{claim.namespace}/resourceclaims/{claim.name}")["status"]["allocation"]
    prepared, described = [], {}
    for result in allocation["devices"]["results"]:
        if result["driver"] == DRIVER:
            device, name = result["device"], f"{claim.uid}-{result['device']}"
            node = {"path": f"/dev/gpu/{device}", "hostPath": "/dev/null"}
            described[name] = {"name": name, "containerEdits": {"deviceNodes": [node]}}
            prepared.append(
                dra_pb2.Device(
                    request_names=[result["request"]],
                    pool_name=result["pool"],
                    device_name=device,
                    cdi_device_ids=[f"{DRIVER}/gpu={name}"],
                )
            )
    spec = {"cdiVersion": "0.6.0", "kind": f"{DRIVER}/gpu", "devices": list(described.values())}
    (CDI / f"{DRIVER}-{claim.uid}.json").write_text(json.dumps(spec), encoding="utf-8")
    return prepared


async def prepare(body: bytes, _call: Call) -> bytes:
    response = dra_pb2.NodePrepareResourcesResponse()
    for claim in dra_pb2.NodePrepareResourcesRequest.FromString(body).claims:
        try:
            response.claims[claim.uid].devices.extend(await asyncio.to_thread(prepare_claim, claim))
        except OSError as error:
            response.claims[claim.uid].error = str(error)
        print("prepare", f"{claim.namespace}/{claim.name}", response.claims[claim.uid].error)
    return response.SerializeToString()


async def unprepare(body: bytes, _call: Call) -> bytes:
    response = dra_pb2.NodeUnprepareResourcesResponse()
    for claim in dra_pb2.NodeUnprepareResourcesRequest.FromString(body).claims:
        (CDI / f"{DRIVER}-{claim.uid}.json").unlink(missing_ok=True)
        response.claims.get_or_create(claim.uid)
        print("unprepare", f"{claim.namespace}/{claim.name}")
    return response.SerializeToString()


async def health(_requests: AsyncIterator[bytes], _call: Call) -> AsyncIterator[bytes]:
    report = dra_health_pb2.NodeWatchResourcesResponse()
    for name in (gpu + part for gpu in GPUS for part in PARTS):
        device = dra_health_pb2.DeviceIdentifier(pool_name=os.environ["NODE"], device_name=name)
        report.devices.add(device=device, health=dra_health_pb2.HEALTHY)
    while True:
        yield report.SerializeToString()
        await asyncio.sleep(10)


async def describe(_body: bytes, _call: Call) -> bytes:
    """Return the plugin's registration info. It has no endpoint, so the kubelet uses this same socket for devices."""
    info = plugin_registration_pb2.PluginInfo(type="DRAPlugin", name=DRIVER, supported_versions=["v1.DRAPlugin"])
    return info.SerializeToString()


async def keep_published(registered: asyncio.Event) -> None:
    """Publish the ResourceSlices after each registration, because the kubelet may delete those of an unregistered
    driver.
    """
    while True:
        await registered.wait()
        registered.clear()
        try:
            await asyncio.to_thread(publish, os.environ["NODE"])
        except OSError as error:
            print("the devices are not published yet:", error)
            await asyncio.sleep(1)
            registered.set()


async def serve() -> None:
    stop, registered, socket = asyncio.Event(), asyncio.Event(), SOCKETS / f"{DRIVER}.sock"

    async def note_status(body: bytes, _call: Call) -> bytes:
        status = plugin_registration_pb2.RegistrationStatus.FromString(body)
        print(status.error or "registered")
        if status.plugin_registered:
            registered.set()
        return b""

    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    methods = Methods(
        unary={
            "/pluginregistration.Registration/GetInfo": describe,
            "/pluginregistration.Registration/NotifyRegistrationStatus": note_status,
            "/k8s.io.kubelet.pkg.apis.dra.v1.DRAPlugin/NodePrepareResources": prepare,
            "/k8s.io.kubelet.pkg.apis.dra.v1.DRAPlugin/NodeUnprepareResources": unprepare,
        },
        stream={"/v1alpha1.DRAResourceHealth/NodeWatchResources": health},
    )
    socket.unlink(missing_ok=True)
    server = await GrpcNetwork().serve(f"unix:{socket}", methods)
    publishing = asyncio.create_task(keep_published(registered))
    await stop.wait()
    publishing.cancel()
    socket.unlink(missing_ok=True)
    await server.stop(0)


def pod_spec() -> Json:
    packages = str(Path(argosy.__file__).parent.parent)
    python = [path for path in (sys.base_prefix, sys.prefix, packages) if not f"{path}/".startswith("/usr/")]
    mounts: list[Json] = [{"name": "code", "mountPath": "/code"}]
    volumes: list[Json] = [{"name": "code", "configMap": {"name": NAME}}]
    for number, path in enumerate(dict.fromkeys(["/usr", "/lib", "/lib64", *python, str(SOCKETS), str(CDI)])):
        is_own = path in (str(SOCKETS), str(CDI))
        if is_own or os.path.exists(path):
            mounts.append({"name": f"at-{number}", "mountPath": path, "readOnly": not is_own})
            volumes.append({"name": f"at-{number}", "hostPath": {"path": path, "type": "DirectoryOrCreate"}})
    container = {
        "name": "driver",
        "image": "busybox:1.35",
        "command": [sys.executable, "-u", "/code/driver.py", "serve"],
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "volumeMounts": mounts,
    }
    selector = {f"{DRIVER}/present": "true"}
    return {"serviceAccountName": NAME, "nodeSelector": selector, "containers": [container], "volumes": volumes}


def manifest() -> Json:
    rbac, own = "rbac.authorization.k8s.io", {"name": NAME, "namespace": NAMESPACE}
    rules = [
        {"apiGroups": ["resource.k8s.io"], "resources": ["resourceclaims"], "verbs": ["get"]},
        {"apiGroups": ["resource.k8s.io"], "resources": ["resourceslices"], "verbs": ["create", "patch"]},
    ]
    role = {"apiGroup": rbac, "kind": "ClusterRole", "name": NAME}
    pods = {"metadata": {"labels": {"app": NAME}}, "spec": pod_spec()}
    whole = f'device.driver == "{DRIVER}" && device.attributes["{DRIVER}"].size == "whole"'
    any_gpu = {"selectors": [{"cel": {"expression": f'device.driver == "{DRIVER}"'}}]}
    whole_gpu = {"selectors": [{"cel": {"expression": whole}}], "extendedResourceName": "example.com/gpu"}
    objects: list[tuple[str, str, Json, Json]] = [
        ("v1", "ServiceAccount", own, {}),
        (f"{rbac}/v1", "ClusterRole", {"name": NAME}, {"rules": rules}),
        (
            f"{rbac}/v1",
            "ClusterRoleBinding",
            {"name": NAME},
            {"roleRef": role, "subjects": [{"kind": "ServiceAccount", **own}]},
        ),
        ("v1", "ConfigMap", own, {"data": {"driver.py": Path(__file__).read_text(encoding="utf-8")}}),
        ("apps/v1", "DaemonSet", own, {"spec": {"selector": {"matchLabels": {"app": NAME}}, "template": pods}}),
        ("resource.k8s.io/v1", "DeviceClass", {"name": DRIVER}, {"spec": any_gpu}),
        ("resource.k8s.io/v1", "DeviceClass", {"name": f"whole.{DRIVER}"}, {"spec": whole_gpu}),
    ]
    items = [
        {"apiVersion": version, "kind": kind, "metadata": about, **rest} for version, kind, about, rest in objects
    ]
    return {"apiVersion": "v1", "kind": "List", "items": items}


if __name__ == "__main__":
    if sys.argv[1:] == ["manifest"]:
        print(json.dumps(manifest()))
    elif sys.argv[1:] == ["serve"]:
        asyncio.run(serve())
    else:
        sys.exit(__doc__)

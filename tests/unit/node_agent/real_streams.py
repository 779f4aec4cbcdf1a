"""Tests streams to real containers, with containerd, the kubelet's API and kubectl inside one node's namespaces.

`kubelet_api/test_streams.py` runs `main` with `own_machine.py`.
"""

import asyncio
import os
import re
import tarfile
from pathlib import Path

import aiohttp
import orjson

from argosy._base import logs
from argosy._wire.streaming.remotecommand import CLOSE_CHANNEL, PROTOCOL_V5, STDIN, STDOUT, ExecOptions, exit_code
from argosy.control_plane.apiserver.edges.streaming import kubelet_client as nodes
from argosy.node_agent.hollow.hollow_agent import build_hollow_config
from argosy.node_agent.kubelet_api.checkpoints import ContainerCheckpoints
from argosy.node_agent.kubelet_api.server import KubeletServer
from argosy.node_agent.kubelet_api.streams import CriStreams
from tests.unit.node_agent.node_world import NODE, make_pod
from tests.unit.node_agent.real_node import NODE_IP, RealWorld, become_node, run_on_real_node
from tests.unit.stream_path import ApiServerEndpoint, Kubectl, Pki, kubectl_binaries, run_api_server_endpoint

SCRIPT = "echo one; echo two >&2; mkdir -p /w; echo hello > /w/index.html; exec httpd -f -p 8080 -h /w"


async def check_streams(world: RealWorld) -> None:
    container = {"name": "main", "image": "busybox:1.35", "command": ["sh", "-c", SCRIPT]}
    reader = {"name": "reader", "image": "busybox:1.35", "command": ["cat"], "stdin": True}
    world.api.put("pods", make_pod(containers=[container, reader]))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    pki = Pki(Path(world.folder))
    files = pki.issue(f"system:node:{NODE}", "system:nodes", NODE_IP)
    config = build_hollow_config(
        NODE,
        NODE_IP,
        listen=f"{NODE_IP}:10250",
        server_certificate=files[0],
        server_key=files[1],
        client_ca=pki.ca,
    )
    checkpoints = ContainerCheckpoints(world.cri, world.folder, world.host.clock)
    server = KubeletServer(
        config, world.host, world.cri, world.agent.pods, CriStreams(world.cri), NODE, checkpoints=checkpoints
    )
    task = asyncio.ensure_future(server.run())
    pod = world.api.one("pods", "default/web")
    node = world.api.one("nodes", NODE)
    try:
        async with run_api_server_endpoint(pki, pod, node) as path:
            await check_with_session(path, pod, node)
            await check_at_the_kubelet(path)
            for kubectl in dict.fromkeys([*kubectl_binaries()[:1], *kubectl_binaries()[-1:]]):
                await check_with_kubectl(Kubectl(path, kubectl, Path(world.folder)))
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def check_at_the_kubelet(path: ApiServerEndpoint) -> None:
    """containerd speaks no WebSocket v5 itself, and a checkpoint is reported only if it has made one."""
    connector = aiohttp.TCPConnector(ssl=path.dialer.tls_context)
    async with aiohttp.ClientSession(f"https://{NODE_IP}:10250", connector=connector) as session:
        url = "/exec/default/web/main?command=cat&input=1&output=1"
        async with session.ws_connect(url, protocols=[PROTOCOL_V5]) as socket:
            await socket.send_bytes(bytes((STDIN,)) + b"hello")
            await socket.send_bytes(bytes((CLOSE_CHANNEL, STDIN)))
            *output, status = [message.data async for message in socket]
        assert (b"".join(data[1:] for data in output), exit_code(orjson.loads(status[1:]))) == (b"hello", 0)
        async with session.post("/checkpoint/default/web/main") as response:
            if response.status == 200:
                assert tarfile.is_tarfile((await response.json())["items"][0])
            else:
                assert response.status == 500
                assert re.search(
                    "checkpointing of default/web/main failed .*(?i:CheckpointContainer|criu)", await response.text()
                )


async def check_with_session(path: ApiServerEndpoint, pod: dict, node: dict) -> None:
    options = ExecOptions("main", ("sh", "-c", "cat; exit 5"), stdin=True, stdout=True, stderr=True)
    running = await nodes.open_exec(path.dialer, pod, node, options)
    payload = os.urandom(1 << 20)

    async def feed() -> None:
        for start in range(0, len(payload), 40_000):
            await running.send(STDIN, payload[start : start + 40_000])
        await running.send(CLOSE_CHANNEL, bytes((STDIN,)))

    feeding = asyncio.ensure_future(feed())
    frames = [frame async for frame in running.output()]
    await feeding
    await running.close()
    assert b"".join(data for channel, data in frames if channel == STDOUT) == payload
    assert exit_code(orjson.loads(frames[-1][1])) == 5, frames[-1]
    log = b"".join([chunk async for chunk in nodes.open_log(path.dialer, pod, node, {"container": ["main"]})])
    assert sorted(log.splitlines()) == [b"one", b"two"]


async def check_with_kubectl(run: Kubectl) -> None:
    code, out, err = await run("exec", "web", "-c", "main", "--", "sh", "-c", "echo out; echo err >&2; exit 3")
    assert (code, out) == (3, b"out\n") and "err\n" in err, (code, out, err)
    payload = os.urandom(300_000)
    code, out, err = await run("exec", "-i", "web", "-c", "main", "--", "sh", "-c", "cat > /f; cat /f", text=payload)
    assert (code, out == payload) == (0, True), err
    code, out, err = await run("exec", "-it", "web", "-c", "main", "--", "sh", "-c", "echo tty")
    assert code == 0 and b"tty" in out, err
    code, out, err = await run("exec", "web", "-c", "main", "--", "nothing-there")
    assert code != 0 and "nothing-there" in err
    assert (await run("logs", "web", "-c", "main", "--tail=1"))[0] == 0
    attached = await run.start("attach", "-i", "web", "-c", "reader")
    assert attached.stdin is not None and attached.stdout is not None
    attached.stdin.write(b"echoed\n")
    await attached.stdin.drain()
    async with asyncio.timeout(30):
        assert await attached.stdout.readline() == b"echoed\n"
    attached.kill()
    await attached.wait()
    await check_port_forward(run)


async def check_port_forward(run: Kubectl) -> None:
    process = await run.start("port-forward", "pod/web", "18080:8080", "--address", "127.0.0.1")
    try:
        assert process.stdout is not None
        async with asyncio.timeout(30):
            assert b"Forwarding from" in await process.stdout.readline()
            for _ in range(3):
                reader, writer = await asyncio.open_connection("127.0.0.1", 18080)
                writer.write(b"GET / HTTP/1.0\r\n\r\n")
                assert (await reader.read(-1)).endswith(b"hello\n")
                writer.close()
    finally:
        process.terminate()
        await process.wait()


def main(folder: str, cgroup: str) -> None:
    become_node()
    logs.setup("info", f"{folder}/agent.log")
    asyncio.run(run_on_real_node(check_streams, cgroup, folder))

"""Tests HTTP faults with the real kernel and proxy, between the network namespaces of a pod and its peer."""

import contextlib
import http.client
import http.server
import os
import signal
import socket
import sys
import threading
import time
from typing import NamedTuple

import pytest

from argosy._base.host import RealRng, real_host
from argosy.deploy.linux import netns
from argosy.node_agent.faults import hangs
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.http.effect import HttpFaults
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.workers import Workers

pytestmark = [pytest.mark.root, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.bind(self.server_address)  # The base class would also look up its own name.


class EchoAddress(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        body = self.client_address[0].removeprefix("::ffff:").encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


class End(NamedTuple):
    netns: str
    addresses: tuple[str, str]

    def shell(self, script):
        return netns.run_command(["nsenter", f"--net={self.netns}", "sh", "-ec", script])

    def connect(self, address, port=80, timeout_s=20):
        connection = http.client.HTTPConnection(address, port, timeout=timeout_s)
        with netns.enter_namespace(self.netns):
            connection.connect()
        return contextlib.closing(connection)

    def get(self, address, path="/bad"):
        with self.connect(address) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.read().decode() or response.status


@pytest.fixture
def ends():
    names = [f"http-{RealRng().token(3).hex()}" for _ in range(2)]
    with contextlib.ExitStack() as stack:
        netns.run_ip_batch([f"netns add {name}" for name in names])
        stack.callback(netns.run_ip_batch, [f"netns del {name}" for name in names])
        made = [End(f"{netns.NETNS_DIR}/{name}", (f"10.9.0.{n}", f"fd00:9::{n}")) for n, name in enumerate(names, 1)]
        made[0].shell(f"ip link add eth0 type veth peer name eth0 netns {names[1]}")
        for end in made:
            end.shell("echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad; ip link set lo up; ip link set eth0 up")
            end.shell("ip addr add {}/24 dev eth0; ip addr add {}/64 dev eth0 nodad".format(*end.addresses))
            with netns.enter_namespace(end.netns):
                server = stack.enter_context(Server(("::", 80), EchoAddress))
            threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
            stack.callback(server.shutdown)
        yield made


@pytest.fixture
def faults(ends, tmp_path):
    yield HttpFaults(real_host(), tmp_path)
    HttpFaults(real_host(), tmp_path).apply([])
    assert not list(tmp_path.iterdir())
    assert not has_rules(ends[0])


def has_rules(pod):
    return "0xb05" in pod.shell("iptables-nft-save; ip6tables-nft-save; ip rule; ip -6 rule")


def unavailable(pod, port=80, direction="Both", deadline_s=None):
    options = {
        "port": port,
        "direction": direction,
        "stage": "Request",
        "percent": 100,
        "path": "/bad",
        "status": 503,
    }
    return Injection(str(port), {"httpReplace": options}, deadline_s, addresses=pod.addresses, netns=pod.netns)


def proxy_pid(directory):
    workers = Workers(directory)
    return workers.pid(*workers.keys())


def wait_until(condition):
    deadline_s = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline_s
        time.sleep(0.05)
    return result


def test_both_directions_and_families_are_intercepted_transparently(ends, faults):
    pod, peer = ends
    ways = [
        (client, client.addresses[n], server.addresses[n]) for client, server in (ends, ends[::-1]) for n in (0, 1)
    ]
    peer.shell("iptables-nft -A INPUT -p tcp --dport 82 -j DROP")
    with contextlib.ExitStack() as stack:
        earlier = [stack.enter_context(client.connect(server)) for client, _, server in ways]
        local = stack.enter_context(pod.connect("127.0.0.1"))
        assert faults.apply([unavailable(pod, port) for port in (80, 81, 82)]) == {}
        for connection in earlier:
            with pytest.raises(ConnectionError):
                connection.sock.recv(1)
        local.request("GET", "/bad")
        assert local.getresponse().status == 200
    for client, source, server in ways:
        assert client.get(server) == 503
        assert client.get(server, "/good") == source
        with pytest.raises(ConnectionRefusedError):
            client.connect(server, 81)
    with pytest.raises(TimeoutError):
        pod.connect(peer.addresses[0], 82, timeout_s=0.2)
    with peer.connect(pod.addresses[0]) as connection:
        connection.sock.sendall(b"\x16\x03\x01")
        assert "TLS" in wait_until(lambda: faults.apply([unavailable(pod)]))["80"].warning
    faults.apply([])
    assert [client.get(server) for client, _, server in ways] == [source for _, source, _ in ways]


def test_a_proxy_is_adopted_and_its_death_is_harmless_and_reported(ends, faults, tmp_path):
    pod, peer = ends
    wanted = [unavailable(pod, direction="Ingress")]
    assert faults.apply(wanted) == {}
    assert pod.get(peer.addresses[0]) == pod.addresses[0]
    pid = proxy_pid(tmp_path)
    successor = HttpFaults(real_host(), tmp_path)
    assert successor.apply(wanted) == {}
    assert proxy_pid(tmp_path) == pid
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    assert peer.get(pod.addresses[0]) == peer.addresses[0]
    assert successor.apply(wanted) == {"80": Outcome(lapse="the HTTP proxy exited")}
    assert peer.get(pod.addresses[0]) == 503
    os.kill(proxy_pid(tmp_path), signal.SIGKILL)


def test_a_proxy_that_hangs_is_replaced_and_reported(ends, faults, tmp_path, monkeypatch):
    pod, peer = ends
    wanted = [unavailable(pod)]
    assert faults.apply(wanted) == {}
    os.kill(proxy_pid(tmp_path), signal.SIGSTOP)
    monkeypatch.setattr(hangs, "HANG_AFTER_S", 0.2)
    outcome = wait_until(lambda: faults.apply(wanted))["80"]
    assert outcome.lapse == "the HTTP proxy hung" and 0 < outcome.intact_at_s < time.time() - 0.2
    assert peer.get(pod.addresses[0]) == 503


def test_a_fault_ends_at_its_deadline_without_the_injector(ends, faults, tmp_path):
    pod, _ = ends
    faults.apply([unavailable(pod)])
    assert has_rules(pod)
    faults.apply([unavailable(pod, deadline_s=time.monotonic() + 0.5)])
    wait_until(lambda: not has_rules(pod))


@pytest.mark.soak
def test_removed_rules_are_restored_and_reported(ends, faults):
    pod, peer = ends
    faults.apply([unavailable(pod)])
    pod.shell("iptables-nft -t mangle -F")
    removed_s = time.time()
    outcome = wait_until(lambda: faults.apply([unavailable(pod)]))["80"]
    assert "rules were removed" in outcome.lapse and 0 < outcome.intact_at_s < removed_s
    assert peer.get(pod.addresses[0]) == 503


def test_a_host_without_the_tools_gets_an_error(ends, faults, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("PATH", "/nonexistent")
        assert "HTTP faults need iptables" in faults.apply([unavailable(ends[0])])["80"].error


def test_an_installation_without_h11_gets_an_error(ends, faults, monkeypatch):
    monkeypatch.setitem(sys.modules, "h11", None)
    assert "h11 is missing" in faults.apply([unavailable(ends[0])])["80"].error

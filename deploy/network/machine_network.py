"""Prepares the host's own network for a control plane or node (`argosy server`, `argosy join`).

It changes only a few sysctls that a node needs, which are saved first and restored later. `argosy.node_agent.cleanup`
removes what a node adds (bridge, links, routes, rules). Marker files in the cluster's run directory record what was
done and, like those changes, do not survive a reboot.
"""

import contextlib
import ipaddress
import json
import os
import shutil
import socket
import sys
from collections.abc import Sequence
from typing import Final

from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy._base.ip_families import IPV4, IPV6, first_in_family, ip_family
from argosy._base.well_known import POD_BRIDGE
from argosy._servers.pod_network import ipvs, tunnel
from argosy._servers.pod_network.firewall import accept_rules
from argosy._servers.pod_network.fixed_tables import (
    MASQUERADE_TABLE,
    METADATA_TABLE,
    masquerade_tables,
    metadata_table,
)
from argosy._servers.pod_network.kernel import KernelError, NetworkSnapshot
from argosy.deploy.linux import children, netns
from argosy.deploy.network import pod_bridge
from argosy.deploy.spec.layout import CLUSTER_CIDR, SERVICE_CIDR, Layout
from argosy.deploy.spec.topology import LOOPBACK, HostDnsConfig, NetworkMember

NODE_SYSCTLS: Final = {
    "ipv4/ip_forward": "1",
    "ipv4/conf/all/route_localnet": "1",
}
"""The sysctls under /proc/sys/net that a node needs."""
IPV6_FORWARDING_SYSCTL: Final = "ipv6/conf/all/forwarding"
ROUTE_PROTOCOL: Final = 185
ROUTE_METRIC: Final = 4096
"""The metric of the control plane's pod routes, which lose to those of a node on the same machine."""
UNREACHABLE_ROUTE_METRIC: Final = 8192
"""The metric of the unreachable route for the whole pod CIDR, which loses to every other pod route."""
_IPV6_ADDR_PREFERENCES: Final = 72
_PREFER_PUBLIC_ADDRESS: Final = 2
"""IPV6_PREFER_SRC_PUBLIC: not a temporary address (RFC 8981)."""
RESOLV_CONF_PATHS: Final = ("/run/systemd/resolve/resolv.conf", "/etc/resolv.conf")
"""The resolv.conf files. The first lists the servers behind systemd's stub resolver."""


class HostAddressError(UserError):
    """This machine's address cannot be found or used. The message says what to specify."""


class MachineNetwork:
    """Makes and undoes one cluster's changes to the host's own network. It must be used from the host's network
    namespace.
    """

    def __init__(
        self,
        layout: Layout,
        addresses: Sequence[str] = (),
        pods: Sequence[str] = (CLUSTER_CIDR,),
        services: Sequence[str] = (SERVICE_CIDR,),
        *,
        own_cni: bool = True,
        uses_ipvs: bool = False,
        is_in_cloud: bool = False,
    ) -> None:
        """Store the host's addresses and the cluster's CIDRs, one per IP family. `addresses` may be empty if the
        object is only used for cleanup.
        """
        self._marks = layout.machine_markers_dir
        self._cluster = layout.name
        self._addresses = addresses
        self._pods = pods
        self._services = services
        self._own_cni = own_cni
        self._is_in_cloud = is_in_cloud
        self._sysctls = NODE_SYSCTLS | (ipvs.STRICT_ARP_SYSCTLS if uses_ipvs else {})

    def ensure_members(self, members: Sequence[NetworkMember]) -> None:
        """Prepare the host's network for the nodes among `members`, by setting sysctls. Raises OSError.

        With Argosy's own CNI, also create the pod bridge and give pods outbound access.
        """
        os.makedirs(f"{self._marks}/nodes", mode=0o700, exist_ok=True)
        for member in members:
            if member.is_node:
                if not os.path.exists(f"{self._marks}/nodes/{member.name}"):
                    pod_bridge.check_no_foreign_bridge()
                    if pod_bridge.is_left_over():  # It may have the addresses and rules of another cluster.
                        self.mark_nodes([member.name])
                        self.remove_member(member.name)
                self.mark_nodes([member.name])
                self._apply_sysctls()
                if self._is_in_cloud:
                    netns.run_command(["nft", "-f", "-"], stdin=metadata_table().replace_script)
                if self._own_cni:
                    pod_bridge.ensure_pod_bridge("", self._pods)
                    self._enable_outbound_access()

    def mark_nodes(self, names: Sequence[str]) -> None:
        """Record that these nodes change the host's network, so that `remove` undoes that. Raises OSError."""
        os.makedirs(f"{self._marks}/nodes", mode=0o700, exist_ok=True)
        for name in names:
            with open(f"{self._marks}/nodes/{name}", "w", encoding="ascii"):
                pass

    def _enable_outbound_access(self) -> None:
        """Give pods outbound access by masquerading. Raises CommandError."""
        for table in masquerade_tables(self._pods, self._services):
            netns.run_command(["nft", "-f", "-"], stdin=table.replace_script)
        own = f"proto {ROUTE_PROTOCOL} metric {UNREACHABLE_ROUTE_METRIC}"
        netns.run_ip_batch(f"route replace unreachable {pods} {own}" for pods in self._pods)

    def disconnect_members(self, names: Sequence[str]) -> None:
        """Do nothing, because the node's link is the machine's own."""

    def connect_members(self, names: Sequence[str]) -> None:
        """Do nothing, because `disconnect_members` does nothing."""

    def remove_member(self, name: str) -> None:
        """Remove what a node added to the network. Raises CommandError."""
        if os.path.exists(f"{self._marks}/nodes/{name}"):
            environment = [f"{key}={value}" for key, value in children.inherit_environment(("PYTHONPATH",)).items()]
            netns.run_command(["env", *environment, sys.executable, "-m", "argosy.node_agent.cleanup"])
            pod_bridge.remove_bridge_rules()
            netns.delete_nft_table(METADATA_TABLE)
            for ip, family in (("ip", "-4"), ("ip6", "-6"))[: 1 + has_ipv6()]:
                netns.delete_nft_table(f"{ip} {MASQUERADE_TABLE}")
                netns.run_command(
                    ["ip", family, "route", "flush", "type", "unreachable", "proto", str(ROUTE_PROTOCOL)]
                )
            os.unlink(f"{self._marks}/nodes/{name}")

    def remove(self) -> None:
        """Remove all changes and restore the sysctls. Raises CommandError or OSError."""
        with contextlib.suppress(FileNotFoundError):
            for name in os.listdir(f"{self._marks}/nodes"):
                self.remove_member(name)
        if os.path.exists(f"{self._marks}/routes"):
            self._delete_routes()
            if tunnel.tunnel_exists() and not tunnel.has_link(POD_BRIDGE):
                tunnel.remove_tunnel()
        if os.path.exists(self._marks):
            try:
                accept_rules.remove_chains(accept_rules.control_plane_chain_owner(self._cluster))
            except KernelError as error:
                raise netns.CommandError(str(error)) from None
        for name, value in reversed(self._read_saved_sysctls().items()):
            _write(name, value)
        shutil.rmtree(self._marks, ignore_errors=True)

    def namespace_paths(self) -> list[str]:
        """Return an empty list, as the cluster has no namespaces of its own."""
        return []

    def set_pod_routes(self, routes: dict[str, str]) -> None:
        """Add a host route for each pod CIDR via its node's address, so that the API server can reach pods.

        This machine's own node is skipped. So are nodes in other subnets, which are reached through the VXLAN tunnel.
        """
        with open(f"{self._marks}/routes", "w", encoding="ascii"):
            pass
        kernel = NetworkSnapshot()
        netns.run_ip_batch(
            f"route replace {cidr} via {gateway} proto {ROUTE_PROTOCOL} metric {ROUTE_METRIC}"
            for cidr, gateway in sorted(routes.items())
            if gateway not in self._addresses and kernel.is_on_link(ipaddress.ip_address(gateway))
        )

    def remove_pod_routes(self, cidrs: Sequence[str]) -> None:
        """Delete the routes that Argosy added on this machine for these pod CIDRs, ignoring missing ones."""
        netns.run_ip_batch(
            [f"route del {cidr} proto {ROUTE_PROTOCOL} metric {ROUTE_METRIC}" for cidr in cidrs], force=True
        )

    def _delete_routes(self) -> None:
        for pods in self._pods:
            family = "-6" if ip_family(pods) == IPV6 else "-4"
            shown = netns.run_command(["ip", family, "route", "show", "root", pods, "proto", str(ROUTE_PROTOCOL)])
            self.remove_pod_routes([line.split()[0] for line in shown.splitlines() if " via " in line])

    def _apply_sysctls(self) -> None:
        """Write the sysctls, first saving their original values if that has not been done."""
        settings = self._sysctls | (_settings_ipv6() if first_in_family(self._pods, IPV6) else {})
        if not os.path.exists(self._saved_sysctls_path):
            found = {name: value for name in settings if (value := _read(name)) is not None}
            atomic_file.write_unsynced(self._saved_sysctls_path, json.dumps(found).encode())
        for name, value in settings.items():
            if _read(name) not in (None, value):
                _write(name, value)

    @property
    def _saved_sysctls_path(self) -> str:
        return f"{self._marks}/settings.json"

    def _read_saved_sysctls(self) -> dict[str, str]:
        try:
            with open(self._saved_sysctls_path, encoding="ascii") as file:
                found: dict[str, str] = json.load(file)
        except FileNotFoundError, ValueError:
            return {}
        return found


def has_ipv6() -> bool:
    """Return whether the kernel supports IPv6."""
    return _read(IPV6_FORWARDING_SYSCTL) is not None


def _settings_ipv6() -> dict[str, str]:
    """Return the sysctls that enable IPv6 forwarding, in the order in which to write them.

    A forwarding host ignores router advertisements and drops its default route, unless `accept_ra` is already 2.
    """
    links = [name for _, name in socket.if_nameindex() if name != "lo"]
    listening = [name for name in links if _read(f"ipv6/conf/{name}/forwarding") == "0"]
    switches = [f"ipv6/conf/{name}/accept_ra" for name in listening]
    return {**{name: "2" for name in switches if _read(name) == "1"}, IPV6_FORWARDING_SYSCTL: "1"}


def _read(name: str) -> str | None:
    try:
        with open(f"/proc/sys/net/{name}", encoding="ascii") as file:
            return file.read().strip()
    except FileNotFoundError:
        return None


def _write(name: str, value: str) -> None:
    with contextlib.suppress(FileNotFoundError), open(f"/proc/sys/net/{name}", "w", encoding="ascii") as file:
        file.write(value)


def read_host_dns_config(*, ipv6: bool = False) -> HostDnsConfig:
    """Read the host's resolver settings for nodes. IPv6 nameservers are included only with `ipv6`."""
    files = [_resolver(path) for path in RESOLV_CONF_PATHS]
    found = [_nameservers(file, ipv6) for file in files]
    every = next((servers for servers in reversed(found) if servers), ())
    reachable = next((servers for servers in found if any(not _is_loopback(item) for item in servers)), ())
    # Use the file that supplied the nameservers, as kubeadm does for the kubelet, or else /etc/resolv.conf.
    resolver = files[found.index(reachable)] if reachable else files[-1]
    try:
        with open("/etc/hosts", encoding="utf-8", errors="replace") as file:
            hosts = file.read()
    except FileNotFoundError:
        hosts = f"{LOOPBACK} localhost\n"
    return HostDnsConfig(
        every,
        tuple(item for item in reachable if not _is_loopback(item)),
        hosts.rstrip("\n") + "\n",
        _last(resolver, "search"),
        _last(resolver, "options"),
    )


ResolvConfLines = list[list[str]]
"""The words of each line of a resolv.conf."""


def _resolver(path: str) -> ResolvConfLines:
    with contextlib.suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
        return [words for line in file if (words := line.split())]
    return []


def _nameservers(file: ResolvConfLines, ipv6: bool) -> tuple[str, ...]:
    """Return the `nameserver` addresses, except link-scoped ones, which pods cannot reach."""
    found = []
    for words in file:
        with contextlib.suppress(ValueError, IndexError):
            if words[0] == "nameserver" and "%" not in words[1] and (ipv6 or ":" not in words[1]):
                found.append(str(ipaddress.ip_address(words[1])))
    return tuple(found)


def _last(file: ResolvConfLines, name: str) -> tuple[str, ...]:
    """Return the values of the last resolv.conf line that has the keyword `name`, such as `search`.

    Resolvers ignore the earlier lines with that keyword.
    """
    return next((tuple(words[1:]) for words in reversed(file) if words[0] == name), ())


def _is_loopback(address: str) -> bool:
    return ipaddress.ip_address(address).is_loopback


def find_source_address(towards: str = "", family: str = IPV4) -> str:
    """Return this machine's source address towards a host, or on its default route. Raises HostAddressError.

    `family` applies to the default route, or to a host given by name.
    """
    # These are documentation addresses. Nothing is sent: the kernel only selects a route.
    target = towards or ("2001:db8::1" if family == IPV6 else "192.0.2.1")
    try:
        is_ipv6 = ip_family(target) == IPV6 or (family == IPV6 and not target.replace(".", "").isdecimal())
        with socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as sock:
            if is_ipv6:
                sock.setsockopt(socket.IPPROTO_IPV6, _IPV6_ADDR_PREFERENCES, _PREFER_PUBLIC_ADDRESS)
            sock.connect((target, 9))
            found = str(sock.getsockname()[0])
    except OSError as error:
        where = (
            f"to {towards}" if towards else ("for default traffic") if family == IPV4 else "for default IPv6 traffic"
        )
        raise HostAddressError(f"this machine has no route {where} ({error.strerror or error})") from None
    return found


def validate_host_address(address: str, flag: str) -> str:
    """Validate and normalize a local address that other machines can reach. Raises HostAddressError naming the
    flag.
    """
    try:
        parsed = ipaddress.ip_address(address)
    except ValueError:
        raise HostAddressError(f"{flag} {address}: not an IP address") from None
    is_of_one_link = parsed.version == 6 and (parsed.is_link_local or parsed.is_reserved)
    if parsed.is_loopback or parsed.is_unspecified or parsed.is_multicast or is_of_one_link:
        raise HostAddressError(f"{flag} {address}: other machines cannot reach this machine at that address")
    try:
        with netns.create_socket(address, socket.SOCK_STREAM) as sock:
            sock.bind((address, 0))
    except OSError:
        raise HostAddressError(f"{flag} {address}: this machine does not have that address") from None
    return str(parsed)

"""Determines which system packages this machine lacks for clusters, optional features and the tests.

It looks for programs, not packages, because Debian's containerd would displace Docker's. Every list of system
packages is derived from the table here, and `installation` installs them.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress import nginx_modules
from argosy.deploy.images.builtin import BUSYBOX
from argosy.deploy.linux import programs
from argosy.deploy.linux.elf import is_static
from argosy.deploy.nodes.containerd import CNI_BIN

OS_RELEASE: Final = "/etc/os-release"

FAMILIES: Final = {
    "debian": "apt-get install --no-install-recommends",
    "fedora": "dnf install",
    "arch": "pacman -S --needed",
    "alpine": "apk add",
    "suse": "zypper install",
}
"""The known distribution families and their install commands."""
_LIKE: Final = {"ubuntu": "debian", "rhel": "fedora", "centos": "fedora", "opensuse": "suse"}

NAMES: Final[dict[str, tuple[str, ...]]] = {
    "containerd": ("containerd",),
    "ctr": ("containerd", "containerd", "containerd", "containerd-ctr", "containerd-ctr"),
    "crun": ("crun",),
    "runc": ("runc",),
    "ip": ("iproute2", "iproute", "iproute2", "iproute2", "iproute2"),
    "nft": ("nftables",),
    "iptables-restore": ("iptables", "iptables-nft", "iptables", "iptables", "iptables"),
    "conntrack": ("conntrack", "conntrack-tools", "conntrack-tools", "conntrack-tools", "conntrack-tools"),
    "nsenter": ("util-linux", "util-linux", "util-linux", "util-linux-misc", "util-linux"),
    "the CNI plugins": (*["containernetworking-plugins"] * 2, *["cni-plugins"] * 3),
    "a static busybox": ("busybox-static", "busybox", "busybox", "busybox-static", "busybox-static"),
    "slirp4netns": ("slirp4netns",),
    "mkfs.ext4": ("e2fsprogs",),
    "nginx": ("nginx-light", "nginx", "nginx", "nginx", "nginx"),
    "nginx's stream module": ("libnginx-mod-stream",),
    "docker-registry": ("docker-registry",),
    "etcd": ("etcd-server",),
    "etcdctl": ("etcd-client",),
    "h2load": ("nghttp2-client",),
    "chromium": ("chromium",),
    "node": ("nodejs",),
    "pg_lsclusters": ("postgresql",),
    "mariadbd": ("mariadb-server-core",),
    "my_print_defaults": ("mariadb-client-core",),
    "rabbitmq-server": ("rabbitmq-server",),
    "epmd": ("erlang-base",),
}
"""Each requirement's package names in the order of FAMILIES. A single name applies to all."""
RUNTIMES: Final = ("crun", "runc")
"""The OCI runtimes, of which one is enough."""
NODES: Final = (
    *("containerd", "ctr", "ip", "nft", "iptables-restore", "conntrack", "nsenter"),
    *("the CNI plugins", "a static busybox"),
)
UPLINK: Final = ("slirp4netns",)
OPTIONAL: Final = ("mkfs.ext4", "nginx")
"""The programs for `--node-disk` and `--ingress`."""
OPTIONAL_ON_DEBIAN: Final = ("docker-registry", "nginx's stream module")
"""The requirements of `--local-registry` and of TLS, TCP and UDP Gateways, whose names differ elsewhere."""
TESTS: Final = (
    *("runc", "docker-registry", "etcd", "etcdctl", "h2load", "node", "chromium"),
    *("pg_lsclusters", "mariadbd", "my_print_defaults", "rabbitmq-server", "epmd"),
)
"""The programs that Argosy's own tests need. Only Debian's package names are known."""
SERVICES: Final = {
    "containerd": "containerd",
    "nginx-light": "nginx",
    "docker-registry": "docker-registry",
    "etcd-server": "etcd",
    "postgresql": "postgresql",
    "rabbitmq-server": "rabbitmq-server",
    "erlang-base": "epmd",
}
"""The service that each Debian package would start. Clusters run their own instances instead."""


@dataclass(frozen=True)
class Distribution:
    """This machine's distribution according to /etc/os-release."""

    name: str
    """The display name, including the release."""
    family: str
    """A key of FAMILIES, or empty if the distribution is unknown."""


def distribution(path: str = OS_RELEASE) -> Distribution:
    """Identify the distribution from an os-release(5) file."""
    said: dict[str, str] = {}
    try:
        with open(path, encoding="utf-8") as file:
            for line in file:
                key, _, value = line.strip().partition("=")
                said[key] = value.strip("\"'")
    except OSError:
        pass
    words = f"{said.get('ID', '')} {said.get('ID_LIKE', '')}".replace("-", " ").split()
    family = next((found for word in words if (found := _LIKE.get(word, word)) in FAMILIES), "")
    return Distribution(said.get("PRETTY_NAME", "this system"), family)


def missing(*, uplink: bool = True, optional: bool = False, tests: bool = False) -> list[str]:
    """Return the keys of NAMES that this machine lacks."""
    wanted = (*NODES, *(UPLINK if uplink else ()), *(OPTIONAL if optional else ()), *(TESTS if tests else ()))
    further = OPTIONAL_ON_DEBIAN if optional and distribution().family == "debian" else ()
    result = [name for name in dict.fromkeys((*wanted, *further)) if not is_there(name)]
    if not any(map(is_there, RUNTIMES)):
        result.insert(0, RUNTIMES[0])
    return result


def is_there(name: str) -> bool:
    """Return whether this machine has the requirement with this key in NAMES."""
    if name == "the CNI plugins":
        return any(os.path.exists(f"{folder}/bridge") for folder in CNI_BIN)
    if name == "nginx's stream module":
        return nginx_modules.stream() is not None
    if name == "a static busybox":
        return any(map(is_static, BUSYBOX))
    return programs.find(name) is not None


def names(missing: Iterable[str], family: str) -> list[str]:
    """Return the packages that provide the missing requirements, using Debian's names for an unknown family."""
    at = list(FAMILIES).index(family) if family else 0
    return sorted({NAMES[item][at] if len(NAMES[item]) > 1 else NAMES[item][0] for item in missing})


def command(packages: Collection[str], family: str) -> str:
    """Return the command that installs these packages as root."""
    return f"{FAMILIES[family]} {' '.join(packages)}"

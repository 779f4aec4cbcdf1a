"""The ConfigMaps that configure DNS, and the Corefile that a cluster begins with. Pure."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.dns.corefile.syntax import FOLDER, MAIN
from argosy.objects.types import JsonObject

NAMESPACE: Final = "kube-system"
NAME: Final = "coredns"
CUSTOM: Final = "coredns-custom"
"""Where k3s and AKS take additions, so that nobody has to edit the Corefile."""
FOLDERS: Final = {NAME: FOLDER, CUSTOM: f"{FOLDER}/custom"}

# Laid out as kubeadm's, whose lines people's scripts look for.
_DEFAULT: Final = """\
.:53 {
    errors
    health
    ready
    kubernetes DOMAIN in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 5
    }
    prometheus :9153
    forward . /etc/resolv.conf {
       policy sequential
    }
    cache 30 {
       disable success DOMAIN in-addr.arpa ip6.arpa
       disable denial DOMAIN in-addr.arpa ip6.arpa
    }
    loop
    reload
    loadbalance
    import /etc/coredns/custom/*.override
}
import /etc/coredns/custom/*.server
"""
_CLUSTER_ONLY: Final = ".:53 {\n kubernetes DOMAIN in-addr.arpa ip6.arpa {\n pods insecure\n }\n}\n"


def default(domain: str) -> JsonObject:
    metadata = {"name": NAME, "namespace": NAMESPACE}
    data = {"Corefile": _DEFAULT.replace("DOMAIN", domain)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def cluster_only(domain: str) -> dict[str, str]:
    """For a server that begins with a faulty Corefile: names that were meant for a resolver of their own, or to be
    blocked, must not go to the usual one."""
    return {MAIN: _CLUSTER_ONLY.replace("DOMAIN", domain)}


def files(found: dict[str, JsonObject]) -> dict[str, str]:
    """The texts of ConfigMaps by name, by the paths that they would have in a pod of CoreDNS."""
    return {
        f"{FOLDERS[name]}/{key}": text for name, obj in found.items() for key, text in (obj.get("data") or {}).items()
    }

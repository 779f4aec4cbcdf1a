"""Makes up the Secrets and ConfigMaps that pods and routes refer to, and that production gets from elsewhere."""

import base64
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.host import Host
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn, group_of
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._wire import pki

_TLS_KEYS: Final = frozenset(("tls.crt", "tls.key", "ca.crt"))
_SOUNDS_LIKE_TLS: Final = re.compile(r"\b(tls|ssl|certs?|certificates?)\b")
_PUBLISHED: Final = "kube-root-ca.crt"


@dataclass
class _Need:
    """What is asked of one missing object."""

    keys: set[str] = field(default_factory=set)
    hosts: set[str] = field(default_factory=set)
    is_tls: bool = False
    is_for_pods: bool = False


def provide_contents(inventory: Inventory, host: Host) -> Iterator[StandIn]:
    """Yield each missing Secret and ConfigMap with its keys. One that is optional everywhere stays missing."""
    needs: dict[Reference, _Need] = {}
    for workload, spec in inventory.list_pod_specs():
        for reference, keys in list_contents(spec, inventory.locate(workload)):
            need = needs.setdefault(reference, _Need())
            need.keys.update(filter(None, keys))
            need.is_for_pods = True
    for reference, hosts in _list_certificates(inventory):
        need = needs.setdefault(reference, _Need())
        need.is_tls = True
        need.hosts.update(each for each in hosts if isinstance(each, str) and each.isascii())
    for reference, promised in _list_promised_keys(inventory):
        needs.get(reference, _Need()).keys.update(filter(None, promised))
    for reference, need in needs.items():
        if inventory.lacks(reference) and reference.name != _PUBLISHED:
            found = _build(inventory, reference, need, host)
            yield replace(found, may_appear=need.is_for_pods and _may_create(inventory, reference.kind))


def list_contents(spec: JsonObject, namespace: str) -> Iterator[tuple[Reference, list[str]]]:
    """Yield each Secret and ConfigMap without which a pod cannot start, with the keys that it must have."""
    containers = [*dig(spec, "initContainers", default=[]), *dig(spec, "containers", default=[])]
    uses: list[tuple[str, JsonObject, list[str]]] = []
    for kind, prefix in (("Secret", "secret"), ("ConfigMap", "configMap")):
        for container in containers:
            uses += [(kind, dig(each, f"{prefix}Ref"), []) for each in dig(container, "envFrom", default=[])]
            for variable in dig(container, "env", default=[]):
                source = dig(variable, "valueFrom", f"{prefix}KeyRef")
                uses.append((kind, source, [dig(source, "key", default="")]))
        for volume in dig(spec, "volumes", default=[]):
            mounts = (each for container in containers for each in dig(container, "volumeMounts", default=[]))
            files = [dig(each, "subPath", default="") for each in mounts if dig(each, "name") == dig(volume, "name")]
            uses.append((kind, source := dig(volume, prefix), _list_items(source) or files))
            projected = (dig(each, prefix) for each in dig(volume, "projected", "sources", default=[]))
            uses += [(kind, each, _list_items(each)) for each in projected]
    for kind, source, keys in uses:
        name = dig(source, "name", default="") or dig(source, "secretName", default="")
        if name and not dig(source, "optional"):
            yield Reference(kind, name, namespace), keys


def _list_items(source: JsonObject) -> list[str]:
    return [dig(each, "key", default="") for each in dig(source, "items", default=[])]


def _list_certificates(inventory: Inventory) -> Iterator[tuple[Reference, list[str]]]:
    """Yield each Secret that must hold a certificate, with its host names."""
    for each in inventory.objects:
        found: list[tuple[JsonObject, list[str]]] = []
        if each["kind"] == "Ingress":
            found = [(tls, dig(tls, "hosts", default=[])) for tls in dig(each, "spec", "tls", default=[])]
        elif (group_of(each), each["kind"]) == ("cert-manager.io", "Certificate"):
            found = [(dig(each, "spec"), dig(each, "spec", "dnsNames", default=[]))]
        elif each["kind"] == "Gateway":
            for listener in dig(each, "spec", "listeners", default=[]):
                sources = dig(listener, "tls", "certificateRefs", default=[])
                found += [(source, [dig(listener, "hostname")]) for source in sources]
        for source, hosts in found:
            name = dig(source, "secretName", default="") or dig(source, "name", default="")
            yield Reference("Secret", name, dig(source, "namespace", default="") or inventory.locate(each)), hosts


def _list_promised_keys(inventory: Inventory) -> Iterator[tuple[Reference, Iterable[str]]]:
    """Yield the keys that an operator would have written, because `envFrom` and volumes do not name them."""
    for each in inventory.select("ExternalSecret"):
        name = dig(each, "spec", "target", "name", default="") or meta.name(each)
        keys = [dig(item, "secretKey", default="") for item in dig(each, "spec", "data", default=[])]
        templated = dig(each, "spec", "target", "template", "data", default={})
        yield Reference("Secret", name, inventory.locate(each)), templated or keys
    for each in inventory.select("SealedSecret"):
        keys = dig(each, "spec", "encryptedData", default={})
        yield Reference("Secret", meta.name(each), inventory.locate(each)), keys


def _may_create(inventory: Inventory, kind: str) -> bool:
    roles = (each for each in inventory.everything if each["kind"] in ("Role", "ClusterRole"))
    return any(
        {"*", f"{kind.lower()}s"} & set(map(str, dig(rule, "resources", default=[])))
        and {"*", "create"} & set(map(str, dig(rule, "verbs", default=[])))
        for role in roles
        for rule in dig(role, "rules", default=[])
    )


def _build(inventory: Inventory, reference: Reference, need: _Need, host: Host) -> StandIn:
    keys = sorted(each for each in need.keys if "/" not in each)
    text = f"with placeholders for {', '.join(keys)}" if keys else "without keys"
    if reference.kind == "ConfigMap":
        return StandIn.build("v1", reference, text, data=dict.fromkeys(keys, "placeholder"))
    # Many programs require 32 bytes of a key, and a letter at the start of a name.
    data = {key: f"p{host.rng.token(16).hex()[1:]}".encode() for key in keys}
    is_tls = need.is_tls or _TLS_KEYS & need.keys or (not keys and _SOUNDS_LIKE_TLS.search(reference.name))
    if is_tls:
        services = [(meta.name(each), inventory.locate(each)) for each in inventory.select("Service")]
        forms = ("{}", "{}.{}", "{}.{}.svc", "{}.{}.svc.cluster.local")
        hosts = sorted({"localhost", *need.hosts, *(form.format(*each) for each in services for form in forms)})
        ca = pki.CertificateAuthority.create("Argosy stand-in", host)
        issued = ca.issue("stand-in", hosts=hosts, server=True)
        data |= {"tls.crt": issued.certificate, "tls.key": issued.key, "ca.crt": ca.key_pair.certificate}
        text = "with a certificate from a CA of its own"
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return StandIn.build("v1", reference, text, type="kubernetes.io/tls" if is_tls else "Opaque", data=encoded)

"""Makes up the Secrets and ConfigMaps that pods and routes refer to, and that production gets from elsewhere."""

import base64
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.host import Host
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn
from argosy._faults.check.temporary.stand_ins.promises import list_certificate_uses, list_promises
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._wire import pki

_TLS_KEYS: Final = frozenset(("tls.crt", "tls.key", "ca.crt"))
_SOUNDS_LIKE_TLS: Final = re.compile(r"\b(tls|ssl|certs?|certificates?)\b")
PUBLISHED: Final = "kube-root-ca.crt"
_WRITING_ROLES: Final = ("cluster-admin", "admin", "edit")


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
    for obj in inventory.objects:
        for name, namespace, hosts in list_certificate_uses(obj):
            need = needs.setdefault(Reference("Secret", name, namespace or inventory.locate(obj)), _Need())
            need.is_tls = True
            need.hosts.update(each for each in hosts if isinstance(each, str) and each.isascii())
    promises = list_promises(inventory)
    for reference, need in needs.items():
        if inventory.lacks(reference) and reference.name != PUBLISHED:
            # `envFrom` and volumes do not name the keys that a controller would have written.
            own = [each for each in promises if each.covers(reference)]
            need.keys.update(key for each in own for key in each.keys)
            yield replace(
                _build(inventory, reference, need, host),
                may_appear=need.is_for_pods and may_write(inventory, reference.kind, "create"),
                maker=own[0].maker if own else "",
            )


def list_contents(
    spec: JsonObject, namespace: str, *, with_sub_paths: bool = True
) -> Iterator[tuple[Reference, list[str]]]:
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
            uses.append(
                (kind, source := dig(volume, prefix), _list_items(source) or (files if with_sub_paths else []))
            )
            projected = (dig(each, prefix) for each in dig(volume, "projected", "sources", default=[]))
            uses += [(kind, each, _list_items(each)) for each in projected]
    for kind, source, keys in uses:
        name = dig(source, "name", default="") or dig(source, "secretName", default="")
        if name and not dig(source, "optional"):
            yield Reference(kind, name, namespace), keys


def _list_items(source: JsonObject) -> list[str]:
    return [dig(each, "key", default="") for each in dig(source, "items", default=[])]


def may_write(inventory: Inventory, kind: str, *verbs: str) -> bool:
    """Return whether a role lets one of the application's programs, such as a hook, do one of these to a kind."""
    roles = (each for each in inventory.everything if each["kind"] in ("Role", "ClusterRole"))
    bindings = (each for each in inventory.everything if each["kind"] in ("RoleBinding", "ClusterRoleBinding"))
    return any(dig(each, "roleRef", "name") in _WRITING_ROLES for each in bindings) or any(
        {"*", f"{kind.lower()}s"} & set(map(str, dig(rule, "resources", default=[])))
        and {"*", *verbs} & set(map(str, dig(rule, "verbs", default=[])))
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

"""Finds the Secrets and ConfigMaps that a controller would create in production for a rendered object.

Only what the controllers document counts, because a guess could hide a misspelled name.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, group_of, name_object
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

EVERYWHERE: Final = "*"
_ISSUER_ANNOTATIONS: Final = ("cert-manager.io/issuer", "cert-manager.io/cluster-issuer", "kubernetes.io/tls-acme")
_NAMING_ANNOTATIONS: Final = (
    "operator.1password.io/item-name",
    "service.beta.openshift.io/serving-cert-secret-name",
)


@dataclass(frozen=True)
class Promise:
    """An object that a controller would create."""

    name: str
    keys: frozenset[str] = frozenset()
    has_other_keys: bool = True
    """Whether it may get keys that the rendered object does not name."""
    kind: str = "Secret"
    namespace: str = ""
    """A name or `EVERYWHERE`. A reader leaves it empty for that of the rendered object."""
    maker: str = ""
    """The rendered object, such as `externalsecret/db`."""
    only_adds_keys: bool = False
    """Whether the controller expects the object to exist."""

    def covers(self, reference: Reference) -> bool:
        """Return whether this is the object that a reference names."""
        is_there = self.namespace in (EVERYWHERE, reference.namespace)
        return is_there and (self.kind, self.name) == (reference.kind, reference.name)


def list_promises(inventory: Inventory) -> list[Promise]:
    """Return what controllers would create for all objects, including those that are installed later."""
    return [
        replace(each, namespace=each.namespace or inventory.locate(obj), maker=name_object(obj))
        for obj in inventory.everything
        for each in (*_READERS.get(obj["kind"], _read_nothing)(obj), *_read_common(obj))
        if each.name
    ]


def list_certificate_uses(obj: JsonObject) -> Iterator[tuple[str, str, list[str]]]:
    """Yield the name, any namespace and the hosts of each Secret in which an object expects a certificate."""
    if obj["kind"] == "Ingress":
        for tls in dig(obj, "spec", "tls", default=[]):
            yield _text(tls, "secretName"), "", dig(tls, "hosts", default=[])
    elif (group_of(obj), obj["kind"]) == ("cert-manager.io", "Certificate"):
        yield _text(obj, "spec", "secretName"), "", dig(obj, "spec", "dnsNames", default=[])
    elif obj["kind"] == "Gateway":
        for listener in dig(obj, "spec", "listeners", default=[]):
            for source in dig(listener, "tls", "certificateRefs", default=[]):
                if _text(source, "kind") in ("", "Secret"):
                    yield _text(source, "name"), _text(source, "namespace"), [dig(listener, "hostname")]


def _text(value: object, *path: str) -> str:
    return str(dig(value, *path, default=""))


def _keys(names: Iterable[object]) -> frozenset[str]:
    return frozenset(filter(None, map(str, names)))


def _read_nothing(_obj: JsonObject) -> Iterable[Promise]:
    return ()


def _read_common(obj: JsonObject) -> Iterator[Promise]:
    """Yield what an object of any kind may ask for, by an annotation or by Crossplane's field."""
    yield from (Promise(_text(obj, "metadata", "annotations", each)) for each in _NAMING_ANNOTATIONS)
    target = dig(obj, "spec", "writeConnectionSecretToRef")
    yield Promise(_text(target, "name"), namespace=_text(target, "namespace"))


def _read_external(obj: JsonObject) -> Iterator[Promise]:
    if group_of(obj) == "external-secrets.io":
        yield from _read_external_spec(dig(obj, "spec"), meta.name(obj))
    else:  # Its predecessor has other fields.
        yield Promise(meta.name(obj), _keys(_text(each, "name") for each in dig(obj, "spec", "data", default=[])))


def _read_cluster_external(obj: JsonObject) -> Iterator[Promise]:
    name = _text(obj, "spec", "externalSecretName") or meta.name(obj)
    for each in _read_external_spec(dig(obj, "spec", "externalSecretSpec"), name):
        yield replace(each, namespace=EVERYWHERE)


def _read_external_spec(spec: JsonObject, name: str) -> Iterator[Promise]:
    target, template = dig(spec, "target"), dig(spec, "target", "template")
    if _text(target, "creationPolicy") == "None":
        return
    keys = _keys(dig(template, "data", default={}))
    has_other_keys = bool(dig(template, "templateFrom"))
    if not keys or _text(template, "mergePolicy") == "Merge":
        keys |= _keys(_text(each, "secretKey") for each in dig(spec, "data", default=[]))
        has_other_keys = has_other_keys or bool(dig(spec, "dataFrom"))
    kind = _text(target, "manifest", "kind") or "Secret"
    is_merged = _text(target, "creationPolicy") == "Merge"
    yield Promise(_text(target, "name") or name, keys, has_other_keys or not keys, kind, only_adds_keys=is_merged)


def _read_sealed(obj: JsonObject) -> Iterator[Promise]:
    keys = _keys([*dig(obj, "spec", "encryptedData", default={}), *dig(obj, "spec", "template", "data", default={})])
    yield Promise(meta.name(obj), keys, has_other_keys=not keys)


def _read_certified(obj: JsonObject) -> Iterator[Promise]:
    annotations = dig(obj, "metadata", "annotations", default={})
    if obj["kind"] == "Certificate" or any(annotations.get(each, "false") != "false" for each in _ISSUER_ANNOTATIONS):
        yield from (Promise(name, namespace=namespace) for name, namespace, _ in list_certificate_uses(obj))


def _read_provider_class(obj: JsonObject) -> Iterator[Promise]:
    for each in dig(obj, "spec", "secretObjects", default=[]):
        keys = _keys(_text(item, "key") for item in dig(each, "data", default=[]))
        yield Promise(_text(each, "secretName"), keys, has_other_keys=not keys)


def _read_vault(obj: JsonObject) -> Iterator[Promise]:
    if dig(obj, "spec", "destination", "create"):
        yield Promise(_text(obj, "spec", "destination", "name"))


def _read_sops(obj: JsonObject) -> Iterator[Promise]:
    for each in dig(obj, "spec", "secretTemplates", default=[]):
        yield Promise(_text(each, "name"), _list_keys(each))


def _read_doppler(obj: JsonObject) -> Iterator[Promise]:
    target = dig(obj, "spec", "managedSecret")
    yield Promise(_text(target, "name"), namespace=_text(target, "namespace"))


def _read_infisical(obj: JsonObject) -> Iterator[Promise]:
    spec = dig(obj, "spec")
    for each in (dig(spec, "managedSecretReference"), *dig(spec, "managedKubeSecretReferences", default=[])):
        yield Promise(_text(each, "secretName"), namespace=_text(each, "secretNamespace"))


def _read_key_vault(obj: JsonObject) -> Iterator[Promise]:
    for kind, field in (("Secret", "secret"), ("ConfigMap", "configMap")):
        target = dig(obj, "spec", "output", field)
        yield Promise(_text(target, "name"), _keys([_text(target, "dataKey")]), kind=kind)


def _read_bundle(obj: JsonObject) -> Iterator[Promise]:
    for kind, field in (("Secret", "secret"), ("ConfigMap", "configMap")):
        if key := _text(obj, "spec", "target", field, "key"):
            yield Promise(meta.name(obj), _keys([key]), kind=kind, namespace=EVERYWHERE)


def _read_namesake(obj: JsonObject) -> Iterator[Promise]:
    yield Promise(meta.name(obj))


def _read_bucket_claim(obj: JsonObject) -> Iterator[Promise]:
    yield from (Promise(meta.name(obj), kind=kind) for kind in ("Secret", "ConfigMap"))


def _list_keys(obj: JsonObject) -> frozenset[str]:
    return _keys(key for field in ("data", "stringData", "binaryData") for key in dig(obj, field, default={}))


def describe_own(inventory: Inventory, obj: JsonObject) -> Promise:
    """Return a rendered object in the same form, so that names and keys can be compared with both."""
    is_filled_in = _text(obj, "type") == "kubernetes.io/service-account-token"
    return Promise(meta.name(obj), _list_keys(obj), is_filled_in, obj["kind"], inventory.locate(obj))


_READERS: Final[Mapping[str, Callable[[JsonObject], Iterable[Promise]]]] = {
    "ExternalSecret": _read_external,
    "ClusterExternalSecret": _read_cluster_external,
    "SealedSecret": _read_sealed,
    **dict.fromkeys(("Certificate", "Ingress", "Gateway"), _read_certified),
    "SecretProviderClass": _read_provider_class,
    **dict.fromkeys(("VaultStaticSecret", "VaultDynamicSecret", "VaultPKISecret"), _read_vault),
    "SopsSecret": _read_sops,
    "DopplerSecret": _read_doppler,
    "InfisicalSecret": _read_infisical,
    "AzureKeyVaultSecret": _read_key_vault,
    "Bundle": _read_bundle,
    **dict.fromkeys(("OnePasswordItem", "KafkaUser"), _read_namesake),
    "ObjectBucketClaim": _read_bucket_claim,
}
PROMISING_KINDS: Final = frozenset(_READERS) - {"Ingress", "Gateway"}
"""The kinds whose purpose is to have a Secret or a ConfigMap created."""

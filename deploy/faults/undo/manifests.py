"""Reads the manifests from which an object was last deployed: kubectl's annotation and its Helm release.

A client-side apply and Helm 3 send only what differs from the live object. If the user deploys the very fix that a
killed run has left, the fields keep their manager, and only these manifests show that the user wants them.
"""

import base64
import contextlib
import hashlib
import zlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from argosy._base import yaml_io
from argosy._base.well_known import LAST_APPLIED_ANNOTATION
from argosy._diagnosis.secret_traits import decompress_release
from argosy._diagnosis.why.rules.inference.helm_hooks import RELEASE_ANNOTATION, RELEASE_NAMESPACE_ANNOTATION
from argosy._kube.objects import meta
from argosy._kube.objects.merge_patch import is_json_equal
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.undo import fields
from argosy.deploy.faults.undo.fields import FieldChange
from argosy.deploy.faults.undo.records import Address, EarlierManifest

if TYPE_CHECKING:
    from argosy._sdk.client import Client

_UNREADABLE: Final = (KeyError, TypeError, ValueError, RecursionError, zlib.error, yaml_io.YamlError)


class Manifest(NamedTuple):
    """An object as a tool last deployed it. `version` differs after the next deployment that leaves a trace."""

    version: str
    obj: JsonObject


class _Release(msgspec.Struct):
    manifest: str = ""


async def read_manifests(client: Client, address: Address, obj: JsonObject) -> dict[str, Manifest]:
    """Return an object's readable manifests by tool. Raises ApiError."""
    found, annotations = {}, meta.annotations(obj)
    if text := annotations.get(LAST_APPLIED_ANNOTATION):
        with contextlib.suppress(*_UNREADABLE):
            found["kubectl"] = Manifest(hashlib.sha256(text.encode()).hexdigest(), msgspec.json.decode(text))
    if name := annotations.get(RELEASE_ANNOTATION):
        namespace = annotations.get(RELEASE_NAMESPACE_ANNOTATION) or address.namespace
        with contextlib.suppress(*_UNREADABLE):
            if manifest := await _read_release(client, name, namespace, address):
                found["helm"] = manifest
    return found


def summarize(manifests: Mapping[str, Manifest], changes: Sequence[FieldChange]) -> dict[str, EarlierManifest]:
    """Return what a step must remember of the manifests, which are too large for its record."""
    paths = [each.path for each in fields.split_additions(changes)]
    return {
        tool: EarlierManifest(each.version, [path for path in paths if fields.read(each.obj, path) is not None])
        for tool, each in manifests.items()
    }


def is_deployed(
    change: FieldChange, manifests: Mapping[str, Manifest], earlier: Mapping[str, EarlierManifest] | None
) -> bool:
    """Return whether a manifest that was deployed after a change no longer wants the former value.

    `earlier` is None if the step did not record which manifests came before it.
    """
    for tool, manifest in manifests.items():
        wanted = fields.read(manifest.obj, change.path)
        if earlier is None:
            if wanted is not None and (change.old is None or is_json_equal(wanted, change.new)):
                return True
        elif (before := earlier.get(tool, EarlierManifest(""))).version != manifest.version:
            # The manifest is not compared with the new value, which has defaults and canonical quantities.
            is_other = change.path in before.paths if wanted is None else not is_json_equal(wanted, change.old)
            if is_other:
                return True
    return False


async def _read_release(client: Client, name: str, namespace: str, address: Address) -> Manifest | None:
    """Return an object's manifest in the latest revision of a release. Even a failed one may have applied it."""
    for handle, is_encoded in ((client.secrets, True), (client.configmaps, False)):  # HELM_DRIVER chooses one.
        listed = await handle.metadata_only().list(namespace=namespace, labels="owner=helm")
        if revisions := [each for each in listed.items if meta.labels(each).get("name") == name]:
            latest = max(revisions, key=lambda each: int(meta.labels(each)["version"]))
            encoded = (await handle.get(meta.name(latest), namespace=namespace))["data"]["release"]
            text = decompress_release(base64.b64decode(encoded) if is_encoded else encoded)
            for document in yaml_io.parse_documents(msgspec.json.decode(text, type=_Release).manifest):
                if isinstance(obj := document.data, dict) and _is_at(obj, address, namespace):
                    return Manifest(meta.uid(latest), obj)
    return None


def _is_at(obj: JsonObject, address: Address, default_namespace: str) -> bool:
    is_named = (obj.get("kind"), meta.name(obj)) == (address.kind, address.name)
    return is_named and address.namespace in ("", meta.namespace(obj) or default_namespace)

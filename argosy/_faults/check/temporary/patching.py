"""Merges the files of `--patch` into rendered objects. Run as a module, this is Helm's post-renderer.

A patch names its object by kind and name, and is merged as kubectl and kustomize do.
"""

import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final

from argosy._base import yaml_io
from argosy._base.config_file.documents import iter_documents, read_text
from argosy._base.errors import UserError
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.merge_patch import apply_merge_patch
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import Manifest, ManifestError, extract_objects

ADDED_KINDS: Final = ("PodDisruptionBudget",)
"""What a check's own patch may add. Any other patch without an object is taken for a typing error."""


def read_patches(files: Sequence[str]) -> list[Manifest]:
    """Return the patches in these files. Raises UserError or OSError."""
    found: list[Manifest] = []
    for file in files:
        own = [item for document in iter_documents(file, read_text(file)) for item in extract_objects(document)]
        if not own:
            raise ManifestError(f"{file} has no patch")
        found += own
    return found


def read_rendered(name: str, text: str) -> Iterator[Manifest]:
    """Yield the objects in Helm's output. One with a generated name gets the prefix for it. Raises UserError."""
    # Helm takes the last of repeated keys, and lets a hook have a generated name.
    for document in iter_documents(name, text, allows_duplicate_keys=True):
        if not document.data:
            continue
        items = dig(document.data, "items", default=[])
        for metadata in (dig(each, "metadata", default={}) for each in (document.data, *items)):
            if metadata.get("generateName") and not metadata.get("name"):
                metadata["name"] = metadata["generateName"]
        yield from extract_objects(document)


def format_objects(objects: Iterable[JsonObject]) -> bytes:
    """Return objects as Helm reads them."""
    return b"---\n".join(yaml_io.dump(_drop_generated_name(each)) for each in objects)


def _drop_generated_name(obj: JsonObject) -> JsonObject:
    if meta.name(obj) != meta.metadata(obj).get("generateName"):
        return obj
    return obj | {"metadata": {key: value for key, value in meta.metadata(obj).items() if key != "name"}}


def is_for(patch: Manifest, obj: JsonObject) -> bool:
    """Return whether a patch names an object."""
    namespaces = {meta.namespace(patch.obj), meta.namespace(obj)} - {""}
    return (patch.kind, patch.name) == (obj["kind"], meta.name(obj)) and len(namespaces) < 2


def apply_patches(obj: JsonObject, patches: Sequence[Manifest]) -> JsonObject:
    """Return an object with the patches that name it. Raises ManifestError."""
    for patch in patches:
        if is_for(patch, obj):
            try:
                obj = _merge(obj, {**patch.obj, "apiVersion": obj["apiVersion"]})
            except ApiError as error:
                raise ManifestError(
                    f"{patch.where}: cannot patch {patch.kind} {patch.name}: {error.message}"
                ) from None
    return obj


def _merge(obj: JsonObject, patch: JsonObject) -> JsonObject:
    from argosy.control_plane.apiserver.types.patch import strategic
    from argosy.control_plane.apiserver.types.schema.catalog import DefinitionCatalog
    from argosy.control_plane.apiserver.types.schema.schemas import SchemaRegistry

    group, _, version = obj["apiVersion"].rpartition("/")
    try:
        schema = SchemaRegistry(DefinitionCatalog.load()).for_kind(group, version, obj["kind"])
    except KeyError:  # The lists of a custom resource have no merge keys.
        return dict(apply_merge_patch(obj, patch))
    return strategic.apply(obj, patch, schema.type)


def _post_render(copy: str, withheld: str, files: Sequence[str]) -> None:
    """Write all patched objects to a file, and print those that lack the annotation `withheld`."""
    patches = read_patches(files)
    found = read_rendered("the chart", sys.stdin.buffer.read().decode())
    objects = [apply_patches(each.obj, patches) for each in found]
    Path(copy).write_bytes(text := format_objects(objects))
    passed = [each for each in objects if withheld not in meta.annotations(each)]
    sys.stdout.buffer.write(text if len(passed) == len(objects) else format_objects(passed))


if __name__ == "__main__":
    try:
        _post_render(sys.argv[1], sys.argv[2], sys.argv[3:])
    except UserError as problem:
        sys.exit(str(problem))

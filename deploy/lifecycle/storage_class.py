"""A further name for the volumes that nodes make: kind has the class `standard`, and charts ask for it."""

from __future__ import annotations

from argosy.client import Client
from argosy.objects import meta, storage


async def ensure(api: Client, name: str) -> bool:
    """Whether the class was missing. It takes the default from `local-path`, not from another. Raises ApiError."""
    classes = api.resource("storage.k8s.io", "v1", "storageclasses")
    found = {meta.name(item): item for item in (await classes.list()).items}
    if name in found:
        return False
    is_default = meta.annotations(found.get(storage.LOCAL_PATH, {})).get(storage.DEFAULT_CLASS) == "true"
    await classes.create(
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": name, "annotations": {storage.DEFAULT_CLASS: "true"} if is_default else {}},
            "provisioner": storage.LOCAL_PATH_PROVISIONER,
            "allowVolumeExpansion": True,
            "reclaimPolicy": "Delete",
            "volumeBindingMode": storage.WAIT_FOR_FIRST_CONSUMER,
        }
    )
    if is_default:
        await classes.patch(storage.LOCAL_PATH, {"metadata": {"annotations": {storage.DEFAULT_CLASS: None}}})
    return True

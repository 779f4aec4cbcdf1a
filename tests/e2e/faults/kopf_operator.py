"""A small, correct kopf operator: it marks every ConfigMap of its namespace as seen."""

import kopf


@kopf.on.create("configmaps")
def mark(patch: kopf.Patch, **_: object) -> None:
    patch.metadata.labels["seen"] = "yes"

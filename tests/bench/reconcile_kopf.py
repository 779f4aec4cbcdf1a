"""The operator of the `reconcile` benchmark, written with kopf."""

import os

import kopf


@kopf.on.startup()
async def configure(settings, **_):
    settings.posting.enabled = False


@kopf.on.event("bench.test", "v1", "items")
async def mark(status, patch, **_):
    if status.get("mark") != os.environ["MARK"]:
        patch.status["mark"] = os.environ["MARK"]

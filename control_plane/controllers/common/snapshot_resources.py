"""The custom resources of volume snapshots, as controllers name them."""

from __future__ import annotations

from typing import Final

from argosy.controller import ResourceName
from argosy.objects import snapshots

_OWN_INFORMER: Final = "metadata.name!="
"""Selects all. An informer without a selector would be the garbage collector's too, and end with its definition."""
SNAPSHOTS: Final = ResourceName(snapshots.GROUP, "v1", snapshots.SNAPSHOTS, _OWN_INFORMER)
SNAPSHOT_CLASSES: Final = ResourceName(snapshots.GROUP, "v1", snapshots.CLASSES, _OWN_INFORMER)
SNAPSHOT_CONTENTS: Final = ResourceName(snapshots.GROUP, "v1", snapshots.CONTENTS, _OWN_INFORMER)

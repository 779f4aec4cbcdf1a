"""An operator that orders external resources, and the provider that it orders them from.

The provider is a log file, and accepts the same order twice. VERSION chooses the release, and PLANTED a bug.
"""

import asyncio
import os
import time
import uuid
from pathlib import Path
from typing import NamedTuple

from argosy import Operator, Reconciler
from argosy._sdk.operators.object_writer import ObjectWriter
from argosy._sdk.operators.term import Term
from tests.e2e.operators.widgets import Widget


class Entry(NamedTuple):
    action: str
    resource: str
    owner: str
    pid: str


class Provider:
    def __init__(self, directory: Path) -> None:
        self._log = directory / "provider.log"
        self._log.touch()
        self.hold = directory / "hold"
        """While this file exists, orders take effect but do not return."""

    def entries(self, action: str = "") -> list[Entry]:
        found = (Entry(*line.split()) for line in self._log.read_text().split("\n")[:-1])
        return [each for each in found if action in ("", each.action)]

    def find(self, widget: Widget) -> str | None:
        """Return a widget's resource. Only some can be looked up; the others rely on their status alone."""
        if widget.status.text or widget.spec.text != "tagged":
            return widget.status.text
        return next((each.resource for each in self.entries("order") if each.owner == widget.name), None)

    def ensure(self, widget: Widget) -> str:
        if found := self.find(widget):
            self._record("check", found, widget)
            return found
        resource = uuid.uuid4().hex
        self._record("order", resource, widget)
        while self.hold.exists():
            time.sleep(0.05)
        self._record("return", resource, widget)
        return resource

    def delete(self, widget: Widget) -> None:
        if found := self.find(widget):
            self._record("delete", found, widget)

    def _record(self, action: str, resource: str, widget: Widget) -> None:
        with self._log.open("a") as log:
            log.write(f"{action} {resource} {widget.name} {os.getpid()}\n")


class Version1(Reconciler[Widget]):
    resource, labels = Widget, "ordered=yes"
    finalizer, former_finalizers = "operators.test/v1", ("operators.test/v2",)

    async def reconcile(self, widget: Widget) -> None:
        widget.status.text = await asyncio.to_thread(self.config.ensure, widget)

    async def finalize(self, widget: Widget) -> None:
        self.config.delete(widget)


class Version2(Version1):
    finalizer, former_finalizers = "operators.test/v2", ("operators.test/v1",)

    def reconcile(self, widget: Widget) -> None:
        widget.status.text = self.config.ensure(widget)
        self.set_condition(widget, "Ready", True, "Ordered")

    def finalize(self, widget: Widget) -> None:
        self.config.delete(widget)


def plant(bug: str) -> None:
    save_status = ObjectWriter.save_status

    async def save_once(self: ObjectWriter, key: str) -> object:
        try:
            return await save_status(self, key)
        finally:
            self.unsaved.pop(key, None)

    if bug == "no-drain":
        Term.drain = lambda _self: asyncio.sleep(0)
    elif bug == "forget-status":
        ObjectWriter.save_status = save_once
    elif bug == "no-cleanup":
        Provider.delete = lambda _self, _widget: None


if __name__ == "__main__":
    plant(os.environ["PLANTED"])
    version = {"1": Version1, "2": Version2}[os.environ["VERSION"]]
    Operator("ordering", [version], config=Provider(Path(os.environ["PROVIDER"]))).main()

"""Enters a rootless cluster's namespaces and performs one operation for `argosy.deploy.faults.rootless_calls`."""

from __future__ import annotations

import json
import sys
from dataclasses import asdict
from typing import Any

from argosy._base.errors import UserError, describe_error
from argosy.deploy.faults import inject
from argosy.deploy.faults.fault import Fault
from argosy.deploy.rootless import namespaces
from argosy.deploy.spec.layout import Layout


def _send(**message: Any) -> None:
    print(json.dumps(message), flush=True)


def _inject(layout: Layout, fault: dict[str, Any], for_s: float) -> None:
    _send(result=inject.inject_fault(inject.load_cluster(layout), Fault.from_json(fault), for_s).as_json())


def _heal(layout: Layout, ids: list[str]) -> None:
    for fault in inject.heal_faults(inject.load_cluster(layout), ids):
        _send(result=fault.as_json())


def _probe(layout: Layout, **options: Any) -> None:
    from argosy.deploy.faults.pods.probe import TrafficProbe

    with TrafficProbe(layout.name, **options, on_sample=lambda sample: _send(result=asdict(sample))):
        sys.stdin.read()


def main() -> None:
    """Perform the request that is the only argument, and print its results or its error."""
    request = json.loads(sys.argv[1])
    layout = Layout(request["cluster"])
    operations: dict[str, Any] = {"inject": _inject, "heal": _heal, "probe": _probe}
    try:
        namespaces.enter(layout)
        operations[request["operation"]](layout, **request["arguments"])
    except (UserError, ValueError, OSError) as error:
        _send(error=describe_error(error))


if __name__ == "__main__":
    main()

"""Test which errors count as trouble with the machine."""

import errno
import os

import pytest

from argosy._faults.engine import machine
from argosy._kube.objects.errors import unavailable
from argosy.deploy.faults.fault import FaultError


@pytest.mark.parametrize(
    ("error", "load", "text"),
    [
        (unavailable("the connection was lost"), 9000.0, "too busy (its load is 9000.0"),
        (unavailable("the connection was lost"), 0.0, None),
        (FaultError("the chart has no pods"), 9000.0, None),
        (OSError(errno.ENOSPC, "No space left on device"), 0.0, "is full"),
    ],
)
def test_only_the_machines_errors_are_blamed_on_it(
    monkeypatch: pytest.MonkeyPatch, error: Exception, load: float, text: str | None
) -> None:
    monkeypatch.setattr(os, "getloadavg", lambda: (load, load, load))
    trouble = machine.find_trouble(error)
    assert text in str(trouble) if text else trouble is None

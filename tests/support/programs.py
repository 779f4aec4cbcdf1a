"""Finds the programs that only some tests need, so that the other tests can run without installing them."""

import os

import pytest

from argosy.deploy.linux.programs import find_program
from argosy.deploy.machine import packages


def require_program(*names: str) -> str:
    """Return the path of the first of these programs that is installed, or skip the test."""
    for name in names:
        if found := find_program(name):
            return found
    pytest.skip(f"{names[0]} is not installed; `argosy setup --tests` installs it")


def require_root() -> None:
    """Skip the test unless it runs as root, with the programs that configure a node, such as `ip` and `nft`."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    if missing := packages.missing_requirements(uplink=False):
        pytest.skip(f"needs {', '.join(missing)}, which `argosy setup` installs")

"""Finds the programs that only some tests need, so that the other tests can run without installing them."""

import os
import shutil

import pytest


def require_program(*names: str) -> str:
    """Return the path of the first of these programs that is installed, or skip the test."""
    # Debian leaves the sbin directories out of an ordinary account's PATH.
    path = os.pathsep.join((*os.get_exec_path(), "/usr/sbin", "/sbin"))
    for name in names:
        if found := shutil.which(name, path=path):
            return found
    pytest.skip(f"{names[0]} is not installed; `argosy setup --tests` installs it")

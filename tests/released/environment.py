"""Describes the environment variables that the manual names and that the code reads."""

import re
import subprocess

from tests.released.snapshot import Interface
from tests.root import ROOT


def describe() -> Interface:
    return {"environment": sorted(_find_names("docs") & _find_names("*.py", ":!tests"))}


def _find_names(*paths: str) -> set[str]:
    lines = subprocess.check_output(["git", "grep", "-h", "ARGOSY_", "--", *paths], cwd=ROOT, text=True)
    return set(re.findall(r"\bARGOSY_[A-Z_]+", lines))

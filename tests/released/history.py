"""Takes earlier releases from the Git history, for the tests that run them or their programs."""

import subprocess
import sys
from pathlib import Path

from argosy.testing import Cluster, run
from tests.root import ROOT

COMMITS = {
    "0.4.0": "f9f82b9a",
    "0.7.0": "12256ff06",
    "0.8.0": "c41a978db",
    "0.9.0": "376284c04",
}
"""The releases that wrote the archives `tests/stored/release-*`."""
LAST = "0.9.0"
"""The release whose programs, clusters and backups tests/e2e/test_releases.py tries with today's code."""


def export_release(release: str, directory: Path, repository: Path = ROOT) -> Path:
    """Write a release's files into a new directory and return it. Raises LookupError if its commit is missing."""
    done = subprocess.run(["git", "-C", repository, "archive", COMMITS[release]], capture_output=True, check=False)
    if done.returncode:
        raise LookupError(
            f"cannot read release {release}, commit {COMMITS[release]}, from {repository} "
            f"({done.stderr.decode().strip()}); use a full clone, or run `git fetch --unshallow`"
        )
    tree = directory / release
    tree.mkdir()
    subprocess.run(["tar", "-x", "-C", tree], input=done.stdout, check=True)
    # A backup names the release in the package's metadata, which would otherwise be the installed one.
    metadata = tree / f"argosy-{release}.dist-info/METADATA"
    metadata.parent.mkdir()
    metadata.write_text(f"Metadata-Version: 2.1\nName: argosy\nVersion: {release}\n")
    return tree


def run_release(tree: Path, cluster: Cluster, command: str, *arguments: str) -> None:
    """Run a command of an exported release on a cluster. Raises CommandFailed."""
    run(
        [sys.executable, "-P", "-m", "argosy.cli", *command.split(), "--name", cluster.name, *arguments],
        environment={"PYTHONPATH": str(tree), "KUBECONFIG": str(cluster.kubeconfig)},
        timeout_s=180.0,
    )

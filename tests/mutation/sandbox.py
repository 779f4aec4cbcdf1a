"""Confines a mutation run with bubblewrap, because a mutant may delete, unmount or kill the wrong thing.

The machine's files are read-only, and its processes, network and devices are out of sight. The directories that tests
and clusters write to are empty and private.
"""

import os
import shutil
import sys

PRIVATE_DIRECTORIES = ("/tmp", "/run", "/var/lib", "/var/log", "/var/tmp")
_INSIDE_VARIABLE = "ARGOSY_MUTATION_SANDBOX"


def enter_sandbox() -> None:
    """Start this program again inside the sandbox, unless it already runs there."""
    if os.environ.get(_INSIDE_VARIABLE):
        return
    if shutil.which("bwrap") is None:
        sys.exit("Mutants run only in a sandbox, and bwrap was not found. Install the package bubblewrap.")
    command = ["bwrap", "--unshare-all", "--unshare-user", "--die-with-parent"]
    command += ["--cap-add", "ALL"]  # Tests create namespaces and mounts. These apply only in the user namespace.
    command += ["--ro-bind", "/", "/", "--dev", "/dev", "--proc", "/proc"]
    command += ["--ro-bind", "/proc/sys", "/proc/sys", "--bind", "/proc/sys/net", "/proc/sys/net"]
    for directory in PRIVATE_DIRECTORIES:
        command += ["--tmpfs", directory]
    command += ["--ro-bind", os.getcwd(), os.getcwd()]  # The checkout may be in one of those directories.
    command += ["--setenv", "TMPDIR", "/tmp", "--setenv", _INSIDE_VARIABLE, "1"]
    os.execvp("bwrap", [*command, sys.executable, *sys.orig_argv[1:]])

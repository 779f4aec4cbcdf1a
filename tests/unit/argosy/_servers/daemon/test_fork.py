"""Test how a forked process is named."""

import subprocess
import sys

PROGRAM = """
from argosy._servers.daemon.fork import set_process_name
set_process_name("other")
print(open("/proc/self/comm").read().strip(), open("/proc/self/cmdline").read().split("\\0")[:2])
"""


def test_a_process_takes_a_name_and_keeps_its_arguments() -> None:
    said = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=True).stdout
    assert said == "other ['other', '-c']\n"

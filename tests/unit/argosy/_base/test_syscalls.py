import os
import signal
import subprocess

import pytest

from argosy._base import syscalls


def test_a_process_is_reached_by_its_pidfd_until_it_is_gone() -> None:
    file = syscalls.memfd_create("test")
    assert not os.get_inheritable(file)
    os.write(file, b"shared")
    with subprocess.Popen(["sleep", "60"], stdin=file) as process:
        pidfd = syscalls.pidfd_open(process.pid)
        copy = syscalls.pidfd_getfd(pidfd, 0)
        syscalls.pidfd_send_signal(pidfd, signal.SIGKILL)
    assert (process.returncode, os.pread(copy, 10, 0)) == (-signal.SIGKILL, b"shared")
    with pytest.raises(ProcessLookupError):
        syscalls.pidfd_send_signal(pidfd, signal.SIGKILL)
    for descriptor in (file, pidfd, copy):
        os.close(descriptor)

import os
import shutil
import signal
import subprocess
import sys
import threading

import pytest

from argosy._base.processes import ProcessStat, read_start_ticks, read_stat

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")


@pytest.mark.parametrize("name", ["sleep", "a) R 1 (b", "a\nb", os.fsdecode(b"\xff")], ids=ascii)
def test_a_process_is_followed_to_its_end_whatever_its_name(tmp_path, name):
    (tmp_path / name).symlink_to(shutil.which("sh"))
    with subprocess.Popen(["sh"], executable=tmp_path / name, stdin=subprocess.PIPE) as process:
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)
        stat = read_stat(process.pid)
        process.kill()
        assert (stat.name, stat.state, stat.parent_pid) == (name, "T", os.getpid())
        assert stat.start_ticks >= read_start_ticks(os.getpid()) > 0
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert (read_stat(process.pid).state, read_start_ticks(process.pid)) == ("Z", 0)
    assert read_stat(process.pid) == ProcessStat()


def test_a_thread_is_read_only_through_its_own_process():
    assert read_stat(os.getpid(), threading.get_native_id()).state == "R"
    assert read_stat(os.getppid(), threading.get_native_id()) == ProcessStat()

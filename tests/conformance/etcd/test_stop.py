"""Tests that etcd's own client resumes a watch on another member when its member shuts down gracefully."""

import shutil
import subprocess
import threading
from pathlib import Path

import pytest

from tests.conformance.etcd.test_crash import Members

pytestmark = pytest.mark.skipif(shutil.which("etcdctl") is None, reason="Debian's etcd-client is not installed")
ENVIRONMENT = {"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"}


def put(members: Members, name: str, value: str) -> None:
    endpoint = f"--endpoints=127.0.0.1:{members.clients[name]}"
    command = ["etcdctl", endpoint, "--command-timeout=20s", "put", "/k", value]
    subprocess.run(command, check=True, timeout=30, env=ENVIRONMENT, stdout=subprocess.DEVNULL)


def test_a_watch_outlives_its_member(tmp_path: Path) -> None:
    members = Members(tmp_path, 3)
    first, second, third = members.names
    watch: subprocess.Popen[str] | None = None
    try:
        for name in (first, second):
            members.start(name)
        put(members, first, "1")
        # Only one of the endpoints is running yet, so the watch must start on that member.
        endpoints = ",".join(f"127.0.0.1:{members.clients[name]}" for name in (first, third))
        command = ["etcdctl", f"--endpoints={endpoints}", "watch", "/k", "--rev=1"]
        watch = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)
        watchdog = threading.Timer(40, watch.kill)
        watchdog.start()
        assert watch.stdout is not None
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "/k\n", "1\n"]
        members.start(third)
        put(members, third, "2")
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "/k\n", "2\n"]
        members.running[first].terminate()
        assert members.running[first].wait(20) == 0
        put(members, second, "3")
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "/k\n", "3\n"]
        watchdog.cancel()
    finally:
        if watch is not None:
            watch.kill()
            watch.wait()
        members.kill(*members.running)

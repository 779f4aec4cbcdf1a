"""Tests for records of a child that had already exited when its start time was read, which is then 0."""

import json
import os
import subprocess

from argosy.deploy.lifecycle import cleanup
from argosy.deploy.linux import children
from argosy.deploy.spec.layout import Layout
from argosy.deploy.supervisor import adoption


def record_child(layout: Layout, pid: int, ticks: int) -> None:
    with open(layout.children_file, "w", encoding="utf-8") as file:
        json.dump({"dns-1": {"pid": pid, "ticks": ticks, "fds": {}}}, file)


def test_removal_does_not_wait_for_a_child_that_exited_at_once(layout: Layout) -> None:
    with subprocess.Popen(["true"]) as child:
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        record_child(layout, child.pid, children.read_start_ticks(child.pid))
    cleanup.remove_cluster(layout)
    assert not cleanup.has_any_remains(layout)


def test_a_process_that_reuses_its_pid_is_not_adopted(layout: Layout) -> None:
    record_child(layout, os.getpid(), 0)
    assert adoption.find_adoptable_children(layout) == {}

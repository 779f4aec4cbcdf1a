"""Tests for records of children that have exited. The start time is 0 if one had exited before it was read."""

import json
import os
import subprocess

from argosy._base.processes import read_start_ticks
from argosy.deploy.lifecycle import cleanup, cluster_nodes
from argosy.deploy.spec.layout import Layout
from argosy.deploy.supervisor import adoption


def record_child(layout: Layout, pid: int, ticks: int) -> None:
    with open(layout.children_file, "w", encoding="utf-8") as file:
        json.dump({"dns-1": {"pid": pid, "ticks": ticks, "fds": {}}}, file)


def test_removal_does_not_wait_for_a_child_that_exited_at_once(layout: Layout) -> None:
    with subprocess.Popen(["true"]) as child:
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        record_child(layout, child.pid, read_start_ticks(child.pid))
    cleanup.remove_cluster(layout)
    assert not cleanup.has_any_remains(layout)


def test_a_process_that_reuses_its_pid_is_not_adopted(layout: Layout) -> None:
    record_child(layout, os.getpid(), 0)
    assert adoption.find_adoptable_children(layout) == {}


def test_a_process_that_reuses_its_pid_is_not_taken_for_a_node(layout: Layout) -> None:
    """Commands write into the root directory of the processes that `running_pids` returns."""
    ticks = read_start_ticks(os.getpid())
    record_child(layout, os.getpid(), ticks)
    assert cluster_nodes.running_pids(layout) == {"dns-1": os.getpid()}
    record_child(layout, os.getpid(), ticks - 1)
    assert cluster_nodes.running_pids(layout) == {}

"""Test that a CPU limit lowers a quota and gives the right one back. Plain files stand in for the cgroup's."""

from pathlib import Path

import pytest

from argosy._base.host import real_host
from argosy.node_agent.faults.cpu_limit import CpuLimits
from argosy.node_agent.faults.injection import Injection


def apply(directory: Path, *limits: str) -> dict:
    """Use a new injector each time, which has only the journal."""
    cgroups = (str(directory / "absent"), str(directory))
    injections = [Injection(each, {"cpuLimit": {"cpu": each}}, cgroups=cgroups) for each in limits]
    return CpuLimits(real_host(), directory).apply(injections)


def test_the_lowest_limit_holds_until_all_are_healed(tmp_path: Path) -> None:
    (tmp_path / "cpu.cfs_period_us").write_text("100000\n")
    (quota := tmp_path / "cpu.cfs_quota_us").write_text("-1\n")
    for limits, expected in ((("1", "50m"), "5000"), (("1",), "100000"), ((), "-1")):
        assert apply(tmp_path, *limits) == {}
        assert quota.read_text() == expected


@pytest.mark.parametrize(("before", "expected"), [("max 200000", "20000"), ("5000 100000", "5000")])
def test_a_limit_follows_the_period_and_never_raises_a_quota(tmp_path: Path, before: str, expected: str) -> None:
    (tmp_path / "cpu.max").write_text(before)
    apply(tmp_path, "100m")
    assert (tmp_path / "cpu.max").read_text().split()[0] == expected


def test_a_resize_during_the_fault_stays(tmp_path: Path) -> None:
    (quota := tmp_path / "cpu.max").write_text("max 100000")
    apply(tmp_path, "100m")
    quota.write_text("70000 100000")
    apply(tmp_path)
    assert quota.read_text() == "70000 100000"


def test_a_cgroup_without_the_controller_is_an_error(tmp_path: Path) -> None:
    assert "no CPU controller" in apply(tmp_path, "100m")["100m"].error

"""Tests for allocating host ID ranges to pod user namespaces."""

import json
from pathlib import Path

import pytest

from argosy._servers.daemon.flags import parse_partial
from argosy.node_agent.config import Config
from argosy.node_agent.machine.files import NodeFiles
from argosy.node_agent.machine.id_ranges import IdRangeAllocator
from argosy.node_agent.pod_spec.environment import ContainerConfigError
from argosy.node_agent.runtime.interface import IdRange

UNIT = 65536


def allocate_range(root: Path, uid: str, length: int = UNIT) -> IdRange:
    """Return a pod's ID range from a new allocator, as after a kubelet restart."""
    (root / "pods" / uid).mkdir(parents=True, exist_ok=True)
    return IdRangeAllocator(str(root / "pods"), length, str(root)).get_or_allocate(uid)


def write_subordinate_ids(root: Path, users: str, groups: str = "") -> None:
    (root / "subuid").write_text(f"me:100000:65536\r\n{users}\r\n")
    (root / "subgid").write_text(f"{groups or users}\n")


def test_each_pod_has_its_own_range_for_life(tmp_path: Path) -> None:
    write_subordinate_ids(tmp_path, f"kubelet:{UNIT}:{4 * UNIT}")
    found = [allocate_range(tmp_path, uid) for uid in "abcd"]
    assert sorted(item.host_id for item in found) == [UNIT, 2 * UNIT, 3 * UNIT, 4 * UNIT]
    assert [allocate_range(tmp_path, uid) for uid in "abcd"] == found
    mappings = [{"hostId": found[0].host_id, "containerId": 0, "length": UNIT}]
    assert json.loads((tmp_path / "pods/a/userns").read_text()) == {"uidMappings": mappings, "gidMappings": mappings}
    with pytest.raises(
        ContainerConfigError, match=r"could not find an empty slot .* 4 ID ranges of the node are in use"
    ):
        allocate_range(tmp_path, "e")
    NodeFiles(str(tmp_path), str(tmp_path / "logs"), "", "").remove("b")
    assert allocate_range(tmp_path, "e") == found[1]


def test_larger_ranges_do_not_overlap_existing_ones(tmp_path: Path) -> None:
    write_subordinate_ids(tmp_path, f"kubelet:{3 * UNIT}:{UNIT}")
    assert allocate_range(tmp_path, "old") == IdRange(3 * UNIT, UNIT)
    write_subordinate_ids(tmp_path, f"kubelet:{2 * UNIT}:{4 * UNIT}")
    assert allocate_range(tmp_path, "new", 2 * UNIT) == IdRange(4 * UNIT, 2 * UNIT)
    assert allocate_range(tmp_path, "old", 2 * UNIT) == IdRange(3 * UNIT, UNIT)
    with pytest.raises(ContainerConfigError, match="empty slot"):
        allocate_range(tmp_path, "third", 2 * UNIT)


def test_by_default_all_ids_but_the_nodes_own_and_the_last_are_given(tmp_path: Path) -> None:
    assert {allocate_range(tmp_path, uid, 1 << 30).host_id for uid in "ab"} == {1 << 30, 2 << 30}
    with pytest.raises(ContainerConfigError, match="2 ID ranges"):
        allocate_range(tmp_path, "c", 1 << 30)


@pytest.mark.parametrize(
    ("users", "groups", "said"),
    [
        ("kubelet:0:65536", "", "nonzero multiples of 65536"),
        ("kubelet:100000:65536", "", "multiples of 65536"),
        ("kubelet:65536:65536", "kubelet:131072:65536", "must be identical"),
        ("kubelet:65536", "", "of the form kubelet:FIRST:COUNT"),
    ],
)
def test_invalid_subordinate_ids_are_rejected(tmp_path: Path, users: str, groups: str, said: str) -> None:
    write_subordinate_ids(tmp_path, users, groups)
    with pytest.raises(ContainerConfigError, match=said):
        allocate_range(tmp_path, "a")


def test_no_range_is_given_while_a_record_cannot_be_read(tmp_path: Path) -> None:
    allocate_range(tmp_path, "a")
    (tmp_path / "pods/a/userns").write_text("{")
    with pytest.raises(ContainerConfigError, match="delete the pod a"):
        allocate_range(tmp_path, "b")


@pytest.mark.parametrize("count", ["0", "1000", "-65536", str(1 << 32)])
def test_ids_per_pod_must_be_a_multiple_of_65536(count: str) -> None:
    with pytest.raises(ValueError, match="a positive multiple of 65536"):
        parse_partial(Config, [f"--user-namespaces-ids-per-pod={count}"])

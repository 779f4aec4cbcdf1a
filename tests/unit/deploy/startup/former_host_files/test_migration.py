"""Test that a node of a cluster from before 0.9.0 gets exactly the host's files that its overlay showed."""

import asyncio
import contextlib
import os
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy._kube.scheduling import uncopied_volumes
from argosy._kube.scheduling.uncopied_volumes import Record, State, Volume
from argosy.deploy.nodes import disks, former_view, host_files
from argosy.deploy.startup.former_host_files import copying, migration
from argosy.deploy.startup.former_host_files.view import FormerView
from argosy.node_agent.volumes.loss_check import LossCheck
from tests.stored import UNCOPIED_VOLUMES, extract_archive


class Machine:
    """A host's directory, and a node whose root is its writable layer. It is also the start's reporter."""

    def __init__(self, directory: Path) -> None:
        self.layout = SimpleNamespace(name="old", node_dir=lambda _: str(directory / "node"))
        self.writes = directory / "node/var/.root"
        self.host = directory / "host"
        self.own = self.writes / "upper" / self.host.relative_to("/")
        self.host.mkdir()
        self.own.mkdir(parents=True)
        self.said: list[str] = []
        self.excluded: list[str] = []

    def say(self, text: str, *, is_problem: bool = False) -> None:
        self.said.append(text)

    def step(self, what: str, *, to: str = "") -> contextlib.nullcontext:
        return contextlib.nullcontext()

    def boot_with_0_9(self) -> None:
        (self.writes / host_files.NO_WHITEOUTS_MARKER).touch()

    def read_record(self) -> Record | None:
        return uncopied_volumes.read_record(disks.ensure_kubelet_dir(self.layout, "n"))

    def start(self, *names: str) -> None:
        former_view.ensure_recorded(self.layout, "n")
        if record := self.read_record():
            record.volumes = record.volumes or {f"{self.host}/{name}": Volume(True, True) for name in names}

            def read_view() -> FormerView:
                return FormerView(str(self.writes / "upper"), record, {*record.left_out, *self.excluded})

            asyncio.run(migration.migrate_volumes(self.layout, "n", record, read_view, self))

    def describe_wait(self, name: str) -> str:
        record = self.read_record()
        return record.describe_wait(f"{self.host}/{name}", cluster="old", node="n") if record else ""


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    monkeypatch.setattr(uncopied_volumes, "_NODE_DIRS", ())  # The host's files are in /tmp.
    return Machine(tmp_path.resolve())


def write(top: Path, **files: str) -> None:
    for name, text in files.items():
        path = top / name.replace("__", "/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def read(top: Path) -> dict[str, str]:
    files = (path for path in top.rglob("*") if path.is_file() and not path.is_symlink())
    return {str(path.relative_to(top)).replace("/", "__"): path.read_text() for path in files}


def test_the_node_gets_what_it_lacks_and_keeps_what_it_wrote(machine: Machine) -> None:
    write(machine.host, data__a="host", data__b="host", data__sub__c="host", file="host", other__secret="host")
    write(machine.own, data__a="node", data__new="node")
    (machine.host / "data/sub").chmod(0o751)
    machine.start("data", "file")
    expected = {"data__a": "node", "data__new": "node", "data__b": "host", "data__sub__c": "host", "file": "host"}
    assert read(machine.own) == expected
    assert (machine.own / "data/sub").stat().st_mode & 0o777 == 0o751
    assert machine.read_record() is None and not machine.said
    (machine.own / "data/b").unlink()
    machine.start("data")
    assert not (machine.own / "data/b").exists()


@pytest.mark.root
def test_what_the_node_deleted_stays_deleted(machine: Machine) -> None:
    write(machine.host, data__deleted="", data__emptied__old="", data__kept="host")
    write(machine.own, data__emptied__new="node")
    os.setxattr(machine.own / "data/emptied", "trusted.overlay.opaque", b"y")
    os.mknod(machine.own / "data/deleted", 0o020000)
    former_view.ensure_recorded(machine.layout, "n")
    (machine.own / "data/deleted").unlink()  # The boot does this.
    machine.start("data")
    assert read(machine.own) == {"data__emptied__new": "node", "data__kept": "host"}


@pytest.mark.root
@pytest.mark.parametrize(
    ("mark", "host_has_it", "reason"), [("metacopy", True, "only a reference"), ("origin", False, "does not have")]
)
def test_pods_wait_for_content_that_is_out_of_reach(machine: Machine, mark, host_has_it, reason) -> None:
    write(machine.own, data="")
    write(machine.host, **({"data": "host"} if host_has_it else {}))
    os.setxattr(machine.own / "data", f"trusted.overlay.{mark}", b"")
    machine.start("data")
    assert reason in machine.describe_wait("data")


def test_what_the_node_never_saw_is_left_out(machine: Machine) -> None:
    write(machine.host, data__deep__home__key="", data__deep__file="host", home__key="")
    (machine.host / "link").symlink_to("home")
    machine.excluded = [f"{machine.host}/data/deep/home", f"{machine.host}/home"]
    machine.start("data", "link")
    assert read(machine.own) == {"data__deep__file": "host"}


def test_symlinks_lead_where_they_led_in_the_node(machine: Machine) -> None:
    write(machine.host, releases__5__page="host", releases__4__page="", data__sub__file="", victim__own="host")
    (machine.host / "current").symlink_to(machine.host / "releases/5")
    (machine.own / "data").mkdir()
    (machine.own / "data/sub").symlink_to(machine.host / "victim")
    machine.start("current", "data")
    assert read(machine.own) == {"releases__5__page": "host"}
    assert (machine.own / "current").readlink() == machine.host / "releases/5"
    assert os.listdir(machine.host / "victim") == ["own"]


def test_pods_wait_until_there_is_room(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    write(machine.host, large__file="x" * 200_000, large__small__file="x")
    former_view.ensure_recorded(machine.layout, "n")
    assert "until `argosy start --name old` has copied them" in machine.describe_wait("anything")
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=100_000))
        machine.start("large", "large/small")
    assert "MiB of free disk space" in machine.said[0]
    assert f"--accept-loss nodes/n{machine.host}/large`" in machine.describe_wait("large//other/")
    assert not machine.describe_wait("large/small") and not machine.describe_wait("anything")
    (machine.own / "large/small/file").unlink()
    machine.start()
    assert list(read(machine.own)) == ["large__file"] and machine.read_record() is None


def test_pods_wait_if_their_path_is_on_neither_side(machine: Machine) -> None:
    machine.start("data")
    assert "this machine does not have that path" in machine.describe_wait("data")


@pytest.mark.parametrize("renames", [0, 1, 2])
def test_the_next_start_finishes_a_killed_copy(machine: Machine, monkeypatch, renames: int) -> None:
    files = {"data__a": "1", "data__b": "22", "data__c__d": "333"}
    write(machine.host, **files)
    (machine.own / "data").mkdir()
    machine.boot_with_0_9()
    left, rename = iter(range(renames)), os.rename

    def rename_or_die(source: str, target: str) -> None:
        if copying.STAGING_PREFIX in source and next(left, None) is None:
            raise SystemExit
        rename(source, target)

    with monkeypatch.context() as patch, pytest.raises(SystemExit):
        patch.setattr(os, "rename", rename_or_die)
        patch.setattr(shutil, "rmtree", lambda *_, **__: None)
        machine.start("data")
    assert machine.describe_wait("data")
    machine.start()
    assert read(machine.own) == files and machine.read_record() is None


def test_what_pods_wrote_under_0_9_stays_and_is_named(machine: Machine) -> None:
    write(machine.host, data__balance="1000", data__owner="ann", created="host", untyped="host")
    write(machine.own, data__balance="0", created="")
    (machine.own / "untyped").mkdir()
    (machine.host / "data").chmod(0o777)
    (machine.own / "data").chmod(0o755)
    machine.boot_with_0_9()
    machine.start("data", "created", "untyped")
    assert read(machine.own) == {"data__balance": "0", "data__owner": "ann", "created": "host", "untyped": "host"}
    assert (machine.own / "data").stat().st_mode & 0o777 == (0o755 if os.geteuid() else 0o777)
    (warning,) = machine.said
    assert f"keeps its own {machine.host}/data/balance." in warning


def test_a_volume_that_was_copied_by_hand_is_left_alone(machine: Machine) -> None:
    write(machine.host, data__kept="1", data__deleted="2")
    shutil.copytree(machine.host / "data", machine.own / "data")
    (machine.own / "data/deleted").unlink()
    machine.boot_with_0_9()
    machine.start("data")
    assert read(machine.own) == {"data__kept": "1"} and machine.read_record() is None
    assert f"It lacks the host's {machine.host}/data/deleted." in machine.said[0]


def test_a_volume_gets_its_files_although_one_beside_it_was_copied_by_hand(machine: Machine) -> None:
    write(machine.host, data__a__file="1", data__b__file="2")
    shutil.copytree(machine.host / "data/a", machine.own / "data/a")
    machine.boot_with_0_9()
    machine.start("data", "data/b")
    assert read(machine.own) == read(machine.host)


def test_a_file_that_is_written_during_the_copy_stays(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    write(machine.host, data__a="host", data__b="host")
    (machine.own / "data").mkdir()
    with monkeypatch.context() as patch:
        patch.setattr(copying.open_files, "sync_file_system", lambda _: write(machine.own, data__b="node"))
        machine.start("data")
    assert "while the host's was being copied" in machine.describe_wait("data")
    machine.start()
    assert read(machine.own) == {"data__a": "host", "data__b": "node"}


def test_a_new_node_never_gets_a_record(machine: Machine) -> None:
    shutil.rmtree(machine.writes)
    former_view.ensure_recorded(machine.layout, "n")
    machine.own.mkdir(parents=True)
    former_view.ensure_recorded(machine.layout, "n")
    assert machine.read_record() is None


def test_the_kubelet_obeys_a_stored_record(tmp_path: Path) -> None:
    extract_archive(UNCOPIED_VOLUMES, tmp_path)
    assert uncopied_volumes.read_record(str(tmp_path)).volumes["/srv/large"].state is State.PENDING
    check = LossCheck(str(tmp_path), "old", "n")
    waits = {path: asyncio.run(check.find_problem(None, path)) for path in ("/srv/large/a", "/srv/data", "/var/a")}
    assert [path for path, problem in waits.items() if problem] == ["/srv/large/a"]
    (tmp_path / uncopied_volumes.RECORD_FILE).write_text("{")
    with pytest.raises(ValueError, match="is damaged"):
        asyncio.run(check.find_problem(None, "/srv/data"))

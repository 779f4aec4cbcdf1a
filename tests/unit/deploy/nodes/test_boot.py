"""Test that a node's root shows only the host's system directories, while its writes are private and persistent."""

import json
import os
import stat
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from argosy.deploy.machine import preflight
from argosy.deploy.machine.checks.disk import file_system_type
from argosy.deploy.nodes import host_files, mount_leftovers, node
from argosy.deploy.nodes.boot import MountPointRecorder, list_private_var_dirs, remove_stale_files, resolve_in_root
from argosy.deploy.spec.cluster import ClusterConfig, Mount, NodeConfig
from argosy.deploy.spec.layout import Layout

DISK = "/srv/a disk: one,two"
SCRIPT = """
import importlib.util, json, os, sys
found = importlib.util.spec_from_file_location("boot", sys.argv[1])
boot = importlib.util.module_from_spec(found)
found.loader.exec_module(boot)
spec = json.loads(sys.argv[2])
boot.mount("none", "/", flags=boot.MS_REC | boot.MS_PRIVATE)
for disk in spec["disks"]:
    os.makedirs(disk, exist_ok=True)
    boot.mount("tmpfs", disk, "tmpfs")
open(disk + "/machines", "w").write("x")
exec(spec.get("before", ""))
root = boot.build_root(spec)
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    if os.geteuid() != 0 or file_system_type(str(tmp_path)) == "overlay":
        pytest.skip("needs root, and a disk that can be over another")
    return tmp_path


def boot(
    folder: Path, then: str, binds: Sequence[tuple[str, str, bool]] = (), more: dict | None = None, **files: str
) -> str:
    """Set up a node's root in a new mount namespace, and run a script that sees it as `root`."""
    spec = {"folder": str(folder / "node"), "disks": ["/srv", DISK], "binds": binds, "files": files}
    spec |= {"system_dirs": ["/etc", "/srv", "/usr"], "hidden_dirs": [], "installation": [], "links": {}}
    spec |= {"unified": False, "hierarchies": [], **(more or {})}
    line = ["unshare", "--mount", sys.executable, "-c", SCRIPT + then, node.BOOT_SCRIPT, json.dumps(spec)]
    done = subprocess.run(line, capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.root
def test_what_a_node_writes_stays_with_it_and_outlives_its_crash(folder: Path) -> None:
    """This holds for any path, such as the tutorials' /mnt/data or the machine's other disks."""
    name = f"argosy-{folder.name}"
    boot(
        folder,
        f"""
os.makedirs(root + "/mnt/{name}/deep")
for path in (root + "/mnt/{name}/deep", root + disk):
    open(path + "/own", "w").write("kept")
assert sorted(os.listdir(root + disk)) == ["machines", "own"]
assert os.listdir(disk) == ["machines"], "the machine's own disk is as it was"
""",
    )
    assert not Path("/mnt", name).exists()
    shown = boot(
        folder,
        f"""
for path in (root + "/mnt/{name}/deep", root + disk):
    print(open(path + "/own").read())
""",
    )
    assert shown.split() == ["kept", "kept"]


@pytest.mark.root
def test_files_that_the_last_boot_wrote_do_not_stay(folder: Path) -> None:
    """An example is the file of a registry that was removed from the configuration."""
    written = "os.makedirs(root + '/etc/argosy', exist_ok=True); open(root + '/etc/argosy/old', 'w').write('x')"
    boot(folder, written, **{"/etc/argosy/old": "x"})
    assert boot(folder, "print(os.path.exists(root + '/etc/argosy/old'))").strip() == "False"


@pytest.mark.root
def test_mounts_inside_kernel_file_systems_and_behind_links_are_visible(folder: Path) -> None:
    (folder / "source").mkdir()
    (folder / "source/file").touch()
    targets = ["/sys/kernel", "/dev/shm", "/dev/shm/new", f"/run/{folder.name}"]
    binds = [(f"{folder}/source", target.replace("/run/", "/var/run/"), True) for target in targets]
    binds += [("/sys", "/sys/", True), ("/srv", "/proc", True)]
    skipped, missing = boot(
        folder, f"print([t for t in {targets} if 'file' not in os.listdir(root + t)])", binds
    ).splitlines()
    assert (missing, os.path.exists(targets[-1])) == ("[]", False)
    assert skipped.startswith("cannot mount /srv at /proc")


TRY_TO_WRITE = """
for path in paths:
    for flags in (boot.MS_BIND | 32, boot.MS_BIND | 32 | boot.MS_NOSUID | boot.MS_NODEV):  # 32 is MS_REMOUNT.
        try:
            boot.mount("none", root + path, flags=flags)
        except OSError:
            pass
    print(os.listdir(root + path), os.access(root + path, os.W_OK))
"""


@pytest.mark.root
def test_not_even_root_can_make_a_read_only_mount_writable(folder: Path) -> None:
    (folder / "source/below").mkdir(parents=True)
    before = f"boot.mount('tmpfs', '{folder}/source/below', 'tmpfs')"
    binds = [(f"{folder}/source", "/plain", False), (f"{folder}/source", "/tree", False)]
    more = {"before": before, "propagation": {"/tree": "HostToContainer"}}
    shown = boot(folder, f"paths = ['/plain', '/tree', '/tree/below']{TRY_TO_WRITE}", binds, more)
    assert shown.splitlines() == ["['below'] False", "['below'] False", "[] False"]


@pytest.mark.root
def test_hidden_directories_show_only_what_the_node_wrote_there(folder: Path) -> None:
    """That includes writes from before they were hidden, and a mount of their parent without its submounts."""
    hidden = ["/usr/share", "/srv/people", DISK]
    before = "os.mkdir('/srv/people', 0o750); open('/srv/people/key', 'w')"
    boot(folder, f"for path in {hidden}: open(root + path + '/own', 'w')", more={"before": before})
    look = f"""
os.mkdir(root + "/run/bare")
boot.mount(root + "/usr", root + "/run/bare", flags=boot.MS_BIND)
mode = oct(os.stat(root + "/srv/people").st_mode)
print([os.listdir(root + path) for path in {[*hidden, "/run/bare/share"]}], mode)
"""
    assert boot(folder, look, more={"before": before, "hidden_dirs": hidden}).strip() == f"{[['own']] * 4} 0o40750"


SYSTEM = {"system_dirs": ["/etc", "/usr"]}


@pytest.mark.root
def test_a_node_sees_nothing_outside_the_system_directories(folder: Path) -> None:
    look = """
os.mkdir(root + "/run/bare")
boot.mount(root, root + "/run/bare", flags=boot.MS_BIND)
print(*sorted(os.listdir(root)))
print([name for path in ("/srv", "/opt", "/root", "/run/bare/var") for name in os.listdir(root + path)])
assert os.path.isfile(root + "/etc/passwd") and os.path.isfile(root + "/usr/bin/env")
"""
    usual = "boot dev etc home media mnt opt proc root run srv sys tmp usr var"
    assert boot(folder, look, more=SYSTEM).splitlines() == [usual, "[]"]


@pytest.mark.root
@pytest.mark.parametrize("disks", [["/srv", DISK], ["/mnt"]], ids=["same host", "host without the disk"])
def test_a_node_keeps_what_it_wrote_while_it_saw_more(folder: Path, disks: list[str]) -> None:
    """A file of the host that it deleted then must not come back as an overlay's whiteout."""
    writes = folder / "node/var/.root"
    for layer in (writes / "upper/opt/app", writes / "disks/srv/upper"):
        layer.mkdir(parents=True)
        (layer / "own").touch()
        os.mknod(layer / "deleted", stat.S_IFCHR, 0)
    look = "print([os.listdir(root + path) for path in ('/opt/app', '/srv')])"
    for _ in range(2):
        assert boot(folder, look, more={**SYSTEM, "disks": disks}).strip() == "[['own'], ['own']]"


@pytest.mark.root
def test_an_installation_that_has_moved_leaves_no_links_or_files(folder: Path) -> None:
    (folder / "python").write_text("new")
    first = {"installation": ["/opt/a/config"], "links": {"/opt/a/python": "/usr/bin/env", "/opt/a/lib64": "lib"}}
    boot(folder, "", [(f"{folder}/python", "/opt/a/config", False)], SYSTEM | first)
    look = "print(os.listdir(root + '/opt/a'), open(root + '/opt/a/python').read())"
    binds = [(f"{folder}/python", "/opt/a/python", False)]
    assert boot(folder, look, binds, SYSTEM | {"installation": ["/opt/a/python"]}).strip() == "['python'] new"


def test_links_are_resolved_inside_the_root(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    for name, target in (("a/absolute", "/b"), ("b", "../../a/c"), ("loop", "/loop")):
        (tmp_path / name).symlink_to(target)
    assert resolve_in_root(str(tmp_path), "/a//absolute/../new/") == "/a/new"
    with pytest.raises(OSError, match="Too many levels"):
        resolve_in_root(str(tmp_path), "/loop")


@pytest.mark.parametrize(
    "target", ["/proc", "/proc/sys", "/sys", "/sys/fs/cgroup/cpu", "/sys/new", "/dev", "/dev/new"]
)
def test_mounts_that_cannot_work_are_rejected(target: str) -> None:
    config = ClusterConfig("c", nodes=(NodeConfig("n", 1, 1, 1, mounts=(Mount("/srv", target),)),))
    with pytest.raises(preflight.PreflightError, match=f"node n: cannot mount /srv at {target}, "):
        preflight.check_mounts(config)


@pytest.mark.parametrize(
    ("source", "target"),
    [
        ("/var/run", "/var/run/"),
        ("/srv", "/run"),
        ("/run/containerd", "/var/run/containerd"),
        ("/var/run/containerd/containerd.sock", "/run/containerd/containerd.sock"),
        ("/run/argosy", "/run/argosy"),
    ],
)
def test_mounts_that_replace_the_nodes_runtime_files_are_rejected(source: str, target: str) -> None:
    config = ClusterConfig("c", nodes=(NodeConfig("n", 1, 1, 1, mounts=(Mount(source, target),)),))
    with pytest.raises(preflight.PreflightError, match="the node's own runtime files"):
        preflight.check_mounts(config)


@pytest.mark.root
def test_an_existing_node_boots_without_the_hosts_run_directory(folder: Path) -> None:
    binds = [("/var/run", "/var/run", True), (str(folder), "/run/containerd", True)]
    skipped, names = boot(folder, "print(sorted(os.listdir(root + '/run')))", binds).splitlines()
    assert skipped.startswith("cannot mount /var/run at /run")
    assert names == "['containerd', 'lock', 'netns']"


def test_mount_points_created_on_the_host_are_removed_with_the_last_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Mount points stay while another node uses them; that node removes them later."""
    monkeypatch.setattr(Layout, "state_dir", property(lambda self: str(tmp_path / self.name)))
    clusters = ["one", "two"]
    monkeypatch.setattr(mount_leftovers.cluster, "list_clusters", lambda: clusters)
    (tmp_path / "lib").mkdir()
    for name, path in (("one", "lib/kubelet/deep"), ("two", "lib/kubelet"), ("two", "log")):
        folder = Path(Layout(name).node_dir("n"))
        folder.mkdir(parents=True, exist_ok=True)
        MountPointRecorder(f"{folder}/{MountPointRecorder.RECORD_FILE}").ensure_directory(str(tmp_path / path))
    mount_leftovers.remove_mount_points(Layout("one"))
    assert (tmp_path / "lib/kubelet/deep").is_dir()
    clusters.remove("one")
    (tmp_path / "log/used").touch()
    mount_leftovers.remove_mount_points(Layout("two"))
    assert os.listdir(tmp_path / "lib") == [] and os.listdir(tmp_path / "log") == ["used"]


def test_pod_data_under_a_joined_nodes_old_var_stays_visible(tmp_path: Path) -> None:
    """The first release kept all of /var there. Later releases keep only the node's private directories."""
    for path in ("lib/kubelet", "lib/database", "log/pods", "data/deep", ".root/etc"):
        (tmp_path / path).mkdir(parents=True)
    (tmp_path / "run").symlink_to("/run")
    assert list_private_var_dirs(str(tmp_path)) == ["data", "lib/database", "lib/kubelet", "log/pods"]


def test_truncated_checkpoint_does_not_prevent_the_next_boot(tmp_path: Path) -> None:
    note = tmp_path / "written.json"
    note.write_text('["/etc/hosts", "/etc/hostn')
    remove_stale_files(str(tmp_path), str(note), ["/etc/hosts"])
    assert note.read_text() == '["/etc/hosts"]'


@pytest.mark.root
def test_whiteouts_go_from_hidden_directories_and_stay_in_shown_ones(tmp_path: Path) -> None:
    for name in ("usr/bin", "usr/src/app"):
        (tmp_path / "upper" / name).mkdir(parents=True)
        os.mknod(tmp_path / "upper" / name / "deleted", stat.S_IFCHR, 0)
    host_files._remove_whiteouts({"system_dirs": ["/usr"], "hidden_dirs": ["/usr/src"]}, str(tmp_path))
    assert list(tmp_path.rglob("deleted")) == [tmp_path / "upper/usr/bin/deleted"]

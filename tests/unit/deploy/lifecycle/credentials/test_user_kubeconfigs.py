"""Test that a cluster's context is added to the invoking user's kubeconfigs, including under `sudo`."""

import os
import pwd
import shutil
import stat
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from argosy._base import well_known
from argosy.deploy.lifecycle.credentials import kubeconfig, user_kubeconfigs
from argosy.deploy.spec.layout import Layout
from tests.unit.deploy.lifecycle.kubeconfig_content import OWN, build_kubeconfig


@pytest.fixture(autouse=True)
def identity(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_kubeconfigs, "identify", lambda _layout: OWN)


def test_kubeconfig_path_list_is_resolved_as_kubectl_does(tmp_path: Path) -> None:
    missing, there, other = (tmp_path / name for name in ("missing", "there", "other"))
    environment = {"KUBECONFIG": f":{missing}:{there}:{other}:"}
    assert well_known.kubeconfig_write_path(environment) == str(other), "none is there: the last"
    there.write_text("")
    other.write_text(yaml.safe_dump(build_kubeconfig("argosy")))
    user_kubeconfigs.merge(environment, build_kubeconfig("argosy"))
    assert yaml.safe_load(there.read_text())["current-context"] == "argosy"
    user_kubeconfigs.remove_cluster_context(environment, Layout("argosy"))
    assert not list(tmp_path.iterdir()), "and it is taken out of all of them"


def test_stale_kubectl_discovery_cache_is_removed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_kubeconfigs, "build_admin_kubeconfig", lambda name, *_: build_kubeconfig(name))
    monkeypatch.setattr(user_kubeconfigs, "write_private", lambda *_: None)
    cache = tmp_path / ".kube" / "cache" / "discovery"
    for name in ("127.0.0.1_6443", "127.0.0.1_6444"):
        (cache / name / "apps").mkdir(parents=True)
    user_kubeconfigs.add_cluster_context({"HOME": str(tmp_path)}, Layout("argosy"), "https://127.0.0.1:6443")
    assert [path.name for path in cache.iterdir()] == ["127.0.0.1_6444"]


def test_down_names_the_context_from_before_the_first_start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_kubeconfigs, "build_admin_kubeconfig", lambda name, *_: build_kubeconfig(name))
    layout = SimpleNamespace(name="argosy", kubeconfigs_file=str(tmp_path / "kubeconfigs.json"))
    file = tmp_path / "config"
    environment = {"KUBECONFIG": str(file), "HOME": str(tmp_path)}
    file.write_text(yaml.safe_dump(build_kubeconfig("my prod")))
    for _ in ("up", "start"):
        user_kubeconfigs.add_cluster_context(environment, layout, "https://127.0.0.1:6443")
    assert "`kubectl config use-context 'my prod'`" in user_kubeconfigs.describe_earlier_context(environment, layout)
    assert len(user_kubeconfigs._known(layout)) == 1
    merged = yaml.safe_load(file.read_text())
    for changed in ({"current-context": "my prod"}, {"contexts": merged["contexts"][1:]}):
        file.write_text(yaml.safe_dump(merged | changed))
        assert not user_kubeconfigs.describe_earlier_context(environment, layout)


@pytest.fixture
def sudoer(monkeypatch: pytest.MonkeyPatch) -> Iterator[pwd.struct_passwd]:
    """Yield a non-root user with an accessible home directory."""
    if os.geteuid() != 0:
        pytest.skip("only root can be somebody else")
    home = tempfile.mkdtemp(prefix="argosy-home-")
    os.chown(home, 65534, 65534)
    user = pwd.struct_passwd(("anna", "x", 65534, 65534, "", home, "/bin/sh"))
    monkeypatch.setattr(pwd, "getpwuid", lambda uid: {65534: user}[uid])
    yield user
    shutil.rmtree(home)


def test_sudo_user_gets_the_context_too(sudoer: pwd.struct_passwd, tmp_path: Path) -> None:
    environment = {"HOME": str(tmp_path), "SUDO_UID": "65534"}
    user_kubeconfigs.merge(environment, build_kubeconfig("argosy"))
    theirs = Path(sudoer.pw_dir, ".kube", "config")
    for file in (theirs, tmp_path / ".kube" / "config"):
        assert yaml.safe_load(file.read_text())["current-context"] == "argosy"
    assert (theirs.stat().st_uid, theirs.parent.stat().st_uid, stat.S_IMODE(theirs.stat().st_mode)) == (
        65534,
        65534,
        0o600,
    )
    user_kubeconfigs.remove_cluster_context(environment, Layout("argosy"))
    assert [list(folder.iterdir()) for folder in (Path(sudoer.pw_dir), tmp_path)] == [[], []]


def test_sudo_with_preserved_home_keeps_the_users_ownership(sudoer: pwd.struct_passwd) -> None:
    user_kubeconfigs.merge({"HOME": sudoer.pw_dir, "SUDO_UID": "65534"}, build_kubeconfig("argosy"))
    assert Path(sudoer.pw_dir, ".kube", "config").stat().st_uid == 65534


def test_root_does_not_follow_the_sudo_users_symlink(sudoer: pwd.struct_passwd, tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("token: hidden")
    secret.chmod(0o600)
    folder = Path(sudoer.pw_dir, ".kube")
    folder.mkdir()
    os.chown(folder, 65534, 65534)
    (folder / "config").symlink_to(secret)
    with pytest.raises(kubeconfig.KubeconfigError, match=r"the kubeconfig of anna: .*Permission denied"):
        user_kubeconfigs.merge({"HOME": str(tmp_path), "SUDO_UID": "65534"}, build_kubeconfig("argosy"))
    assert secret.read_text() == "token: hidden"


@pytest.mark.parametrize(
    "environment",
    [{}, {"SUDO_UID": "0"}, {"SUDO_UID": "x"}, {"SUDO_UID": "7"}, {"SUDO_UID": "65534", "KUBECONFIG": "/a"}],
)
def test_sudo_users_kubeconfig_is_skipped_when_not_applicable(
    sudoer: pwd.struct_passwd, environment: dict[str, str]
) -> None:
    assert user_kubeconfigs.get_sudo_user(environment) is None


def test_explicit_kubeconfig_under_sudo_is_the_only_one_and_user_owned(
    sudoer: pwd.struct_passwd, tmp_path: Path
) -> None:
    file = Path(sudoer.pw_dir, "named")
    environment = {"HOME": str(tmp_path), "SUDO_UID": str(sudoer.pw_uid), "KUBECONFIG": str(tmp_path / "other")}
    environment[well_known.KUBECONFIG_ENV_VAR] = str(file)
    user_kubeconfigs.merge(environment, build_kubeconfig("argosy"))
    assert file.stat().st_uid == sudoer.pw_uid
    assert (list(file.parent.iterdir()), list(tmp_path.iterdir())) == ([file], [])
    user_kubeconfigs.remove_cluster_context(environment, Layout("argosy"))
    assert not file.exists()


def test_sudo_user_is_told_about_a_renamed_entry(sudoer: pwd.struct_passwd) -> None:
    environment = {"HOME": sudoer.pw_dir, "SUDO_UID": "65534"}
    assert user_kubeconfigs.merge(environment, build_kubeconfig("argosy", ca="remote")) == []
    (note,) = user_kubeconfigs.merge(environment, build_kubeconfig("argosy"))
    assert sudoer.pw_dir in note and "kept as 'argosy-previous'" in note

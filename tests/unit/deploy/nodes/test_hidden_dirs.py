"""Test which directories count as homes, and that nodes get no more of them than Argosy's installation."""

from __future__ import annotations

import os
import pwd
import sys
from pathlib import Path

import pytest

from argosy.deploy.nodes import hidden_dirs


def test_homes_are_those_of_people_and_never_hold_the_system(monkeypatch: pytest.MonkeyPatch) -> None:
    accounts = {1000: "/mnt", 1001: "/", 1002: "/usr", 1003: "/var/lib", 1004: "/missing", 33: "/srv"}
    users = [pwd.struct_passwd(("user", "x", uid, uid, "", home, "")) for uid, home in accounts.items()]
    monkeypatch.setattr(pwd, "getpwall", lambda: users)
    monkeypatch.setenv("HOME", "/")
    assert hidden_dirs.list_homes() == sorted(map(os.path.realpath, ("/home", "/mnt", "/root")))


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(hidden_dirs, "OWN_DIRS", ())
    monkeypatch.setattr(hidden_dirs.importlib.util, "find_spec", lambda _: None)
    monkeypatch.setattr(hidden_dirs.programs, "find_program", lambda _: None)
    return tmp_path


def install(monkeypatch: pytest.MonkeyPatch, packages: Path, prefix: Path, base: Path) -> None:
    for directory in (packages, prefix / "bin", base / "bin"):
        directory.mkdir(parents=True, exist_ok=True)
    (base / "bin/python3").touch()
    monkeypatch.setattr(hidden_dirs, "IMPORT_ROOT", str(packages))
    for name, value in (("prefix", prefix), ("base_prefix", base), ("executable", prefix / "bin/python3")):
        monkeypatch.setattr(sys, name, str(value))


def test_a_python_behind_several_links_is_found(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install(monkeypatch, home / "project/venv/lib", home / "project/venv", home / "pythons/3.12.1")
    links = {home / "pythons/3.12": "3.12.1", home / "bin/python3": f"{home}/pythons/3.12/bin/python3"}
    (home / "bin").mkdir()
    for link, target in {**links, home / "project/venv/bin/python3": "../../../bin/python3"}.items():
        link.symlink_to(target)
    found = hidden_dirs.find_installation([str(home)])
    assert found.paths == [f"{home}/project/venv", f"{home}/pythons/3.12.1"]
    assert found.links == {str(link): target for link, target in links.items()}


@pytest.mark.parametrize("prefix", ["", ".local"])
def test_a_prefix_that_has_the_users_data_is_not_shown_whole(
    prefix: str, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(monkeypatch, home / prefix / "lib/site-packages", home / prefix, home / prefix)
    (home / prefix / "share").mkdir()
    assert hidden_dirs.find_installation([str(home)]).paths == [str(home / prefix / name) for name in ("bin", "lib")]

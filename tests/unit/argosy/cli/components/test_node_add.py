"""`argosy node add` rejects bad labels, taints and mounts before it looks for the cluster."""

import os

import pytest

from argosy.cli.components import node
from argosy.deploy.config.checks import parse_mount
from argosy.deploy.spec.cluster import Mount


def test_a_mount_gets_absolute_and_normal_paths() -> None:
    assert parse_mount("data/://mnt/./in/:ro") == Mount(os.path.abspath("data"), "/mnt/in", read_only=True)
    assert parse_mount("/a:/b:rw") == parse_mount("/a:/b") == Mount("/a", "/b")


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        *(({"mounts": [text]}, "expected HOST_PATH") for text in ("", "/a", ":/b", "/a:b", "/a:/b:", "/a:/b:RO")),
        ({"mounts": ["/a:/b/.."]}, "root cannot be replaced"),
        ({"mounts": ["/a:/c", "/b:/c/"]}, "/c is given more than once"),
        ({"labels": ["a"]}, "expected KEY=VALUE"),
        ({"labels": ["a=1,b=2"]}, "label 'a=1,b=2'"),
        ({"labels": ["a=1", "a=2"]}, "a is given more than once"),
        ({"taints": ["a=1:noschedule"]}, "EFFECT is one of"),
        ({"taints": ["a=1:NoSchedule", "a:NoSchedule"]}, "a:NoSchedule is given more than once"),
    ],
)
def test_bad_settings_are_rejected(flags: dict[str, list[str]], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        node.add(name="absent", **flags)

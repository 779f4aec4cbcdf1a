"""Tests for translating Container Device Interface (CDI) devices into CRI container settings."""

import json
import os
from pathlib import Path

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.runtime import cdi
from argosy.node_agent.runtime import interface as rt
from argosy.node_agent.runtime.cri_convert import container_config_to_proto


def write_cdi_spec(file: Path, common: JsonObject | None = None, **devices: JsonObject) -> None:
    listed = [{"name": name, "containerEdits": edits} for name, edits in devices.items()]
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps({"kind": "example.com/gpu", "devices": listed, "containerEdits": common}))


def inject(folder: Path, *names: str) -> rt.ContainerConfig:
    wanted = [f"example.com/gpu={name}" for name in names]
    config = rt.ContainerConfig("c", 0, "image", "image", env=[("OWN", "1"), ("GPU", "none")], cdi_devices=wanted)
    return cdi.inject_devices(config, [str(folder / "etc"), str(folder / "run")])


def test_edits_of_the_file_and_of_each_device_reach_the_runtime(tmp_path: Path) -> None:
    library = {"hostPath": str(tmp_path), "containerPath": "/lib/gpu", "options": ["ro", "bind"]}
    node = {"path": "/dev/gpu0", "hostPath": "/dev/null", "major": 1, "minor": 3, "permissions": "rw"}
    write_cdi_spec(
        tmp_path / "etc/a.json",
        {"mounts": [library], "env": ["GPU=common"]},
        a={"env": ["GPU=a=1"], "deviceNodes": [node]},
        b={"additionalGids": [0, 44]},
        c={"env": ["UNUSED=1"]},
    )
    message = container_config_to_proto(inject(tmp_path, "a", "b", "a"))
    assert [(item.key, item.value) for item in message.envs] == [("GPU", b"a=1"), ("OWN", b"1")]
    assert [(item.container_path, item.readonly) for item in message.mounts] == [("/lib/gpu", True)]
    assert [(item.container_path, item.host_path, item.permissions) for item in message.devices] == [
        ("/dev/gpu0", "/dev/null", "rw")
    ]
    assert list(message.linux.security_context.supplemental_groups) == [44]
    assert not message.CDI_devices


def test_the_later_folder_wins_and_a_broken_file_harms_no_other(tmp_path: Path) -> None:
    write_cdi_spec(tmp_path / "etc/a.json", a={"env": ["GPU=static"]})
    write_cdi_spec(tmp_path / "run/other.json")
    (tmp_path / "run/broken.yaml").write_text("{[")
    text = "\ufeffkind: example.com/gpu\r\ndevices:\r\n- name: a\r\n  containerEdits: {env: [GPU=dynamic]}\r\n"
    (tmp_path / "run/a.yaml").write_bytes(text.encode())
    assert dict(inject(tmp_path, "a").env)["GPU"] == "dynamic"
    with pytest.raises(rt.RuntimeFailure, match=r"unresolvable CDI devices example\.com/gpu=b; .*broken\.yaml"):
        inject(tmp_path, "b")


def test_device_defined_twice_in_one_directory_is_rejected(tmp_path: Path) -> None:
    write_cdi_spec(tmp_path / "run/a.json", a={})
    write_cdi_spec(tmp_path / "run/b.json", a={})
    with pytest.raises(rt.RuntimeFailure, match="is described by both"):
        inject(tmp_path, "a")


@pytest.mark.parametrize(
    ("edits", "complaint"),
    [
        ({"hooks": [{"hookName": "createContainer", "path": "/bin/true"}]}, "containerEdits.hooks is not supported"),
        ({"mounts": [{"hostPath": "tmpfs", "containerPath": "/t", "type": "tmpfs"}]}, "a mount of type tmpfs"),
        ({"mounts": [{"hostPath": "/", "containerPath": "/t", "options": ["noexec"]}]}, "the mount option noexec"),
        ({"mounts": [{"hostPath": "/no/such", "containerPath": "/t"}]}, "No such file"),
        ({"deviceNodes": [{"path": "/dev/null", "major": 195}]}, "major differs from that of /dev/null"),
        ({"env": ["GPU"]}, 'invalid environment variable "GPU"'),
        ({"mounts": [{}]}, "malformed"),
    ],
)
def test_edits_that_cri_cannot_express_are_rejected(tmp_path: Path, edits: JsonObject, complaint: str) -> None:
    write_cdi_spec(tmp_path / "etc/a.json", a=edits)
    with pytest.raises(rt.RuntimeFailure, match=complaint):
        inject(tmp_path, "a")


def test_runtimes_that_know_cdi_get_the_names() -> None:
    assert not cdi.has_native_support("containerd", "1.6.20~ds1") and not cdi.has_native_support(
        "containerd", "v1.7.2"
    )
    assert cdi.has_native_support("containerd", "v2.0.0") and cdi.has_native_support("cri-o", "1.33.0")
    config = rt.ContainerConfig("c", 0, "image", "image", cdi_devices=["example.com/gpu=a"])
    assert [item.name for item in container_config_to_proto(config).CDI_devices] == ["example.com/gpu=a"]


@pytest.mark.skipif(os.geteuid() != 0, reason="makes a device file")
def test_a_device_node_that_is_known_by_its_numbers_alone(tmp_path: Path) -> None:
    node = {"path": "/no/such/device", "type": "c", "major": 1, "minor": 5, "fileMode": 0o640}
    spec = {"kind": "example.com/gpu", "devices": [{"name": "a", "containerEdits": {"deviceNodes": [node]}}]}
    (tmp_path / "spec.json").write_text(json.dumps(spec))
    config = rt.ContainerConfig("main", 0, "i", "i", cdi_devices=["example.com/gpu=a"])
    for _ in range(2):
        (device,) = cdi.inject_devices(config, [str(tmp_path)]).devices
        found = os.stat(device.host_path)
        assert (device.container_path, found.st_rdev, found.st_mode) == (node["path"], os.makedev(1, 5), 0o20640)

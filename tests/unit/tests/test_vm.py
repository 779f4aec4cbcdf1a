"""The VM of `make test-host` uses KVM where it can."""

from pathlib import Path

import pytest

from tests.host.vm import build_qemu_command


@pytest.mark.parametrize(
    ("create", "expected"),
    [
        pytest.param(Path.touch, "-accel kvm -cpu host", id="usable"),
        pytest.param(Path.exists, "-accel tcg,thread=multi -cpu Nehalem", id="absent"),
        pytest.param(Path.mkdir, "-accel tcg,thread=multi -cpu Nehalem", id="cannot be opened"),
    ],
)
def test_the_cpu_is_emulated_only_without_kvm(tmp_path: Path, create, expected: str) -> None:
    create(tmp_path / "kvm")
    assert " ".join(build_qemu_command(tmp_path / "kvm")) == f"qemu-system-x86_64 -machine q35 {expected}"

"""A start succeeds only after each node's kubelet has reported a sandbox that started."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from argosy.deploy.nodes import node, sandbox_check
from argosy.deploy.spec.layout import Layout


def wait(monkeypatch: pytest.MonkeyPatch, *outcomes: tuple[str, int] | None) -> None:
    left = [item and {"problem": item[0], "failures": item[1]} for item in outcomes]
    monkeypatch.setattr(sandbox_check, "read_check_result", lambda _root: left.pop(0) if left else None)
    asyncio.run(sandbox_check.wait_for_sandboxes(Layout("unit"), ["a"], lambda: {"a": 1}, 5.0 if outcomes else 0.05))
    assert not left


def test_only_a_new_failure_ends_the_start(monkeypatch: pytest.MonkeyPatch) -> None:
    wait(monkeypatch, None, ("broken", 7), ("broken", 7), ("", 7))
    with pytest.raises(
        sandbox_check.SandboxCheckError, match=r"a can run no pod: broken\nThis machine has .*containerd"
    ):
        wait(monkeypatch, ("broken", 7), ("broken", 8))
    with pytest.raises(sandbox_check.SandboxCheckError, match="a did not start a pod sandbox within"):
        wait(monkeypatch)


def test_a_node_that_an_earlier_release_booted_is_not_waited_for(tmp_path: Path) -> None:
    services = Path(f"{tmp_path}{node.SERVICES_FILE}")
    assert sandbox_check.read_check_result(str(tmp_path)) is None
    services.parent.mkdir(parents=True)
    services.write_text(f'["--sandbox-check-file", "{node.SANDBOX_CHECK_FILE}"]')
    assert sandbox_check.read_check_result(str(tmp_path)) is None
    services.write_text('["--node-name", "a"]')
    assert sandbox_check.read_check_result(str(tmp_path)) == {"problem": ""}

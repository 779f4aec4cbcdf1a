"""Tests how credentials are reloaded, and how a plugin is started. The plugin's process is simulated."""

import asyncio
import json
import math
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from argosy import ApiError
from argosy._sdk.config import exec_plugin
from argosy._sdk.config.credentials import Credential, CredentialSource
from argosy._sdk.config.server import ExecConfig, UserConfig
from tests.support.clock import ManualClock
from tests.support.scene import scene, virtual_time


@pytest.fixture
def popen(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Return the function that stands in for starting a plugin, which prints a token."""
    printed = json.dumps({"apiVersion": "v1", "status": {"token": " a "}}).encode()
    fake = Mock(return_value=Mock(returncode=0, communicate=Mock(return_value=(printed, None))))
    monkeypatch.setattr(subprocess, "Popen", fake)
    monkeypatch.setattr(asyncio, "to_thread", lambda work, **options: asyncio.sleep(1, work(**options)))
    return fake


@pytest.mark.parametrize(
    ("mode", "terminals", "is_interactive"),
    [("Never", [0], False), ("IfAvailable", [0], True), ("Always", [0], True), ("IfAvailable", [1, 2], False)],
)
@scene(virtual_time)
async def test_a_plugin_gets_standard_input_only_if_that_is_a_terminal_which_it_may_use(
    *, mode: str, terminals: list, is_interactive: bool, popen: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "isatty", terminals.__contains__)
    monkeypatch.setattr(sys, "stdin", Mock())
    result = await exec_plugin.run(ExecConfig("./login", [], {}, "v1", mode))
    assert (result.token, result.expires_at_s) == ("a", math.inf)
    options = popen.call_args.kwargs
    assert json.loads(options["env"]["KUBERNETES_EXEC_INFO"])["spec"] == {"interactive": is_interactive}
    assert options["stdin"] == (None if is_interactive else subprocess.DEVNULL)
    popen.return_value.communicate.assert_called_once_with(timeout=300)


@pytest.mark.parametrize(
    ("printed", "expires_at_s"),
    [
        (b"apiVersion: v1\nstatus:\n  token: 0123\n  expirationTimestamp: 1970-01-01T00:01:00Z\n", 60),
        (b"---\r\napiVersion: v1\r\nstatus: {token: '0123'}\r\n---\r\nignored\r\n", math.inf),
        ('{"apiVersion": "v1", "status": {"token": "0123"}}'.encode("utf-16"), math.inf),
        (
            b'{"apiVersion": "v1", "status": {"token": "0123", "expirationTimestamp": "0001-01-01T00:00:00Z"}}',
            math.inf,
        ),
    ],
)
@scene(virtual_time)
async def test_a_plugin_may_print_yaml_another_encoding_or_an_unset_time(
    *, printed: bytes, expires_at_s: float, popen: Mock
) -> None:
    popen.return_value.communicate.return_value = (printed, None)
    result = await exec_plugin.run(ExecConfig("./login", [], {}, "v1", "Never"))
    assert (result.token, result.expires_at_s) == ("0123", expires_at_s)


@scene(virtual_time)
async def test_requests_share_one_run_of_a_plugin_and_its_failure(*, popen: Mock) -> None:
    source = CredentialSource(UserConfig(exec=ExecConfig("./login", [], {}, "v1", "Never")), ManualClock())
    await source.close()
    first, second = await asyncio.gather(source.current(), source.current())
    assert first is second is source.cached() and popen.call_count == 1
    assert (await source.replace(Credential("older")), popen.call_count) == (True, 1)
    assert (await source.replace(first), popen.call_count) == (False, 2)
    popen.side_effect = FileNotFoundError
    with pytest.raises(ApiError, match="was not found; install it"):
        await source.replace(first)


@scene(virtual_time)
async def test_a_certificate_and_key_in_rotation_keep_their_previous_content(*, tmp_path: Path) -> None:
    user = UserConfig("", "", b"c1", str(tmp_path / "certificate"), b"k1", str(tmp_path / "key"))
    clock = ManualClock()
    source = CredentialSource(user, clock)
    for name, content, used in [("key", "", "c1k1"), ("certificate", "c2", "c2k1"), ("key", "k2", "c2k2")]:
        (tmp_path / name).write_text(content)
        clock.time_s += 10
        credential = await source.current()
        assert credential.certificate + credential.key == used.encode()


@pytest.mark.parametrize("token", ["é", "a\tb"])
@scene(virtual_time)
async def test_a_token_must_fit_in_a_header(*, token: str) -> None:
    with pytest.raises(ApiError, match="a header cannot carry") as caught:
        await CredentialSource(UserConfig(token), ManualClock()).current()
    assert caught.value.code == 401

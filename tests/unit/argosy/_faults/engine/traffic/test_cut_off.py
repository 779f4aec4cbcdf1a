"""Test the run of a `--traffic` command that is cut off from the application."""

import asyncio
import os
import socket
import sys

import pytest

from argosy._faults.engine.traffic.network.cut_off import passes_without_network
from argosy.deploy.linux import netns


@pytest.mark.parametrize(("call", "passes"), [("connect", False), ("connect_ex", True)])
def test_only_a_command_that_ignores_errors_passes(call: str, passes: bool) -> None:
    if os.geteuid() or not netns.succeeds_in_new_namespace(["true"]):
        pytest.skip("this process cannot create a network namespace")
    with socket.create_server(("127.0.0.1", 0)) as server:
        words = [sys.executable, "-c", f"import socket; socket.socket().{call}({server.getsockname()})"]
        assert asyncio.run(passes_without_network(words, os.environ, 60.0)) is passes

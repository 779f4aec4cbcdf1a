from pathlib import Path

import pytest

from tests.unit.argosy._sdk.transport.scripted_server import ScriptedServer


@pytest.fixture
def server(tmp_path: Path) -> ScriptedServer:
    return ScriptedServer(tmp_path)

"""Test the errors of stress workers."""

from pathlib import Path

import pytest

from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.stress import _set_oom_score


def test_an_oom_score_that_the_kernel_refuses_names_the_capability(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr(Path, "write_text", refuse)
    with pytest.raises(OSError, match="oomScoreAdj -1000 needs CAP_SYS_RESOURCE"):
        _set_oom_score(1, Injection("oom", {"memoryStress": {"size": "10G", "oomScoreAdj": -1000}}))

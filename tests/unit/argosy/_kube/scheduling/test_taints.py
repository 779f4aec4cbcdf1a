"""Test parsing taints from command-line flags."""

import pytest

from argosy._kube.scheduling.taints import parse_taint


def test_a_taint_has_a_key_an_effect_and_perhaps_a_value() -> None:
    assert parse_taint("gpu=yes:NoSchedule") == {"key": "gpu", "value": "yes", "effect": "NoSchedule"}
    assert parse_taint("gpu=:NoExecute") == {"key": "gpu", "value": "", "effect": "NoExecute"}
    assert parse_taint("gpu:NoExecute") == {"key": "gpu", "effect": "NoExecute"}


@pytest.mark.parametrize("text", ["", "gpu", "gpu=yes", "gpu:", ":NoSchedule", "=yes:NoSchedule"])
def test_invalid_taint_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"invalid taint .*: expected KEY=VALUE:EFFECT"):
        parse_taint(text)

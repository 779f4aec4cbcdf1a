"""Tests for environment variables read from files that containers wrote."""

import asyncio

import pytest

from argosy.node_agent.pod_spec.env_file import read_variable
from argosy.node_agent.pod_spec.environment import PodRuntimeInfo, build_environment
from tests.unit.node_agent.node_world import make_pod

SURROUNDINGS = PodRuntimeInfo(("10.244.1.2",), ("10.77.3.1",), {"cpu": "4", "memory": "8Gi"}, ())
FILE = """# settings
  ONE='1'  # the first
EMPTY= 'x'
LINES='a = "b"
$(C)\\n'
ONE='2'
"""


@pytest.mark.parametrize(
    ("key", "value"), [("ONE", "1"), ("EMPTY", ""), ("LINES", 'a = "b"\n$(C)\\n'), ("ABSENT", None)]
)
def test_variables_from_files(key: str, value: str | None) -> None:
    """As in upstream's `ParseEnv`, values are literal and $(NAME) is not expanded."""
    assert read_variable(FILE, key) == value
    reference = {"volumeName": "v", "path": "x", "key": key, "optional": True}
    container = {"name": "main", "env": [{"name": "A", "valueFrom": {"fileKeyRef": reference}}]}

    async def lookup(kind: str, namespace: str, name: str) -> None:
        return None

    found = asyncio.run(build_environment(make_pod(), container, SURROUNDINGS, lookup, lambda *_: FILE.encode()))
    assert dict(found).get("A") == value


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("A", "at line 1: missing '='"),
        ("\n='1'", "at line 2: empty variable name"),
        ("A ='1'", "at line 1: whitespace before '=' is not allowed"),
        ("A=1", "at line 1: value must be enclosed in single quotes"),
        ("A='1' B='2'", "at line 1: unexpected content after closing quote"),
        ("B=''\nA='1\n\n", "starting at line 2: unclosed single quote"),
    ],
)
def test_files_of_variables_that_are_broken(text: str, why: str) -> None:
    with pytest.raises(ValueError) as caught:  # its whole text is compared
        read_variable(text, "X")
    assert str(caught.value) == f"invalid environment variable format {why}"

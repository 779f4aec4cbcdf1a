"""Test that the SDK's guides quote the examples exactly, and that the examples stay short."""

import pytest

from tests.root import ROOT

GUIDES = [*(ROOT / "docs/sdk").glob("*.md"), ROOT / "docs/guides/testing/pytest.md"]
PAGE = "".join(guide.read_text(encoding="utf-8") for guide in GUIDES)


@pytest.mark.parametrize(
    ("name", "lines"),
    [
        ("website_operator.py", 40),
        ("watching.py", 15),
        ("batch.py", 20),
        ("test_chaos.py", 15),
    ],
)
def test_an_example_is_quoted_as_it_is(name: str, lines: int) -> None:
    text = (ROOT / "deploy" / "examples" / "sdk" / name).read_text(encoding="utf-8")
    assert f"`examples/sdk/{name}`:\n\n```python\n{text}```\n" in PAGE
    assert sum(1 for line in text.splitlines() if line.strip()) <= lines

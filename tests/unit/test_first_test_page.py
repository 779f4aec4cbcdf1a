"""The tutorial docs/getting-started/first-test.md quotes its example exactly, and the example stays short."""

from tests.root import ROOT


def test_the_tutorial_quotes_the_example_test() -> None:
    page = (ROOT / "docs/getting-started/first-test.md").read_text(encoding="utf-8")
    example = (ROOT / "deploy/examples/sdk/test_website.py").read_text(encoding="utf-8")
    assert f"`examples/sdk/test_website.py`:\n\n```python\n{example}```\n" in page
    assert sum(1 for line in example.splitlines() if line.strip()) <= 20

"""Reads the manual's two pages of differences from Kubernetes."""

from tests.root import ROOT

PAGE = ROOT / "docs/reference/differences.md"
FURTHER_PAGE = PAGE.with_name("further-differences.md")


def read_documented() -> str:
    """Return the text of every documented difference."""
    return "\n".join(page.read_text(encoding="utf-8") for page in (PAGE, FURTHER_PAGE)).replace("\\|", "|")

"""Every feature in the manual's list has an end-to-end test that `make test` runs."""

import re

import pytest
import yaml

from tests.e2e.cluster.test_docs import PAGES
from tests.root import ROOT

E2E = ROOT / "tests" / "e2e"
TESTS = yaml.safe_load((E2E / "features.yaml").read_text())


def runs_by_default(source: str, name: str) -> bool:
    """Return whether a module has this test, and no marker keeps all of its cases out of `make test`."""
    blocks = [block for block in source.split("\n\n\n") if re.search(rf"^def {name}\(", block, re.MULTILINE)]
    markers = re.findall(r"^pytestmark = (\[[^\]]*|.*)", source, re.MULTILINE)
    markers += re.findall(r"^@([\w.]+)", "".join(blocks), re.MULTILINE)
    return bool(blocks) and not re.search(r"mark\.(soak|upstream|skip|xfail)\b", " ".join(markers))


def test_every_feature_names_a_test() -> None:
    page = (ROOT / "docs/reference/features.md").read_text()
    tables = re.findall(r"^\| (?:Feature \| Notes|Tool \| Purpose) \|\n.*\n((?:\|.*\n)+)", page, re.MULTILINE)
    cells = [row.split("|")[1].strip() for table in tables for row in table.splitlines()]
    features = {re.sub(r"[\[`]|\]\(.*?\)", "", cell) for cell in cells}
    assert features == set(TESTS), "update tests/e2e/features.yaml"


def test_make_test_runs_the_named_tests() -> None:
    for feature, test in TESTS.items():
        file, _, name = test.partition("::")
        runs = runs_by_default((E2E / file).read_text(), name) if name else any(page.match(file) for page in PAGES)
        assert runs, f"`make test` does not run {test}, so name another test of {feature} in tests/e2e/features.yaml"


@pytest.mark.parametrize(
    "source",
    [
        "def test_b(): ...",
        "@pytest.mark.soak\n@other\ndef test_a(): ...",
        "pytestmark = [\n    pytest.mark.soak,\n]\n\n\ndef test_a(): ...",
    ],
)
def test_a_missing_or_soak_test_does_not_count(source: str) -> None:
    assert not runs_by_default(source, "test_a")

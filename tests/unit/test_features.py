"""Every feature in the manual's list has an end-to-end test. `tests/runner/selection.py` checks that CI runs it."""

import re

from tests.e2e.cluster.test_docs import PAGES
from tests.root import ROOT
from tests.support.features import read_feature_tests


def test_every_feature_names_a_test() -> None:
    page = (ROOT / "docs/reference/features.md").read_text()
    tables = re.findall(r"^\| (?:Feature \||Tool \| Purpose).*\n.*\n((?:\|.*\n)+)", page, re.MULTILINE)
    cells = [row.split("|")[1].strip() for table in tables for row in table.splitlines()]
    features = {re.sub(r"[\[`]|\]\(.*?\)", "", cell) for cell in cells}
    assert features == set(read_feature_tests()), "update tests/e2e/features.yaml"


def test_the_named_tests_and_the_commands_of_the_named_pages_exist() -> None:
    for feature, test in read_feature_tests().items():
        file, _, name = test.partition("::")
        if name:
            exists = f"\ndef {name}(" in (ROOT / "tests/e2e" / file).read_text()
        else:
            exists = any("\n$ " in page.read_text() for page in PAGES if page.match(file))
        assert exists, f"{test} tests nothing, so name another test of {feature} in tests/e2e/features.yaml"

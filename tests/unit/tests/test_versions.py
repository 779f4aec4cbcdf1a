"""`make test-versions` is not part of CI, so a test file that moves must not break it unnoticed."""

from tests.root import ROOT
from tests.runner import versions


def test_every_test_that_it_names_exists() -> None:
    paths = [versions.CLUSTER_TEST, *(f"tests/unit/{path}" for path in versions.UNIT_TESTS)]
    assert [path for path in paths if not (ROOT / path).exists()] == []

"""Test load balancer annotations."""

import pytest

from argosy._kube.objects import load_balancer


@pytest.mark.parametrize(("text", "number"), [("12", 12), ("", 0), ("-1", 0), ("²", 0)])
def test_observed_revision_tolerates_malformed_annotations(text: str, number: int) -> None:
    """Superscripts count as digits, but `int` rejects them."""
    assert (
        load_balancer.observed_revision(
            {"metadata": {"annotations": {load_balancer.OBSERVED_VERSION_ANNOTATION: text}}}
        )
        == number
    )

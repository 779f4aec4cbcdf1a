"""Tests for entering network namespaces."""

from pathlib import Path

import pytest

from argosy.deploy.linux import netns


def test_a_namespace_that_is_being_created_counts_as_missing(tmp_path: Path) -> None:
    """`argosy status` can run while the cluster's network is set up, and expects only this error."""
    (unmounted := tmp_path / "lan").touch()
    with pytest.raises(FileNotFoundError, match="lan"):
        netns.run_in_namespace(str(unmounted), lambda: None)
    with pytest.raises(FileNotFoundError, match="lan"), netns.enter_namespace(str(unmounted)):
        pass

"""Tests that a cluster keeps the behavior of the release that created it."""

import tomllib

import pytest

from argosy._kube import versions
from argosy._kube.kinds.apps import stateful_set
from argosy._kube.versions import FeatureSet, releases, table
from tests.root import ROOT

GATES = ("MaxUnavailableStatefulSet", "PodLogsQuerySplitStreams", "AggregatedDiscoveryRemoveBetaType")


def test_the_release_is_that_of_the_package() -> None:
    assert tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"] == versions.RELEASE


def test_rows_have_their_own_names_and_apply_to_new_clusters() -> None:
    assert releases.RELEASE_CHANGES.keys().isdisjoint({*table.GATES, *table.CHANGES})
    assert releases.changes_after(versions.RELEASE) == {}
    assert {name for row in releases.RELEASE_CHANGES.values() for name, _ in row.earlier_gates} <= table.GATES.keys()


@pytest.mark.parametrize(
    ("release", "is_early"), [("0.1.0", True), ("0.4.0", True), ("0.5.0", False), ("0.10.0.dev1", False)]
)
def test_early_clusters_have_three_more_features(release, is_early) -> None:
    features = FeatureSet("1.36", (), release)
    assert [features.enabled[name] for name in GATES] == [is_early, is_early, not is_early]
    assert (features.enabled["UpstreamGateDefaults"], features.switches) == (not is_early, ())


def test_only_early_clusters_switch_the_locked_gate() -> None:
    off, on = "AggregatedDiscoveryRemoveBetaType=false", "AggregatedDiscoveryRemoveBetaType=true"
    assert FeatureSet("1.36", [off], "0.4.0").switches == ()
    switched = FeatureSet("1.36", [on], "0.4.0")
    assert (switched.switches, switched.enabled[GATES[2]]) == ((on,), True)
    with pytest.raises(ValueError, match="locked"):
        FeatureSet("1.36", [off], "0.5.0")


@pytest.mark.usefixtures("emulate")
@pytest.mark.parametrize(("release", "expected"), [("0.4.0", None), ("0.5.0", 1)])
def test_stateful_sets_of_early_clusters_get_no_new_default(release, expected) -> None:
    versions.activate(FeatureSet("1.36", ["MaxUnavailableStatefulSet=true"], release))
    stateful_set.default(obj := {"metadata": {"name": "db"}, "spec": {}})
    assert obj["spec"]["updateStrategy"]["rollingUpdate"].get("maxUnavailable") == expected

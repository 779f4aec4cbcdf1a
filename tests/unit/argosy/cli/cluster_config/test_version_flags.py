"""Tests that a cluster keeps its Kubernetes version and gates, and passes them to its components."""

import tarfile

import pytest

from argosy import versions
from argosy.cli.cluster_config import changes, version_flags
from argosy.cli.cluster_config.up_options import UpOptions
from argosy.control_plane.scheduler.config import Config
from argosy.daemon import flags
from argosy.deploy.join import cluster_info
from argosy.deploy.spec.cluster import ClusterConfig, parse_config
from tests.root import ROOT

GATE = "MaxUnavailableStatefulSet=true"


@pytest.fixture
def stored() -> ClusterConfig:
    with tarfile.open(ROOT / "tests/stored/config-8.tar.xz") as archive:
        return parse_config(archive.extractfile("cluster.json").read())


@pytest.mark.usefixtures("emulate")
def test_stored_version_reaches_a_component(stored, monkeypatch) -> None:
    monkeypatch.setattr("sys.argv", ["scheduler", "--api-servers=a:1", *stored.feature_flags])
    flags.parse(Config, "scheduler", "")
    assert (versions.current().version, versions.current().switches) == ("1.33", (GATE,))


def test_defaults_leave_the_configuration_unchanged() -> None:
    config = version_flags.apply_to_new(ClusterConfig("a"), "v1.36.1", ["EnvFiles=true"])
    assert (config, config.feature_flags) == (ClusterConfig("a"), ())


def test_existing_cluster_rejects_only_a_change(stored) -> None:
    version_flags.check_unchanged(stored, "", None)
    version_flags.check_unchanged(stored, "1.33.9", [GATE, "ImageVolume=false"])
    with pytest.raises(ValueError, match=r"--kubernetes-version 1\.33, not 1\.36"):
        version_flags.check_unchanged(stored, "1.36", None)
    with pytest.raises(ValueError, match="different --feature-gates"):
        version_flags.check_unchanged(stored, "", ["ImageVolume=true"])


def test_a_cluster_from_before_versions_still_starts_with_its_file(stored, capsys) -> None:
    options = UpOptions(kubernetes_version="1.34", feature_gates=[GATE])
    assert changes.keep_default_version(ClusterConfig("a"), options) == UpOptions()
    assert "--kubernetes-version 1.36, not 1.34" in capsys.readouterr().out
    assert changes.keep_default_version(stored, options) == options


def test_joining_machines_read_the_version() -> None:
    info = cluster_info.ClusterInfo("", "", (), "", "", "", kubernetes_version="1.33", feature_gates=(GATE,))
    assert cluster_info.parse_config_map(cluster_info.build_config_map(info)) == info

"""Tests for resolving versions and feature gates."""

import pytest

from argosy._kube.versions import VERSIONS, FeatureSet
from argosy._kube.versions.table import FIXED_GATES, GATES


@pytest.mark.parametrize("text", ["1.34", "v1.34", "V1.34.7", " 1.34.x"])
def test_version_may_name_a_patch_release(text: str) -> None:
    assert FeatureSet(text).git_version == "v1.34.0"


@pytest.mark.parametrize("text", ["1.32", "1.38", "1.3", "1.340", "latest", "1.34.", " "])
def test_other_versions_are_rejected_with_the_choices(text: str) -> None:
    with pytest.raises(ValueError, match=r"choose from 1\.33, 1\.34, 1\.35, 1\.36, 1\.37"):
        FeatureSet(text)


@pytest.mark.parametrize("version", VERSIONS)
def test_every_gate_accepts_its_default(version: str) -> None:
    lifetimes = [(name, lifetime) for lifetime, names in FIXED_GATES.items() for name in names.split()]
    lifetimes += [(name, gate.lifetime) for name, gate in GATES.items()]
    assert len(dict(lifetimes)) == len(lifetimes), "a gate is listed twice"
    words = {name: dict(zip(VERSIONS, lifetime.split(), strict=True))[version] for name, lifetime in lifetimes}
    assert set(words.values()) <= {"-", "on", "off", "ON", "OFF"}
    features = FeatureSet(version, [f"{name}={word.lower() == 'on'}" for name, word in words.items()])
    assert (features.switches, features.enabled) == ((), FeatureSet(version).enabled)


def test_last_setting_wins_and_only_switches_are_kept() -> None:
    features = FeatureSet("1.34", ["ImageVolume=false, EnvFiles = TRUE,,", "ImageVolume=1,WatchList=true"])
    assert features.switches == ("EnvFiles=true", "ImageVolume=true")


def test_disabling_a_gate_disables_those_that_need_it() -> None:
    assert FeatureSet().enabled["RestartAllContainersOnContainerExits"]
    assert not FeatureSet("", ["ContainerRestartRules=false"]).enabled["RestartAllContainersOnContainerExits"]


@pytest.mark.parametrize(
    ("version", "setting", "reason"),
    [
        ("1.36", "imagevolume=false", "feature imagevolume; did you mean ImageVolume"),
        ("1.36", "EnvFiles", "'EnvFiles' is not NAME=true or NAME=false"),
        ("1.36", "ImageVolume=false", "ImageVolume is locked to true"),
        ("1.36", "GenericWorkload=true", "does not implement the feature GenericWorkload"),
        ("1.36", "OpportunisticBatching=false", "OpportunisticBatching cannot be disabled"),
        ("1.33", "EnvFiles=true", "EnvFiles does not exist yet"),
        ("1.35", "MutatingAdmissionPolicy=true", "use Kubernetes 1.36"),
        ("1.33", "DRAAdminAccess=true", "DRAAdminAccess also needs DynamicResourceAllocation"),
    ],
)
def test_switch_without_effect_is_rejected_by_name(version: str, setting: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        FeatureSet(version, [setting])


def test_a_field_exists_from_its_first_version_until_it_is_removed() -> None:
    field = "Device.nodeAllocatableResourceMappings"
    assert [version for version in VERSIONS if field not in FeatureSet(version).unknown_fields] == ["1.36"]

"""Tests for parsing a KubeSchedulerConfiguration and rejecting invalid ones."""

from pathlib import Path

import pytest

from argosy._base.config_file.documents import ConfigFileError
from argosy.control_plane.scheduler.config import Config
from argosy.control_plane.scheduler.configuration import file
from argosy.control_plane.scheduler.configuration.fields import EXTENSION_POINTS
from argosy.control_plane.scheduler.framework.plugins import ProfileSettings
from tests.unit.control_plane.scheduler.world import CONFIG_HEADER


def plugins(text: str) -> str:
    return f"profiles: [{{plugins: {{{text}}}}}]"


def arguments(name: str, text: str) -> str:
    return f"profiles: [{{pluginConfig: [{{name: {name}, args: {{{text}}}}}]}}]"


def strategy(text: str) -> str:
    return arguments("NodeResourcesFit", f"scoringStrategy: {{{text}}}")


def extender(text: str) -> str:
    return f"extenders: [{{urlPrefix: 'https://one', {text}}}]"


RATIO = "type: RequestedToCapacityRatio"
ZONES = "maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway"
REFUSED = {
    "profile: []": "profile: unknown field; did you mean profiles?",
    "profiles: [{}, {schedulerName: b}]": "profiles[0]: schedulerName is missing",
    "profiles: [{schedulerName: b}, {schedulerName: b}]": "profiles[1]: duplicate entry b",
    "percentageOfNodesToScore: 101": "percentageOfNodesToScore: 101: must be 0 to 100",
    "podMaxBackoffSeconds: 1\npodInitialBackoffSeconds: 2": "podMaxBackoffSeconds: 1 is less than",
    "leaderElection: {renewDeadline: 20s}": "leaderElection: invalid leader election timings",
    "leaderElection: {resourceLock: endpoints}": "leaderElection.resourceLock: 'endpoints'",
    plugins(
        "score: {enabled: [{name: nodeaffinity}]}"
    ): "enabled[0]: unknown plugin 'nodeaffinity'; did you mean NodeAffinity?",
    plugins("multiPoint: {enabled: [{name: Coscheduling}]}"): "enabled[0]: unknown plugin 'Coscheduling'",
    plugins("score: {enabled: [{name: NodePorts}]}"): "NodePorts does not support score",
    plugins("filter: {enabled: [{name: NodeName}, {name: NodeName}]}"): "enabled[1]: duplicate entry NodeName",
    plugins("multiPoint: {disabled: [{name: '*'}]}"): "no plugin is enabled at bind; enable DefaultBinder",
    plugins("preFilter: {disabled: [{name: NodePorts}]}"): "NodePorts: enabled at filter but disabled at preFilter",
    strategy("type: mostallocated"): "did you mean MostAllocated?",
    strategy(RATIO): "requestedToCapacityRatio: the type RequestedToCapacityRatio needs a shape",
    strategy(RATIO + ", requestedToCapacityRatio: {shape: [{score: 11}]}"): "shape[0].score: 11: must be 0 to 10",
    strategy(
        RATIO + ", requestedToCapacityRatio: {shape: [{score: 1}, {score: 2}]}"
    ): "shape: utilization must increase",
    strategy("type: MostAllocated, requestedToCapacityRatio: {shape: []}"): "applies only to the type",
    arguments("NodeResourcesFit", "ignoredResourceGroups: [a/b]"): "ignoredResourceGroups[0]: 'a/b'",
    arguments("NodeResourcesFit", "kind: NodeAffinityArgs"): "args.kind: 'NodeAffinityArgs'",
    arguments("NodePorts", "a: 1"): "args: NodePorts takes no arguments",
    arguments(
        "DefaultPreemption", "minCandidateNodesPercentage: 0, minCandidateNodesAbsolute: 0"
    ): "cannot both be 0",
    arguments("PodTopologySpread", f"defaultConstraints: [{{{ZONES}}}]"): "needs defaultingType: List",
    arguments(
        "PodTopologySpread", f"defaultConstraints: [{{{ZONES}, labelSelector: {{}}}}]"
    ): "labelSelector: must not be set",
    arguments("VolumeBinding", "shape: []"): "args.shape: a custom shape",
    arguments(
        "NodeAffinity",
        "addedAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
        "{nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In}]}]}}",
    ): "nodeSelectorTerms[0]: matchExpressions[0].values: Required value",
    "extenders: [{urlPrefix: 'one:80'}]": "urlPrefix: only http:// and https://",
    extender("prioritizeVerb: p"): "extenders[0].weight: must be at least 1 when prioritizeVerb",
    extender("httpTimeout: 5"): "httpTimeout: expected a string",
    extender("managedResources: [{name: cpu}]"): "name: 'cpu': expected an extended resource",
    extender("bindVerb: b}, {urlPrefix: 'http://two', bindVerb: b"): "extenders[1].bindVerb: only one",
    extender("tlsConfig: {caFile: /nowhere/ca.crt}"): "tlsConfig.caFile: /nowhere/ca.crt: No such file",
    extender("tlsConfig: {caData: '!'}"): "tlsConfig.caData: must be valid base64",
    extender("tlsConfig: {caData: YQ==}"): "tlsConfig: expected PEM certificates",
    extender("tlsConfig: {certData: YQ==}"): "tlsConfig: a client certificate and its key must be set together",
}


@pytest.mark.parametrize("text", REFUSED, ids=range(len(REFUSED)))
def test_config_error_names_the_file_line_and_field(text: str) -> None:
    with pytest.raises(ConfigFileError) as raised:
        file.parse_settings("s.yaml", CONFIG_HEADER + text)
    assert "s.yaml line 3, " in str(raised.value) and REFUSED[text] in str(raised.value)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "has 0 documents"),
        ("- a", "expected a mapping with the fields"),
        ("kind: ConfigMap\ndata: {}", "line 1, kind: expected KubeSchedulerConfiguration, not 'ConfigMap'"),
        (CONFIG_HEADER.replace("/v1", "/v1beta3"), "must be kubescheduler.config.k8s.io/v1;"),
    ],
)
def test_files_that_are_not_a_scheduler_configuration_are_rejected(text: str, said: str) -> None:
    with pytest.raises(ConfigFileError, match=said):
        file.parse_settings("s.yaml", text)


def test_empty_configuration_gives_the_defaults_in_any_encoding(tmp_path: Path) -> None:
    path = tmp_path / "s.yaml"
    path.write_bytes((CONFIG_HEADER + "profiles:\nextenders:\n").replace("\n", "\r\n").encode("utf-16"))
    settings = file.load_settings(str(path))
    (profile,) = settings.profiles
    assert profile.name == "default-scheduler" and all(
        profile.plugins_at(at) == ProfileSettings().plugins_at(at) for at in EXTENSION_POINTS
    )
    assert settings.merge_into_flags(Config(("a",))) == Config(("a",)) and not settings.warnings


def test_enabled_plugins_come_first_once_and_extension_point_weights_win() -> None:
    text = plugins(
        "multiPoint: {enabled: [{name: NodeAffinity, weight: 7}, {name: TaintToleration}, {name: ImageLocality, "
        "weight: 4}], disabled: [{name: NodeName}]}, score: {enabled: [{name: ImageLocality, weight: 9}]}, "
        "filter: {enabled: [{name: NodeName}, {name: NodePorts}, {name: NodeAffinity}]}"
    )
    (profile,) = file.parse_settings("s.yaml", CONFIG_HEADER + text).profiles
    filters = profile.plugins_at("filter")
    assert (*filters[:3], filters[-1]) == ("NodePorts", "NodeAffinity", "NodeUnschedulable", "NodeName")
    assert len(filters) == len(ProfileSettings().plugins_at("filter"))
    assert profile.weights == {"NodeAffinity": 7, "TaintToleration": 1, "ImageLocality": 9}


def test_flags_win_over_the_file() -> None:
    text = "podMaxBackoffSeconds: 20\nleaderElection: {leaderElect: false, leaseDuration: 1m, resourceName: mine}"
    config = file.parse_settings("s.yaml", CONFIG_HEADER + text).merge_into_flags(Config(("a",), pod_max_backoff_s=5))
    assert (config.pod_max_backoff_s, config.leader_elect) == (5, False)
    assert (config.leader_elect_lease_duration_s, config.leader_elect_resource_name) == (60, "mine")


def test_ineffective_settings_produce_warnings() -> None:
    text = "clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}\n" + plugins(
        "score: {disabled: [{name: ImageLocal}]}"
    )
    assert file.parse_settings("s.yaml", CONFIG_HEADER + text).warnings == (
        "s.yaml line 3, clientConnection: has no effect on Argosy",
        "s.yaml line 4, profiles[0].plugins.score.disabled[0]: unknown plugin 'ImageLocal'; "
        "did you mean ImageLocality?",
    )

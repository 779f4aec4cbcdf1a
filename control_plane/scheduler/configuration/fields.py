"""The schema of a KubeSchedulerConfiguration and of its plugins' arguments.

The allowed ranges are upstream's (pkg/scheduler/apis/config/validation). Rules that span several fields are checked
where those fields are read.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from argosy.config_file.schema import Anything, Boolean, Field, Many, Number, Record, Text, Type
from argosy.control_plane.scheduler.framework.plugins.allocation import LEAST, MAX_SHAPE_SCORE, MOST, RATIO
from argosy.kinds.resource_lists import is_extended
from argosy.objects import durations, names
from argosy.scheduling.pod_affinity import PREFERRED, REQUIRED
from argosy.wire.http import parse_url

API_VERSION: Final = "kubescheduler.config.k8s.io/v1"
KIND: Final = "KubeSchedulerConfiguration"
NO_EFFECT: Final = "has no effect on Argosy"
POINTS: Final = (
    *("preEnqueue", "queueSort", "preFilter", "filter", "postFilter", "preScore", "score", "reserve", "permit"),
    *("preBind", "bind", "postBind", "placementGenerate", "placementScore"),
)
_MOST: Final = 1_000_000
"""The upper limit of weights and counts, which keeps sums of scores well within 64 bits."""


def _record(needed: str = "", **fields: Type) -> Record:
    return Record([Field(name, kind, "", needed=name in needed.split()) for name, kind in fields.items()])


def _duration(text: str) -> None:
    try:
        if durations.parse_go(text) >= 0:
            return
    except ValueError:
        pass
    raise ValueError(f"{text!r}: expected a duration such as 10s, 200ms or 1m30s")


def _name(text: str) -> None:
    if complaints := names.check_qualified_name(text):
        raise ValueError(f"{text!r}: {complaints[0]}")


def _group(text: str) -> None:
    if "/" in text:
        raise ValueError(f"{text!r}: expected a resource group, which is the part before the /, such as example.com")
    _name(text)


def _extended(text: str) -> None:
    if not is_extended(text):
        raise ValueError(f"{text!r}: expected an extended resource, such as example.com/gpu")


def _url(text: str) -> None:
    if "@" in parse_url(text).netloc:
        raise ValueError("credentials in the URL are not supported; set a client certificate in tlsConfig instead")
    _path(text)


def _path(text: str) -> None:
    if not (text.isascii() and text.isprintable()) or " " in text:
        raise ValueError(f"{text!r}: spaces and non-ASCII characters in a URL must be percent-encoded")


_TEXT: Final = Text()
_SWITCH: Final = Boolean()
_PERCENT: Final = Number(0, 100)
_DURATION: Final = Text(check=_duration)
_VERB: Final = Text(check=_path)
_PLUGINS: Final = Many(_record("name", name=_TEXT, weight=Number(0, _MOST)))
_PLUGIN_SET: Final = _record(enabled=_PLUGINS, disabled=_PLUGINS)
_PROFILE: Final = _record(
    schedulerName=_TEXT,
    percentageOfNodesToScore=_PERCENT,
    plugins=_record("", **dict.fromkeys(("multiPoint", *POINTS), _PLUGIN_SET)),
    pluginConfig=Many(_record("name", name=_TEXT, args=Anything())),
)
_EXTENDER: Final = _record(
    "urlPrefix",
    urlPrefix=Text(check=_url),
    filterVerb=_VERB,
    prioritizeVerb=_VERB,
    preemptVerb=_VERB,
    bindVerb=_VERB,
    weight=Number(0, _MOST),
    enableHTTPS=_SWITCH,
    tlsConfig=_record(
        "",
        insecure=_SWITCH,
        serverName=_TEXT,
        **{f"{part}{form}": _TEXT for part in ("ca", "cert", "key") for form in ("File", "Data")},
    ),
    httpTimeout=_DURATION,
    nodeCacheCapable=_SWITCH,
    managedResources=Many(_record("name", name=Text(check=_extended), ignoredByScheduler=_SWITCH)),
    ignorable=_SWITCH,
)
CONFIGURATION: Final = _record(
    "apiVersion kind",
    apiVersion=Text((API_VERSION,)),
    kind=Text((KIND,)),
    profiles=Many(_PROFILE),
    extenders=Many(_EXTENDER),
    percentageOfNodesToScore=_PERCENT,
    podInitialBackoffSeconds=Number(1, _MOST),
    podMaxBackoffSeconds=Number(1, _MOST),
    delayCacheUntilActive=_SWITCH,
    leaderElection=_record(
        leaderElect=_SWITCH,
        leaseDuration=_DURATION,
        renewDeadline=_DURATION,
        retryPeriod=_DURATION,
        resourceLock=Text(("leases", "")),
        resourceName=_TEXT,
        resourceNamespace=_TEXT,
    ),
    parallelism=Number(1, _MOST),
    enableProfiling=_SWITCH,
    enableContentionProfiling=_SWITCH,
    clientConnection=_record(
        kubeconfig=_TEXT,
        acceptContentTypes=_TEXT,
        contentType=_TEXT,
        qps=Number(-_MOST, _MOST, whole=False),
        burst=Number(0, _MOST),
    ),
)

_EXPRESSIONS: Final = Many(_record("key operator", key=_TEXT, operator=_TEXT, values=Many(_TEXT)))
_TERM: Final = _record(matchExpressions=_EXPRESSIONS, matchFields=_EXPRESSIONS)
_NODE_AFFINITY: Final = Record(
    (
        Field(REQUIRED, _record("nodeSelectorTerms", nodeSelectorTerms=Many(_TERM)), ""),
        Field(PREFERRED, Many(_record("weight preference", weight=Number(1, 100), preference=_TERM)), ""),
    )
)
_POLICY: Final = Text(("Honor", "Ignore"))
_CONSTRAINT: Final = _record(
    "maxSkew topologyKey whenUnsatisfiable",
    maxSkew=Number(1, _MOST),
    topologyKey=Text(check=_name),
    whenUnsatisfiable=Text(("DoNotSchedule", "ScheduleAnyway")),
    minDomains=Number(1, _MOST),
    nodeAffinityPolicy=_POLICY,
    nodeTaintsPolicy=_POLICY,
    labelSelector=Anything(),
    matchLabelKeys=Many(_TEXT),
)
_SHAPE: Final = Many(_record(utilization=_PERCENT, score=Number(0, MAX_SHAPE_SCORE)))
_STRATEGY: Final = _record(
    "type",
    type=Text((LEAST, MOST, RATIO)),
    resources=Many(_record("name", name=Text(check=_name), weight=Number(0, 100))),
    requestedToCapacityRatio=_record("shape", shape=_SHAPE),
)
_OWN_ARGUMENTS: Final[Mapping[str, Mapping[str, Type]]] = {
    "DefaultPreemption": {"minCandidateNodesPercentage": _PERCENT, "minCandidateNodesAbsolute": Number(0, _MOST)},
    "DynamicResources": {"filterTimeout": _DURATION, "bindingTimeout": _DURATION},
    "InterPodAffinity": {"hardPodAffinityWeight": _PERCENT, "ignorePreferredTermsOfExistingPods": _SWITCH},
    "NodeAffinity": {"addedAffinity": _NODE_AFFINITY},
    "NodeResourcesBalancedAllocation": {
        "resources": Many(_record("name", name=Text(check=_name), weight=Number(0, 1)))
    },
    "NodeResourcesFit": {
        "ignoredResources": Many(Text(check=_name)),
        "ignoredResourceGroups": Many(Text(check=_group)),
        "scoringStrategy": _STRATEGY,
    },
    "PodTopologySpread": {"defaultingType": Text(("System", "List")), "defaultConstraints": Many(_CONSTRAINT)},
    "VolumeBinding": {"bindTimeoutSeconds": Number(0, _MOST), "shape": _SHAPE},
}
ARGUMENTS: Final = {
    name: _record("", apiVersion=Text((API_VERSION,)), kind=Text((f"{name}Args",)), **own)
    for name, own in _OWN_ARGUMENTS.items()
}
"""The argument schema by plugin name. Other plugins take no arguments."""

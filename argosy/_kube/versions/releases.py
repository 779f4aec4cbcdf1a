"""The table of what a cluster keeps from the Argosy release that created it, so that an upgrade takes nothing away.

To change a behavior for new clusters only, add a row to `RELEASE_CHANGES` and ask `versions.is_enabled` for its name.

Components get the release with `--created-by`. A joining node reads it from the ConfigMap `cluster-info`.

These are the fields of `cluster.json` that earlier releases reject, by the state format that added them:

- Format 6 added `endpoint`, `store_peers`, `local_registry_port` and `metrics`.
- Format 7 added `second_address`, `segments`, `cni`, `kubelet` and IPv6 CIDRs.
- Format 8 added `kubernetes_version` and `feature_gates`.
- Format 9 added `created_by` and `upstream_timing`.
- Format 10 added `former_registry_ports`.
- Format 11 added `like_kind`, `image_cache` and `former_version_nodes`.
"""

import re
from typing import Final, NamedTuple

RELEASE: Final = "0.10.0"
"""This release, as in pyproject.toml. Reading the package's metadata would slow down the start of every process."""
OLDEST_RUNNING_RELEASE: Final = "0.8.0"
"""The oldest release whose processes may keep running beside those of this one during an upgrade."""


class ReleaseChange(NamedTuple):
    """A change that applies only to the clusters created by a release or a later one."""

    release: str
    earlier_gates: tuple[tuple[str, bool], ...] = ()
    """The defaults that earlier clusters have instead of Kubernetes'. They can switch even the locked gates."""


RELEASE_CHANGES: Final = {
    "UpstreamGateDefaults": ReleaseChange(
        "0.5.0",
        earlier_gates=(
            ("AggregatedDiscoveryRemoveBetaType", False),
            ("MaxUnavailableStatefulSet", True),
            ("PodLogsQuerySplitStreams", True),
        ),
    ),
    # A default would change the spec of every stored StatefulSet at its next update.
    "MaxUnavailableDefaulting": ReleaseChange("0.5.0"),
    # Earlier releases ignored a node image's version and a file's gates, so these may not fit their clusters.
    "VersionFromFiles": ReleaseChange("0.5.0"),
    # Earlier releases ignored a file's timing settings, such as syncFrequency.
    "TimingFromFiles": ReleaseChange("0.6.0"),
    # A Node that an earlier release stored with an invalid swap capacity must stay updatable.
    "NodeSwapValidationOnUpdate": ReleaseChange("0.6.0"),
    "RecordedRelease": ReleaseChange("0.6.0"),
    # Objects are pruned when they are read, so this would erase data that earlier releases stored.
    "AdditionalPropertiesPruning": ReleaseChange("0.6.0"),
    # Earlier clusters like kind's may have a `cluster.json` that does not say so.
    "RecordedLikeKind": ReleaseChange("0.7.0"),
    # Earlier clusters stored a Corefile with a TTL of 5 seconds, which their next start raises unless it was edited.
    "UpstreamDnsTtl": ReleaseChange("0.8.0"),
    # Earlier releases ran another version than a node image named, and the same command must still start them.
    "StrictVersion": ReleaseChange("0.8.0"),
}

UNRECORDED_VERSION: Final = "1.36"
"""The Kubernetes version of a cluster that records none. It stays when later versions are added."""

FIRST_RELEASES: Final = {"1.37": "0.6.0"}
"""The first release that has a Kubernetes version. Earlier ones gave its node image the default version."""


def has_version(release: str, version: str) -> bool:
    """Return whether an Argosy release could create clusters of a Kubernetes version that this one supports."""
    return version not in FIRST_RELEASES or parse_release(release) >= parse_release(FIRST_RELEASES[version])


def infer_release(*, has_version_or_gates: bool, written_by: str = "") -> str:
    """Return the release that counts as the creator of a cluster whose settings do not record one.

    `written_by` is the release that a backup names. Without it, settings with neither a version nor gates cannot be
    told from 0.4.0's. Raises ValueError for a malformed release.
    """
    if written_by and "RecordedRelease" in changes_after(written_by):
        return written_by
    return "0.5.0" if has_version_or_gates else "0.4.0"


def changes_after(release: str) -> dict[str, ReleaseChange]:
    """Return the changes that do not apply to a cluster created by `release`. Raises ValueError if malformed."""
    created = parse_release(release)
    return {name: change for name, change in RELEASE_CHANGES.items() if created < parse_release(change.release)}


def parse_release(text: str) -> tuple[int, ...]:
    """Return the numbers of a release, ignoring a suffix such as `.dev1`. Raises ValueError if it has none."""
    found = re.match(r"(\d+)\.(\d+)\.(\d+)", text)
    if found is None:
        raise ValueError(f"{text!r} is not an Argosy release such as {RELEASE}")
    return tuple(map(int, found.groups()))

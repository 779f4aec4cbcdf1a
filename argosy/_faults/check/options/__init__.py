"""Declares each option of a check once, as a field.

The flags, the keys of `argosy-check.yaml`, its schema, the keywords of `Cluster.check` and the replay command all
follow from these fields. `--help` imports this module, so it imports the code that parses values only on use.
"""

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from argosy._base.well_known import DEFAULT_CLUSTER_NAME
from argosy._faults.check.options.option import Kind, Option, UsedFile, list_options, option

if TYPE_CHECKING:
    from argosy._faults.check.judging.acceptance import Policy
    from argosy._faults.check.planning import Planned
    from argosy._faults.engine.changes.commands import UserCommand
    from argosy._faults.engine.learnt import Learnt
    from argosy._faults.engine.traffic.interface import Traffic

MAX_REQUESTS: Final = 20
MAX_JOBS: Final = 16
MAX_SHARDS: Final = 100
_request: Final = partial(option, heading="Request")
_cluster: Final = partial(option, heading="Temporary cluster")
_chart: Final = partial(_cluster, heading="Chart")
_released: Final = partial(option, heading="Released version")
_scenario: Final = partial(option, heading="Scenario")
_selection: Final = partial(option, heading="Selection")
_output: Final = partial(option, is_replayed=False)
_EVENTUALLY: Final = Option(
    "--eventually", (), "A request that must succeed for each {key} that the --request before it has written.",
    Kind.REQUEST, "REQUEST", heading="Request",
    description="A request that must succeed for each {key} that this request has written.",
)  # fmt: skip
MAX_DOWNTIME: Final = Option(
    "--max-downtime", 0.0, "How long the --singleton before it may have no serving pod. By default, it only has to "
    "recover.", Kind.DURATION, "DURATION", heading="Scenario", limits=(0.001, 3600),
    description="How long this singleton may have no serving pod, such as 30s. By default, it only has to recover.",
)  # fmt: skip
SKIP_REASON: Final = Option(
    "--skip-reason", "", "Why the --skip before it is left out.", metavar="TEXT", heading="Selection", key="reason",
    description="Why it is left out. The report repeats this.", is_required=True,
)  # fmt: skip


@dataclass(frozen=True)
class Skip:
    """One scenario of `--skip`, with the reason that follows it."""

    scenario: str
    reason: str = ""


@dataclass(frozen=True)
class Shard:
    """The value of `--shard`."""

    number: int
    """It counts from 1."""
    count: int

    def __str__(self) -> str:
        return f"{self.number}/{self.count}"


@dataclass(frozen=True)
class Singleton:
    """One workload of `--singleton`, with the limit that follows it."""

    workload: str
    max_downtime_s: float | None = None


# The declarations are a table, which one argument on each line would make three times as long.
# fmt: off
@dataclass(frozen=True)
class Source:
    """One `-f`, with the flags for Helm that follow it."""

    location: str
    """A path, or a chart in a repository or a registry."""
    values: Sequence[str] = _chart(
        "--values", (), "A file with values for the chart before it.", Kind.INPUT, "FILE",
        description="Files with values for this chart.")
    settings: Sequence[str] = _chart(
        "--set", (), "A value for the chart before it.", Kind.SETTING, "KEY=VALUE",
        description="Values for this chart, by their paths.")
    release: str = _chart(
        "--release", "", "The release of the chart before it. The default is the chart's name.", metavar="NAME",
        description="The release of this chart. The default is the chart's name.")
    version: str = _chart(
        "--chart-version", "", "The version to fetch of the chart before it. The default is the latest.",
        metavar="VERSION", description="The version to fetch of this chart. The default is the latest.")
    texts: Sequence[str] = _chart(
        "--set-string", (), "The same as --set, but the value stays a text even if it looks like a number.",
        Kind.SETTING, "KEY=VALUE", description="Values for this chart that stay texts, as quoted ones of `set` do.")


@dataclass(frozen=True)
class Installation:
    """What to install on a temporary cluster."""

    sources: Sequence[Source] = _cluster(
        "--filename", (), "Install this chart, kustomization or manifest on a temporary cluster, in the order given. "
        "A chart may also be REPOSITORY/NAME or an oci:// address.", Kind.SOURCE, "SOURCE", "-f",
        key="install", first_key="source", followers=list_options(Source))
    images: Sequence[str] = _cluster(
        "--image", (), "An archive or a Docker or Podman image that must run. It wins over the pull policy.",
        Kind.IMAGE, "IMAGE", key="images")
    patches: Sequence[str] = _cluster(
        "--patch", (), "Merge this patch into the objects, such as the one that a failed check has written.",
        Kind.INPUT, "FILE", key="patches", adds_to_file=True)
    setups: Sequence[UserCommand] = _cluster(
        "--setup", (), "Run this command after the installation, without a shell, to migrate, seed or log in.",
        Kind.COMMAND, "COMMAND")
    provided: Sequence[str] = _cluster(
        "--provided", (), "A Secret, ConfigMap, PVC or ServiceAccount that the chart lacks and production provides, "
        "such as secret/db. It gets a stand-in.", Kind.OBJECTS, "KIND/NAME", adds_to_file=True)
    is_kept: bool = _cluster("--keep", False, "Leave the temporary cluster running.", is_replayed=False)
    is_reused: bool = _cluster(
        "--reuse", False, "Install on the cluster that the last check here has kept, and keep it. Start a new one if "
        "that could change the verdict.", is_replayed=False)
    has_uplink: bool = _cluster(
        "--no-uplink", True, "Give the temporary cluster no outbound access, even for image pulls.")
    allowed_hosts: Sequence[str] = _cluster(
        "--allow-host", (), "A name, address or CIDR outside the temporary cluster that its pods may reach. Others "
        "are refused.", metavar="HOST[:PORT]", key="allowHosts", adds_to_file=True)
    released_ref: str = _released(
        "--from", "", "Test the change from this Git revision, and fail only for what is new. pull-request is the "
        "base of the pull request in GitHub Actions or GitLab CI.", metavar="REF")
    released_chart: str = _released(
        "--from-chart", "", "The released chart, in place of the last one of -f.", Kind.TEXT, "SOURCE",
        description="The released chart, in place of the last one of `install`.")
    released_version: str = _released(
        "--from-chart-version", "", "The version to fetch of the released chart.", metavar="VERSION")
    released_values: Sequence[str] = _released(
        "--from-values", (), "A file with further values that only the released chart gets.", Kind.INPUT, "FILE")
    released_settings: Sequence[str] = _released(
        "--from-set", (), "A further value that only the released chart gets.", Kind.SETTING, "KEY=VALUE",
        description="Further values that only the released chart gets, by their paths.")
    released_texts: Sequence[str] = _released(
        "--from-set-string", (), "The same as --from-set, but the value stays a text.", Kind.SETTING, "KEY=VALUE",
        description="Further values for the released chart that stay texts, as quoted ones of `fromSet` do.")
    released_images: Sequence[str] = _released(
        "--from-image", (), "An archive or a Docker or Podman image that the released version runs.", Kind.IMAGE,
        "IMAGE", key="fromImages")
    reused_name: str = ""
    """The kept cluster that `--name` has chosen for `--reuse`."""

    @property
    def has_released(self) -> bool:
        """Whether it names a released version, from which the change is tested."""
        chart = self.released_chart, self.released_version, self.released_values, self.released_settings
        return any((self.released_ref, *chart, self.released_texts, self.released_images))

    @property
    def is_for_viewing(self) -> bool:
        """Whether the cluster is kept to be looked at. With `--reuse`, it must give the verdict of any other."""
        return self.is_kept and not self.is_reused

    @property
    def locations(self) -> list[str]:
        """What each `-f` names."""
        return [each.location for each in self.sources]


@dataclass(frozen=True)
class CheckOptions:
    """The arguments of `argosy check` and `Cluster.check`. The fields have these types after `normalize`."""

    targets: Sequence[str] = option(
        "targets", (), "The application, such as helm/shop, deployment/api or app=shop. With -f, the default is all "
        "that is installed.", Kind.TARGET, "TARGET…")
    requests: Sequence[str] = _request(
        "--request", (), "A request to send, such as 'GET ingress/shop/ --contains tea' or "
        "'POST service/api/orders -d {}'. By default, the paths come from routes and readiness probes.",
        Kind.REQUEST, "REQUEST", key="requests", first_key="request", followers=[_EVENTUALLY])
    traffic: Sequence[UserCommand] = _request(
        "--traffic", (), "Run this command again and again, without a shell, such as 'k6 run smoke.js'.",
        Kind.COMMAND, "COMMAND")
    protos: Sequence[str] = _request(
        "--proto", (), "A .proto file, for a gRPC server without reflection.", Kind.INPUT, "FILE", key="protos")
    headers: Sequence[str] = _request(
        "--header", (), "A header for all requests.", Kind.HEADER, "'NAME: VALUE'", "-H", key="headers")
    optional: Sequence[str] = _request(
        "--optional", (), "A dependency, such as a cache, whose outage may fail no request.", Kind.NAMES, "NAME")
    rate: float = _request(
        "--rate", 10.0, "Requests per second in all, but at least two of each request.", limits=(1, 100))
    timeout_s: float = _request(
        "--timeout", 10.0, "Time after which a request has failed.", Kind.DURATION, limits=(0.001, 60))
    jobs: int = _cluster(
        "--jobs", 0, "How many temporary clusters run scenarios side by side. By default, as many as there is room "
        "for.", metavar="COUNT", limits=(0, MAX_JOBS))
    steps: Sequence[UserCommand | Callable[[], object]] = _scenario(
        "--step", (), "Also run this command under load, without a shell, such as 'helm upgrade shop ./chart'. It "
        "runs once and is not undone.", Kind.COMMAND, "COMMAND", key="steps")
    step_until: UserCommand | Callable[[], object] | str = _scenario(  # noqa: RUF009
        "--step-until", "", "A step is over once this command succeeds. By default, that is when the pods settle.",
        Kind.COMMAND)
    trust_steps: bool = _scenario("--trust-steps", False, "Count a step as tested even if it changes no pod.")
    singletons: Sequence[Singleton] = _scenario(
        "--singleton", (), "A workload with one pod, whose restart may interrupt requests but must end by itself.",
        Kind.SINGLETONS, "WORKLOAD", key="singletons", first_key="workload", followers=[MAX_DOWNTIME])
    only: Sequence[str] = _selection(
        "--only", (), "Run only this scenario, such as rollout or dependency-hangs:db. The guide and any wrong name "
        "list them.", Kind.SCENARIOS, "KIND[:SUBJECT]")
    skip: Sequence[Skip] = _selection(
        "--skip", (), "Leave out this scenario, such as scale-down or rollout:admin.", Kind.SKIPS, "KIND[:SUBJECT]",
        first_key="scenario", followers=[SKIP_REASON], adds_to_file=True,
        description="The scenarios that are left out, each with a reason.")
    failed: bool = _selection(
        "--failed", False, "Run only what failed or was inconclusive in the last saved run.", is_in_file=False,
        is_replayed=False)
    shard: Shard | None = _selection(  # noqa: RUF009
        "--shard", "", "Run only this share of the scenarios, such as 1/3. `argosy judge` gives the verdict for all.",
        Kind.SHARD, "K/N", is_in_file=False, is_replayed=False)
    learnt: Sequence[str] = _scenario(
        "--learnt", (), "What earlier scenarios have shown. Replay commands pass this.", metavar="FACT",
        is_in_file=False)
    fixes: bool = _scenario("--no-fixes", True, "Print the fixes without trying them.")
    outage_s: float = _scenario(
        "--outage", 0.0, "How long a dependency is at fault. By default, it refuses connections for 60s, and hangs "
        "or is slow until every probe could have failed.", Kind.DURATION)
    recovery_timeout_s: float = _scenario(
        "--recovery-timeout", 90.0, "How long the application may take to recover.", Kind.DURATION)
    strict: bool = option("--strict", False, "Also fail for a risk, such as a missing PodDisruptionBudget.")
    accept: Sequence[str] = option(
        "--accept", (), "Do not fail because of the known finding with this name.", Kind.FINDINGS, "FINDING",
        key="accepted", adds_to_file=True,
        description="The known findings that do not fail the check. Its summary prints the entries to paste here.")
    report: str = _output("--report", "", "Path of the HTML report. The default is in argosy-results.", Kind.OUTPUT)
    junit: str = _output("--junit", "", "Also write the results as JUnit XML.", Kind.OUTPUT, "FILE")
    summary: str = _output("--summary", "", "Also write a summary in Markdown, for a CI job.", Kind.OUTPUT, "FILE")
    output: str = _output("--output", "text", "Output format: text or json.", Kind.FORMAT, short="-o")
    namespace: str = option("--namespace", "default", "Namespace of the pods and Services.", short="-n")
    name: str = option("--name", DEFAULT_CLUSTER_NAME, "Name of the cluster.")
    # fmt: on
    installation: Installation | None = None
    file: UsedFile | None = None
    parsed_requests: Sequence[Traffic] = ()
    """The user's requests with their bodies, and the commands of `traffic`."""
    selection: Sequence[Planned] = ()
    """The scenarios that `only` names."""
    known: Learnt | None = None
    """The facts that `learnt` names."""
    policy: Policy | None = None
    """What `accept`, `strict` and the file let pass."""

    @property
    def origin(self) -> str:
        """The path by which a later run knows this check: that of its file, or else of the working directory."""
        # A check runs in its file's directory.
        return os.path.abspath(os.path.basename(self.file.path) if self.file else os.curdir)

    def normalize(self) -> CheckOptions:
        """Return the options with all values parsed, and keep those that may be secret out of all output.

        Call it only once, because a body may come from a pipe. Raises FaultError or ValueError.
        """
        from argosy._faults.check.options.parsing import normalize

        return normalize(self)


OPTIONS: Final = (*list_options(CheckOptions), *list_options(Installation))
BY_FLAG: Final = {one.flag: one for each in OPTIONS for one in (each, *each.followers)}
FILE_OPTIONS: Final = [each for each in OPTIONS if each.is_in_file]


def build_replay_command(
    cluster: str, options: CheckOptions, only: Sequence[Planned] = (), learnt: Learnt | None = None
) -> str:
    """Return the command that repeats the check, or some scenarios as they ran."""
    from argosy._faults.check.options.replay import format_command

    return format_command(cluster, options, only, learnt)

"""What to explore and how, as given on the command line or by the pytest plugin."""

from typing import Final, Literal, NamedTuple

from msgspec import Struct

from argosy._faults.explore.core.coverage import FULL_COVERAGE, Shard
from argosy._kube import versions
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

PATIENCE_S: Final = 75.0
"""The default time that an operator gets to recover. kopf retries a failed handler after 60 seconds."""
SETTLE_S: Final = 1.0
NODES: Final = 3


class Identity(NamedTuple):
    """Names an object of a manifest."""

    kind: str
    namespace: str
    name: str


def identify(obj: JsonObject) -> Identity:
    """Return the identity of an object."""
    return Identity(obj["kind"], meta.namespace(obj), meta.name(obj))


class Assertion(Struct):
    """A partial object that one of the cluster's objects must match, or that none may match if it is negated."""

    where: str
    pattern: JsonObject
    timeout_s: float
    is_negated: bool = False
    has_expressions: bool = False
    """Whether keys and values in parentheses are JMESPath expressions, as in Chainsaw."""


class Action(Struct):
    """One manifest to apply or script to run, as part of a test scenario or its setup."""

    verb: Literal["apply", "delete", "run", "test", "create", "patch", "merge", "prune"]
    """`merge` creates or patches, and `prune` deletes whatever matches."""
    name: str
    objects: list[tuple[str, JsonObject]] = []
    """The objects to apply or delete, each with its file and line."""
    command: list[str] = []
    """The command line of a script or a test."""
    cwd: str = ""
    namespace: str = ""
    """The namespace of the objects and assertions that name none."""
    checks: list[Assertion] = []
    is_optional: bool = False
    """Whether the API server may reject the action, because Argosy made it up."""
    must_fail: bool = False
    """Whether the test expects the API server to reject each object."""

    @property
    def kubectl_verb(self) -> str:
        """What the action does, in the user's words."""
        return {"merge": "apply", "prune": "delete"}.get(self.verb, self.verb)

    def __str__(self) -> str:
        return f"{'try' if self.must_fail else self.kubectl_verb} {self.name}"


class Settings(Struct, kw_only=True):
    """The settings of one `argosy explore`: the scenario, the operator's command, the faults to try and the time
    limits.
    """

    actions: list[Action]
    setup: list[Action] = []
    creating_steps: int = 0
    """How many of the first actions create a project's samples."""
    tentative: list[Identity] = []
    """The samples that are used only if a trial run with them is healthy."""
    placeholders: list[tuple[Identity, Identity]] = []
    """Each object that the setup makes up, with a sample that names it."""
    crashing: list[JsonObject] = []
    """The samples that the scenario leaves out because they crash the operator. Each gets a point of its own."""
    alternatives: list[tuple[str, JsonObject]] = []
    """The project's other samples, with their files. One replaces a sample that needs what the cluster lacks."""
    operator: str = ""
    """The shell command that starts the operator. It is empty if a test starts the operator."""
    service_account: str = ""
    """The operator's identity as `NAMESPACE/NAME`. It is an administrator without one."""
    upgrade_from: str = ""
    """The shell command that starts the operator's previous version, if upgrades are tested."""
    arguments: list[str] = []
    """The arguments of the operator's container, which are added to its command."""
    environment: dict[str, str] = {}
    directory: str = ""
    """The operator's working directory, if it is not the current one."""
    workload: JsonObject | None = None
    """The operator's own Deployment, which the setup applies. Its pod provides environment variables and files."""
    webhooks: list[tuple[str, JsonObject]] = []
    """The webhook configurations to apply once that pod exists, since they could reject it."""
    is_in_cluster: bool = False
    """Whether the operator sees its pod's files at their own paths."""
    is_offline: bool = False
    """Whether each run has a network of its own, with nothing but its cluster."""
    disabled_controllers: list[str] = []
    nodes: int = NODES
    kubernetes_version: str = versions.DEFAULT_VERSION
    feature_gates: tuple[str, ...] = ()
    created_by: str = versions.RELEASE
    ignored: list[str] = []
    faults: list[str] = []
    """The faults to inject, or none for all."""
    settle_s: float = SETTLE_S
    """How long nothing must happen in a clean run before a step counts as finished."""
    patience_s: float = 0.0
    """How long a difference must last to be final, or 0 for the default."""
    budget_s: float = 0.0
    timeout_s: float = 0.0
    """How long the whole exploration may take, or 0 for no limit."""
    jobs: int = 0
    results_dir: str = ""
    checkpoint_dir: str = ""
    """Where results are saved for resuming, if not in `results_dir`."""
    resumes: bool = False
    shard: Shard = Shard()
    min_coverage: float = FULL_COVERAGE
    """The percentage of each check's points that must be tested for a pass."""
    accepted: dict[str, str] = {}
    """Why each known finding is accepted, by its ID."""

    @property
    def has_only_crashes(self) -> bool:
        """Whether all samples were set aside because they crash the operator, so that the scenario has no steps."""
        return bool(self.crashing) and not self.actions

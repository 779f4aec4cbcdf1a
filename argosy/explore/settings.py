"""What to explore and how, as given on the command line or by the pytest plugin."""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

from argosy.base.errors import UserError
from argosy.explore.core.coverage import FULL_COVERAGE, Shard
from argosy.objects.types import JsonObject

PATIENCE_S: Final = 75.0
"""The default time that an operator gets to recover. kopf retries a failed handler after 60 seconds."""
SETTLE_S: Final = 1.0


class SetupError(UserError):
    """Raised by `argosy explore` when the operator or the test scenario does not work even without a fault."""


class Action(Struct):
    """One manifest to apply or script to run, as part of a test scenario or its setup."""

    verb: Literal["apply", "delete", "run", "test"]
    name: str
    objects: list[tuple[str, JsonObject]] = []
    """The objects to apply or delete, each with its file and line."""
    command: list[str] = []
    """The command line of a script or a test."""
    cwd: str = ""


class Settings(Struct, kw_only=True):
    """The settings of one `argosy explore`: the scenario, the operator's command, the faults to try and the time
    limits.
    """

    actions: list[Action]
    setup: list[Action] = []
    operator: str = ""
    """The shell command that starts the operator. It is empty if a test starts the operator."""
    service_account: str = ""
    """The operator's identity as `NAMESPACE/NAME`. It is an administrator without one."""
    upgrade_from: str = ""
    """The shell command that starts the operator's previous version, if upgrades are tested."""
    nodes: int = 3
    ignored: list[str] = []
    faults: list[str] = []
    """The faults to inject, or none for all."""
    settle_s: float = SETTLE_S
    """How long nothing must happen in a clean run before a step counts as finished."""
    patience_s: float = 0.0
    """How long a difference must last to be final, or 0 for the default."""
    budget_s: float = 0.0
    jobs: int = 0
    results_dir: str = ""
    checkpoint_dir: str = ""
    """Where results are saved for resuming, if not in `results_dir`."""
    resumes: bool = False
    shard: Shard = Shard()
    min_coverage: float = FULL_COVERAGE
    """The percentage of each check's points that must be tried for a pass."""
    accepted: dict[str, str] = {}
    """Why each known finding is accepted, by its ID."""

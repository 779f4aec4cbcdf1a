"""A real check of the example chart, from the archive of the first format of saved runs.

Its rollout and upgrade fail for a missing preStop hook, and its outage for a liveness probe. Both fixes pass.
"""

import copy
import functools
from pathlib import Path

from argosy._faults.check.judging.acceptance import Acceptance, Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.reporting.report import Destinations, publish
from argosy._faults.check.result import CheckResult
from argosy._faults.report.model import Report

ARCHIVE = Path(__file__).parents[4] / "stored/check-1.run.xz"
NO_HOOK = "exits-while-endpoint deployment/api"
LIVENESS = "liveness-needs-dependency deployment/api with db"


@functools.cache
def _read() -> Logbook:
    return saved_run.read(str(ARCHIVE)).logbook


def load_shop(*kinds: str, **fields) -> Logbook:
    """Return the logbook with only these scenarios. Its lists may be changed, but not their entries."""
    shop = _read()
    own = {name: copy.copy(value) for name, value in vars(shop).items()}
    own["decisions"] = [
        each for each in shop.decisions if each.planned.kind in kinds and each.planned.subject != "deployment/db"
    ]
    own["plan"] = own["applicable"] = [each.planned for each in own["decisions"]]
    return Logbook(**own | {"only": [], "notes": []} | fields)


def accepting(*names: str, **fields) -> Policy:
    return Policy(list(map(Acceptance, names)), **fields)


def report(directory: Path, logbook: Logbook, policy: Policy | None = None) -> tuple[CheckResult, Report]:
    to = Destinations(f"{directory}/a.html", f"{directory}/junit.xml", f"{directory}/summary.md")
    return publish(conclude(logbook, policy or Policy()), to)

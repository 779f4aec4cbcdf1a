"""Learns the CRDs of an operator that creates them when it starts, so that its samples can be chosen."""

import asyncio
import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from argosy._faults.errors import SetupError
from argosy._faults.explore.learning import require_trace
from argosy._faults.explore.pool import open_pool
from argosy._faults.explore.project.installation import drop_peerings
from argosy._faults.explore.project.repository import Repository
from argosy._faults.explore.references import SLOW_SETTLE_S
from argosy._faults.explore.run.job import Job
from argosy._faults.explore.scenario import CRD
from argosy._faults.explore.settings import Settings
from argosy._kube.objects.types import JsonObject

REMEDY: Final = "pass the CRDs with --setup, or pass --scenario"
_MENTION: Final = re.compile("custom_?resource_?definition", re.IGNORECASE)


def may_create(repository: Repository, roles: Sequence[JsonObject]) -> bool:
    """Return whether the operator's ClusterRoles or its source suggest that it creates CRDs."""
    for rule in (rule for role in roles for rule in role.get("rules") or ()):
        is_about_crds = {"*", "apiextensions.k8s.io"} & set(rule.get("apiGroups") or ())
        if is_about_crds and {"*", "create"} & set(rule.get("verbs") or ()):
            return True
    return any(_MENTION.search(repository.read_text(path)) for path in repository.find_named("*.py", "*.go"))


def discover(settings: Settings) -> list[JsonObject]:
    """Start the operator without a scenario, and return the CRDs that it creates. Raises SetupError if none."""
    settings = replace(settings, actions=[], settle_s=max(settings.settle_s, SLOW_SETTLE_S))
    with open_pool(1) as pool:
        run = pool.run(lambda: Job(settings=settings, is_trial=True))
        try:
            outcome = asyncio.run(asyncio.wait_for(run, settings.timeout_s or None))
        except TimeoutError:
            raise SetupError("the operator has not finished starting in time; raise --timeout") from None
    assert outcome is not None
    trace = require_trace(outcome, "fails", settings)
    if crds := drop_peerings(
        [obj for ref, obj in trace.steps[-1].objects if ref.kind == CRD and ref in trace.written]
    ):
        return sorted(crds, key=lambda crd: crd["metadata"]["name"])
    problem = f"the project has no CRD, and the operator creates none when it starts; {REMEDY}"
    raise SetupError("\n    ".join([problem, *trace.refusals, *trace.logged_errors[-1:]]))

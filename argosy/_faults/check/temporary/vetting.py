"""Ends a check whose pods could not start in production, as early as that is certain.

Usually, that is before a cluster starts. But a hook, an operator or `--setup` may create a missing object, and a
chart may render one only with a cluster. Such an object gets no stand-in, and must exist after the installation.
"""

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from argosy._faults.check.judging.acceptance import Policy, Spellings
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import Installation
from argosy._faults.check.options.provided import KINDS
from argosy._faults.check.temporary.sources import Part, Sources
from argosy._faults.check.temporary.stand_ins.contents import may_write
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference
from argosy._faults.check.temporary.stand_ins.lacks import Lack, describe_lacks, find_lacks, list_missing_keys
from argosy._faults.check.temporary.stand_ins.oversized import find_oversized
from argosy._faults.check.temporary.stand_ins.promises import PROMISING_KINDS
from argosy._faults.engine.evidence import Cause

MAX_SCRIPT_BYTES: Final = 1 << 20


class NoPods(Exception):
    """The application cannot get its pods, and the logbook's doubts or defects say why."""


class Vetting:
    """Holds the rendered objects to what the user has declared and accepted."""

    def __init__(self, sources: Sources, installation: Installation, policy: Policy, logbook: Logbook) -> None:
        self._sources, self._installation, self._policy, self._logbook = sources, installation, policy, logbook

    def list_lacks(self) -> list[Lack]:
        """Return all that must not get a stand-in."""
        return find_lacks(self._sources.inventory, self._installation.provided)

    def vet(self, pending: Sequence[Part]) -> None:
        """Raise NoPods for what is certain. `pending` are the parts that no cluster has been asked about yet."""
        sources, installation, logbook = self._sources, self._installation, self._logbook
        defects = list(find_oversized(sources.inventory))
        known = {each.workload for each in logbook.defects}
        logbook.defects += [each for each in defects if each.workload not in known]
        doubts = describe_lacks(list_certain_lacks(sources, installation, pending), installation.provided)
        if sources.is_complete:
            for reference, text in list_missing_keys(sources.inventory, installation.provided):
                if not _may_set_up(installation, reference) and not _may_render(pending, reference):
                    doubts.append(text)
        logbook.doubts += dict.fromkeys(doubts)
        if doubts or not all(map(self._is_accepted, defects)):
            raise NoPods

    def reject(self, lacks: Sequence[Lack], problem: str = "") -> None:
        """Raise NoPods if there are objects that have not appeared. `problem` is an error that this may explain."""
        if lacks:
            self._logbook.doubts += filter(None, [problem, *describe_lacks(lacks, self._installation.provided)])
            raise NoPods

    def _is_accepted(self, defect: Cause) -> bool:
        return bool(self._policy.find(Spellings.of_objects(defect)))


def list_certain_lacks(sources: Sources, installation: Installation, pending: Sequence[Part]) -> list[Lack]:
    """Return what is lacking and cannot appear during the installation."""
    if not sources.is_complete:
        return []
    inventory = sources.inventory
    return [
        each
        for each in find_lacks(inventory, installation.provided)
        if not _may_appear(inventory, installation, each.reference)
        # Many charts look up their own Secret to keep its password, which should not delay the news of a mistake.
        and (each.similar or not _may_render(pending, each.reference))
    ]


def _may_appear(inventory: Inventory, installation: Installation, reference: Reference) -> bool:
    is_clusters_own = reference.namespace == "kube-system"
    return is_clusters_own or may_write(inventory, reference.kind, "create") or _may_set_up(installation, reference)


def _may_render(pending: Sequence[Part], reference: Reference) -> bool:
    kinds = {reference.kind, *PROMISING_KINDS}
    return any(each.chart.may_render_with_cluster(kinds) for each in pending if each.chart)


def _may_set_up(installation: Installation, reference: Reference) -> bool:
    """Return whether a command of `--setup`, or a file that it names, seems to write an object."""
    for command in installation.setups:
        paths = (each.rpartition("=")[2] for each in command.words)
        text = " ".join([*command.words, *map(_read_script, paths)]).lower()
        words = set(re.findall(r"[a-z0-9][\w.-]*", text))
        if reference.name in words and words & {*KINDS[reference.kind]} and words & {"create", "apply", "patch"}:
            return True
    return False


def _read_script(path: str) -> str:
    if not os.path.isfile(path) or not os.access(path, os.R_OK):
        return ""
    with Path(path).open("rb") as file:
        return file.read(MAX_SCRIPT_BYTES).decode(errors="replace")

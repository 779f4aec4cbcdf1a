"""Finds the Secrets, ConfigMaps, PVCs and ServiceAccounts that are needed but not accounted for. This is pure.

They get no stand-in, because it would repair a misspelled name with which no pod could start in production.
"""

import difflib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy._faults.check.options.option import FILE_NAME
from argosy._faults.check.options.provided import KINDS, name_provided
from argosy._faults.check.temporary.stand_ins.contents import PUBLISHED, list_contents, may_write
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, name_object
from argosy._faults.check.temporary.stand_ins.promises import (
    EVERYWHERE,
    Promise,
    describe_own,
    list_certificate_uses,
    list_promises,
)
from argosy._faults.check.temporary.stand_ins.volumes import list_claim_uses, list_claims
from argosy._faults.manifests.fields import dig
from argosy._kube.objects.types import JsonObject

MIN_LIKENESS: Final = 0.66
"""That of two words of three letters which differ in one."""
_CONTENTS: Final = {"Secret", "ConfigMap"}


class _Use(NamedTuple):
    reference: Reference
    user: JsonObject
    keys: Sequence[str] = ()


@dataclass(frozen=True)
class Lack:
    """An object that is needed, that nothing would create, and that the user has not declared."""

    reference: Reference
    users: Sequence[JsonObject]
    similar: Sequence[str]
    """The rendered objects that may be meant. If there is one, the name is likely to be a mistake."""

    @property
    def name(self) -> str:
        """What `--provided` takes for it."""
        return name_provided(self.reference.kind, self.reference.name)

    def __str__(self) -> str:
        users = list(dict.fromkeys(map(name_object, self.users)))
        text = f"{', '.join(users)} need{'' if users[1:] else 's'} the {self.reference}, which the chart lacks"
        if not self.similar:
            return text
        return (
            f"{text}; it has {' and '.join(self.similar)}. Correct the name, or if it is right and production "
            f"provides the object, pass `--provided {self.name}`"
        )


def find_lacks(inventory: Inventory, declared: Collection[str]) -> list[Lack]:
    """Return what is lacking. `declared` has the values of `--provided`."""
    uses = list(_list_uses(inventory))
    available = [each for each in _list_available(inventory) if not each.only_adds_keys]
    pulls = list(_list_pull_secrets(inventory))
    used = {each.reference for each in (*uses, *pulls)}
    # A pod starts without its pull secret, and many clusters add theirs. So only a likely mistake counts.
    uses += [each for each in pulls if _list_similar(each.reference, available, used)]
    users: dict[Reference, list[JsonObject]] = {}
    for reference, user, _ in uses:
        is_declared = name_provided(reference.kind, reference.name) in declared
        if not is_declared and not any(each.covers(reference) for each in available):
            users.setdefault(reference, []).append(user)
    return [Lack(each, own, _list_similar(each, available, used)) for each, own in users.items()]


def describe_lacks(lacks: Sequence[Lack], declared: Sequence[str]) -> list[str]:
    """Return the doubts about what is lacking, with the line to paste for what looks like no mistake."""
    doubts = [str(each) for each in lacks if each.similar]
    if plain := [each for each in lacks if not each.similar]:
        names = list(dict.fromkeys(each.name for each in plain))
        them = "them" if names[1:] else "it"
        doubts.append(
            f"{'; '.join(map(str, plain))}. If production provides {them}, pass `--provided {','.join(names)}` to "
            f"get a stand-in, or put this line in {FILE_NAME}:\n"
            f"provided: [{', '.join([*declared, *names])}]\n"
            f"Otherwise, add {them} to the chart, or pass what creates {them} with an earlier -f"
        )
    return doubts


def list_missing_keys(inventory: Inventory, declared: Collection[str]) -> Iterator[tuple[Reference, str]]:
    """Yield each object that lacks a key which a pod needs, with the doubt about that."""
    available = _list_available(inventory)
    for reference, user, keys in _list_uses(inventory):
        own = [each for each in available if each.covers(reference)]
        if all(each.only_adds_keys for each in own) or any(each.has_other_keys for each in own):
            continue
        is_rendered = not all(each.maker for each in own)
        if is_rendered and may_write(inventory, reference.kind, "create", "update", "patch"):
            continue  # One of the application's programs may fill it in.
        if name_provided(reference.kind, reference.name) in declared:
            continue
        present = sorted({key for each in own for key in each.keys})
        for key in (each for each in keys if each and each not in present):
            text = f"{name_object(user)} needs the key {key} of {_describe(own[0], reference)}"
            yield reference, f"{text}, which has {'only ' + ', '.join(present) if present else 'no keys'}"


def _list_uses(inventory: Inventory) -> Iterator[_Use]:
    for workload, spec in inventory.list_pod_specs():
        namespace = inventory.locate(workload)
        for reference, keys in list_contents(spec, namespace, with_sub_paths=False):
            if reference.name != PUBLISHED:
                yield _Use(reference, workload, keys)
        account = dig(spec, "serviceAccountName", default="") or dig(spec, "serviceAccount", default="")
        if account not in ("", "default"):
            yield _Use(Reference("ServiceAccount", account, namespace), workload)
    yield from (_Use(*each) for each in list_claim_uses(inventory))
    for obj in inventory.objects:
        for name, namespace, _ in list_certificate_uses(obj):
            if name:
                yield _Use(Reference("Secret", name, namespace or inventory.locate(obj)), obj)


def _list_pull_secrets(inventory: Inventory) -> Iterator[_Use]:
    accounts = ((each, each) for each in inventory.select("ServiceAccount"))
    for user, holder in (*inventory.list_pod_specs(), *accounts):
        for each in dig(holder, "imagePullSecrets", default=[]):
            if name := dig(each, "name", default=""):
                yield _Use(Reference("Secret", name, inventory.locate(user)), user)


def _list_available(inventory: Inventory) -> list[Promise]:
    rendered = [describe_own(inventory, each) for each in inventory.everything if each["kind"] in KINDS]
    claims = [Promise(each.name, kind=each.kind, namespace=each.namespace) for each, _ in list_claims(inventory)]
    return [*rendered, *claims, *list_promises(inventory)]


def _list_similar(wanted: Reference, available: Sequence[Promise], used: Collection[Reference]) -> list[str]:
    found = []
    for each in available:
        is_unused = not any(map(each.covers, used))
        if each.kind != wanted.kind:
            is_similar = is_unused and each.name == wanted.name and {each.kind, wanted.kind} == _CONTENTS
        elif each.name == wanted.name:
            is_similar = is_unused  # It is in another namespace.
        else:
            is_similar = _is_misspelling(wanted.name, each.name, is_unused=is_unused)
        if is_similar:
            found.append(_describe(each, wanted))
    return list(dict.fromkeys(found))


def _is_misspelling(wanted: str, other: str, *, is_unused: bool) -> bool:
    """Compare only the words that differ, because the release's name makes all of a chart's names look alike."""
    left, right = wanted.lower().split("-"), other.lower().split("-")
    for end in (0, -1):
        while left and right and left[end] == right[end]:
            del left[end], right[end]
    first, second = "".join(left), "".join(right)
    if not first or not second:  # One name only adds words, such as the release's name, as related objects do too.
        return is_unused or first == second
    return sorted(first) == sorted(second) or difflib.SequenceMatcher(None, first, second).ratio() >= MIN_LIKENESS


def _describe(found: Promise, wanted: Reference) -> str:
    place = "" if found.namespace in (EVERYWHERE, wanted.namespace) else f" in the namespace {found.namespace}"
    return f"the {found.kind} {found.name}{place}{f' from {found.maker}' if found.maker else ''}"

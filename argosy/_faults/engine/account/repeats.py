"""What becomes of work that is done twice. Many correct systems deliver at least once, but only after a fault."""

from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import Harm, Kind
from argosy._faults.engine.causes.repeats import REPEATED_WORK, advise_on_idempotency
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Repeat, Symptom, Write

_KINDS: Final = frozenset({Kind.REPEATED_CALL})


def allow_repeats(evidence: Evidence) -> Iterator[Allowance]:
    """Let a call be repeated with an idempotency key, and make it a risk if a disturbance can explain it."""
    yield Allowance(Rule.IDEMPOTENT, _KINDS, covers=lambda each: _read(each).is_idempotent)
    yield Allowance(Rule.AT_LEAST_ONCE, _KINDS, covers=lambda each: not _is_undisturbed(evidence, _read(each)))
    for begun_s, ended_s in evidence.busy:  # Its client may have given up waiting.
        yield Allowance(Rule.BUSY_MACHINE, _KINDS, begun_s, ended_s, covers=lambda each: not _read(each).was_answered)


def _read(harm: Harm) -> Repeat:
    assert isinstance(harm.detail, Repeat)
    return harm.detail


def _is_undisturbed(evidence: Evidence, repeat: Repeat) -> bool:
    """Return whether nothing had happened to the application from a key's request until its repeated call."""
    return any(
        max(each.begun_s, each.aftermath.until_s if each.aftermath else 0.0) <= repeat.sent_s
        and repeat.again_s <= each.ended_s
        and not each.is_installation
        for each in evidence.periods
    )


def _describe(harms: Sequence[Harm]) -> str:
    first, keys = _read(harms[0]), {_read(each).key for each in harms}
    return (
        f"{shorten(first.workload)} sent the same {first.method} to {first.dependency} more than once for "
        f"{pluralize(len(keys), 'key')}, such as {first.key}"
    )


def describe_risks(evidence: Evidence, harms: Sequence[Harm]) -> list[Cause]:
    """Return the risks for the calls that were repeated after a disturbance."""
    when = "after an earlier disturbance" if evidence.category is Category.CALM else f"in {evidence.kind}"
    return [
        Cause(
            REPEATED_WORK,
            workload,
            f"{when}, {_describe(same)}, without an idempotency key",
            advise_on_idempotency(_read(same[0]).dependency),
        )
        for workload, same in group(harms, lambda each: each.workload).items()
    ]


def describe_failures(calls: Sequence[Harm], keys: Sequence[Harm]) -> Iterator[Failure]:
    """Word the repeated calls that nothing has claimed, and the keys that have broken `--once`."""
    for workload, same in group(calls, lambda each: each.workload).items():
        text = f"without any fault, {_describe(same)}"
        yield Failure(Symptom.REPEATED_WORK, text, is_certain=True, workload=workload)
    writes = (each.detail for each in keys if isinstance(each.detail, Write))
    for name, own in group(writes, lambda each: each.read_name).items():
        text = (
            f"work was done more than once: {name} has the text of --once several times for "
            f"{pluralize(len(own), 'key')}, such as {own[0].key}"
        )
        yield Failure(Symptom.REPEATED_WORK, text, is_certain=True)

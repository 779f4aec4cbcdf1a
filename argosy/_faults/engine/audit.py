"""Looks for every write that was acknowledged since a time, with the requests of `--eventually`."""

from collections.abc import Sequence
from typing import Final

from argosy._faults.engine.bench import Bench
from argosy._faults.engine.caveats import report_doubt
from argosy._faults.engine.evidence import Write
from argosy._faults.engine.traffic.ledger import MAX_WRITES

MAX_AUDIT_S: Final = 1800.0


async def audit_writes(bench: Bench, since_s: float) -> list[Write] | None:
    """Return the writes once all are found, or no further one was found for the recovery timeout.

    None means that a backlog was still shrinking after `MAX_AUDIT_S`. Raises Interrupted.
    """
    ledgers, patience_s = bench.traffic.ledgers, bench.settings.recovery_timeout_s
    progress_s, kept = bench.now(), 0
    for ledger in ledgers:
        ledger.begin_audit(since_s, progress_s)
        if not ledger.is_complete:
            report_doubt(f"--eventually could keep only the last {MAX_WRITES} acknowledged keys; lower --rate")

    def list_writes() -> list[Write]:
        return [each for ledger in ledgers for each in ledger.list_audited()]

    def is_decided() -> bool:
        nonlocal progress_s, kept
        writes = list_writes()
        missing = [each for each in writes if not each.is_kept]
        if len(writes) - len(missing) > kept:
            progress_s, kept = bench.now(), len(writes) - len(missing)
        waited_s = bench.now() - progress_s
        return not missing or waited_s > (patience_s if _were_read(missing, progress_s) else 2 * patience_s)

    try:
        is_over = await bench.wait(is_decided, MAX_AUDIT_S, "for what --eventually must find")
        return list_writes() if is_over else None
    finally:
        for ledger in ledgers:
            ledger.end_audit()


async def await_last_looks(bench: Bench) -> None:
    """Look once more for the keys of `--once` that the last audit has found. Raises Interrupted."""

    def are_done() -> bool:
        return not sum(each.call_last_looks(bench.now()) for each in bench.traffic.ledgers)

    await bench.wait(are_done, bench.settings.recovery_timeout_s, "for what --once must find")


def _were_read(writes: Sequence[Write], since_s: float) -> bool:
    return all(each.last_read and each.last_read.sent_s >= since_s for each in writes)

"""Reads the application's data back before, between and after the faults, and adds what it finds to the result.

Each state is judged as the last one is, and gets as long to recover. Otherwise the next fault could repair what the
last one broke, and a test with more faults would pass where one with fewer fails.
"""

from collections.abc import Callable, Sequence
from typing import Final

from argosy._faults.chaos_test import anomalies
from argosy._faults.chaos_test.history import NS_PER_S
from argosy._faults.chaos_test.isolation import check_transactions, judge_isolation
from argosy._faults.chaos_test.judging.final_read import CATCH_UP_S, FinalReader, drain_keys
from argosy._faults.chaos_test.judging.ledger import Ledger
from argosy._faults.chaos_test.judging.replicas import Replicas
from argosy._faults.chaos_test.judging.verdict import add_judgement
from argosy._faults.chaos_test.options import START_TIMEOUT_S
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult, FaultRun, FinalRead
from argosy._faults.chaos_test.testbed import Testbed
from argosy._faults.chaos_test.traffic.clients import Clients
from argosy._faults.chaos_test.waiting import Waiter
from argosy._faults.engine.machine import describe_load
from argosy._kube.objects import meta
from argosy.deploy.faults.fault import join_names

_AT_FIRST: Final = "before the faults"
_AT_LAST: Final = "in the final read"


class Checks:
    """The checks of one attempt. All but `check_scaled_down` are called in the thread that injects its faults."""

    def __init__(
        self, bed: Testbed, clients: Clients, waiter: Waiter, result: ChaosTestResult, *, is_patient: bool = True
    ) -> None:
        """Without `is_patient`, a difference counts as soon as nothing suggests that it will go away."""
        self._bed, self._options, self._clients = bed, bed.options, clients
        self._waiter, self._result, self._is_patient = waiter, result, is_patient
        self.catch_up_s = min(CATCH_UP_S, max(2.0, bed.options.duration_s / 10))
        self._replicas = Replicas(clients, bed.application)
        self._ledger = Ledger(result, bed.workload)
        self._is_broken = False
        self._behind: Anomaly | None = None
        self.problem: str | None = None
        """Why the target did not recover, if a read between the faults has shown that."""
        self.is_healed = True
        """Whether every fault could be undone. If not, the target is not to blame for staying down."""
        self.is_healthy = False
        """Whether the target worked at the end."""

    def check_before_faults(self) -> bool:
        """Read everything back while the clients run. Return False if writes are lost even without a fault."""
        if not self._bed.workload.has_read:
            return True
        reader = self._make_reader(_AT_FIRST, self._options.recovery_timeout_s, settle_s=CATCH_UP_S)
        found = self._bed.loop.run(reader.read(writes_every_key=False))
        self._bed.loop.run(self._replicas.note_following())
        if self._replicas.excused:
            pods = join_names(sorted(self._replicas.excused))
            self._result.warn(f"{pods} returned no data even before the faults, so replication to it was not tested")
        if found is not None and not self._bed.stop.is_set():
            self._bed.ask(lambda: self._ledger.keep(found, _AT_FIRST))
            self._bed.ask(lambda: self._ledger.note_survivors(found, 0))
        return "lost" not in self._ledger.kept

    def check_after(self, fault: FaultRun) -> bool:
        """Judge what survived a fault, once the pods are ready. Return False if no further fault should run."""
        if not self._bed.workload.has_read:
            return True
        # The next fault could repair a broken replica, or take the only copy from under one that is just slow.
        if self.problem or not self._wait_for_replicas():
            return False
        occasion = f"after fault {fault.number}"
        # Once the test has failed, a read only tells which fault to blame, and that is not worth a long wait.
        is_judged = not self._ledger.has_failed
        reader = self._make_reader(
            occasion, self._options.recovery_timeout_s if is_judged else self._options.start_timeout_s
        )
        reader.expected = self._bed.ask(self._replicas.list_expected)
        found = self._bed.loop.run(reader.read())
        if self._bed.stop.is_set() or (found is None and not is_judged):
            return True
        if found is None:
            if reader.is_split or reader.has_unwritable_keys:
                self.problem = reader.problem
                return False
            # The workload's `read` may be to blame. The test cannot pass now, but a later fault may still show more.
            self._result.doubts.append(f"nothing could be read back {occasion}: {reader.problem}")
            return True
        if is_judged:
            self._bed.ask(lambda: self._ledger.keep(found, occasion))
            self._doubt_late_pods(found, reader, f"the read {occasion}")
        self._bed.ask(lambda: self._ledger.note_survivors(found, fault.number))
        fault.was_checked = True
        return True

    async def check_scaled_down(self, fault: FaultRun, gives_up: Callable[[], bool]) -> None:
        """Judge the data while a replica is gone, because a real scale-down is not undone."""
        if self._ledger.has_failed:
            return
        occasion = f"while fault {fault.number} had the target scaled down"
        reader = self._make_reader(occasion, self._options.recovery_timeout_s)
        reader.gives_up = gives_up
        found = await reader.read()
        if found is None and not reader.has_written and not gives_up():
            # The rest may be too few for a quorum. They returned all earlier writes before the change began.
            found = await reader.read_what_is_left(since=int(fault.begun_s * NS_PER_S))
            self._result.warn(f"no write was acknowledged {occasion}")
        if gives_up():
            return
        if found is not None:
            self._ledger.keep(found, occasion)
            self._ledger.note_survivors(found, fault.number, is_over=False)
        elif reader.has_written:
            self.problem = f"while it was scaled down, {reader.problem}"
        else:
            self._result.doubts.append(f"nothing could be read back {occasion} ({self._clients.last_error})")

    def judge(self, problem: str | None) -> None:
        """Make the final read, and add the anomalies and doubts. `problem` says why the target did not recover."""
        result = self._result
        final, unreadable = self._read_finally(is_recovered=not problem)
        add_judgement(result, self._ledger.judge_durability(final, _AT_LAST))
        self._ledger.blame_faults()
        if self._behind:
            result.anomalies.append(self._behind)
        if final is not None:
            self._note_readers(final)
        if self._options.linearizable:
            add_judgement(result, anomalies.judge_reads(result, self._options.check_budget, final))
        if self._options.isolation:
            result.final_lists = final.by_key if final and final.is_current else {}
            result.isolation = check_transactions(result, self._options)
            add_judgement(result, judge_isolation(result.isolation))
        if result.lost_while_unready and not self._bed.application.is_behind_service:
            result.notes.append(
                "the clients connect to pods even if they are not ready; if your own clients use a Service, which "
                "only leaves their open connections alone, name it with --service to test what they lose"
            )
        deletions = [each for each in result.operations if each.kind == "delete"]
        if self._clients.no_deletion_reason:
            result.notes.append(f"deletions were not tested, because {self._clients.no_deletion_reason}")
        elif deletions and not any(each.done for each in deletions):
            result.warn(f"no deletion was acknowledged, so none was tested ({deletions[0].error})")
        result.doubts += _list_ineffective(result.faults)
        self.is_healthy = not problem and not unreadable and not self._behind
        if problem or unreadable:
            self._report_unhealthy(problem or (unreadable if self._is_broken else None), unreadable)

    def _note_readers(self, final: FinalRead) -> None:
        """Record which pods served the final read, and warn of those whose data was never compared."""
        result, replicas = self._result, self._replicas
        result.read_from = sorted({self._clients.served_by.get(pod, pod) for pod in final.values})
        if left_out := [pod for pod in final.left_out if pod not in replicas.excused]:
            result.warn(f"{join_names(left_out)} did not respond to the final read, or lagged")
        pods = self._bed.ask(lambda: [meta.name(pod) for pod in self._bed.application.pods_of(0)])
        pods += sorted(set(self._bed.ask(replicas.list_expected)) - set(pods))
        if unread := [pod for pod in pods if pod not in (*result.read_from, *final.left_out)]:
            result.warn(f"the final read did not use {join_names(unread)}, so a copy of the data there may differ")

    def _make_reader(self, occasion: str, timeout_s: float, settle_s: float = 0.0) -> FinalReader:
        # Nothing shows that the shard of a key with one write is up to date, so such a write gets the longest wait.
        settle_s = CATCH_UP_S if self._clients.has_key_per_write else settle_s or self.catch_up_s
        now_s = self._clients.now_s
        record = self._ledger.start_recording(occasion)
        reader = FinalReader(self._clients, timeout_s, self.catch_up_s, settle_s, known=self._ledger.kept)
        reader.gives_up = self._bed.stop.is_set
        reader.is_patient = self._is_patient and not self._ledger.has_failed
        start_s = now_s()

        def note_read(read: FinalRead, differences: anomalies.Differences, begun_s: float) -> None:
            record(read, differences, begun_s, now_s())
            reader.is_patient &= not self._ledger.has_failed
            if (
                differences
                and reader.is_patient
                and now_s() >= start_s + self.catch_up_s
                and self._bed.progress.is_due
            ):
                what = ", ".join(f"{len(values):,} {kind}" for kind, values in differences.items())
                self._waiter.say(f"{what} {occasion}; waiting up to {timeout_s:g} s for a repair")

        reader.on_read = note_read
        return reader

    def _doubt_late_pods(self, read: FinalRead, reader: FinalReader, what: str) -> None:
        if late := [pod for pod in read.left_out if pod in reader.expected]:
            self._result.doubts.append(f"{join_names(late)} had replicated before, but missed {what}")

    def _wait_for_replicas(self) -> bool:
        """Wait until the replicas show new writes. Return False, and keep the anomaly, if one does not in time."""
        replicas, run, now_s = self._replicas, self._bed.loop.run, self._clients.now_s
        if len(self._bed.ask(replicas.list_expected)) < 2:
            return True
        self._bed.ask(replicas.begin)
        behind = list[str]()
        start_s = now_s()

        def is_done() -> bool:
            behind[:] = run(replicas.list_behind())
            # If no pod shows new writes, the trouble is not a replica's, and the final read reports it.
            return not behind or (not replicas.caught_up and now_s() >= start_s + START_TIMEOUT_S)

        if self._waiter.wait_for(is_done, self._options.recovery_timeout_s, "waiting for replicas to catch up"):
            return True
        if self._bed.stop.is_set() or not replicas.caught_up:
            return True
        last = [fault.number for fault in self._result.faults if not fault.problem][-1:]
        when = f"after fault {last[0]}" if last else "although no fault had run"
        text = f"{join_names(behind)} had replicated before, but did not catch up in {now_s() - start_s:.0f} s {when}"
        if self.is_healed and not self._waiter.list_late_nodes():
            self._behind = Anomaly("behind", text, faults=last)
        else:
            self._result.doubts.append(f"{text}, which may not be the target's fault")
        return False

    def _read_finally(self, *, is_recovered: bool) -> tuple[FinalRead | None, str | None]:
        """Return the final read, and why it is missing or may be out of date."""
        bed = self._bed
        self._waiter.say("reading everything back" + ("; press Ctrl-C again to quit" if bed.stop.is_set() else ""))
        is_patient = is_recovered and not bed.stop.is_set()
        timeout_s = self._options.recovery_timeout_s if is_patient else self._options.start_timeout_s
        gives_up = bed.stop.is_set if is_patient else bool
        awaits_replicas = is_patient and bed.workload.has_read and not self._behind and self._wait_for_replicas()
        if bed.workload.has_drain:
            return bed.loop.run(drain_keys(self._clients, timeout_s, gives_up))
        reader = self._make_reader(_AT_LAST, timeout_s)
        reader.is_patient &= is_patient
        reader.gives_up = gives_up
        reader.expected = bed.ask(self._replicas.list_expected) if awaits_replicas else ()
        if (final := bed.loop.run(reader.read())) is not None:
            self._doubt_late_pods(final, reader, "the final read")
            return final, None
        self._is_broken = (reader.is_split or reader.has_unwritable_keys) and not bed.stop.is_set()
        if bed.stop.is_set() or (is_recovered and not self._is_broken):
            return None, reader.problem
        return bed.loop.run(reader.read_what_is_left()), reader.problem

    def _report_unhealthy(self, problem: str | None, unreadable: str | None) -> None:
        result = self._result
        if withheld := self._bed.ask(self._bed.guard.list_withheld)[:3]:
            result.notes.append(
                f"clients could not reach {join_names(withheld)} at an address that was another pod's before; "
                "if the workload needs such a pod, name it as a target"
            )
        if nodes := self._waiter.list_late_nodes():
            text = f"{', '.join(nodes)} did not come back in time, which is not the target's fault"
            result.doubts.append(f"{text}; if this machine is busy ({describe_load()}), raise --recovery-timeout")
        elif deleted := self._bed.ask(self._bed.application.explain_deleted_target):
            result.doubts.append(deleted)
        elif any(fault.is_stuck for fault in result.faults):
            result.notes.append(problem or f"there was no final read: {unreadable}")
        elif problem and self.is_healed and any(not fault.problem for fault in result.faults):
            text = f"{result.target} did not recover after fault {result.faults[-1].number}: {problem}"
            result.anomalies.append(Anomaly("unrecovered", text, faults=[result.faults[-1].number]))
        else:
            result.doubts.append(problem or f"there was no final read: {unreadable}")


def _list_ineffective(faults: Sequence[FaultRun]) -> list[str]:
    """Return a doubt for each kind of which a fault had no effect or proves nothing."""
    first = {fault.kind: fault for fault in reversed(faults) if not fault.counts}
    return [
        f"fault {fault.number} {'had no effect' if fault.problem else 'does not count'}: "
        f"{fault.problem or fault.caveat}"
        + (f"; to test without it, leave {kind} out of --kinds" if kind != "step" else "")
        for kind, fault in first.items()
    ]

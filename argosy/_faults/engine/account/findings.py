"""Words the harms that no allowance has claimed as failures. Each of them is part of one."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from argosy._diagnosis.traffic.scene import group
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import changes, losses, repeats, scope
from argosy._faults.engine.account.harms import Harm, Kind
from argosy._faults.engine.evidence import Category, Evidence, Exchange, Exit, Failure, Request, Symptom, Write
from argosy._faults.engine.judges.crashes import is_crash_looping
from argosy._faults.engine.judges.durability import describe_lost
from argosy._faults.engine.judges.requests import MAX_QUIET_S, describe_losses, list_failed


def describe_harms(evidence: Evidence, harms: Sequence[Harm]) -> list[Failure]:
    """Return the failures for some harms, of which each concerns one workload if that can be told."""
    by_kind = group(harms, lambda each: each.kind)

    def take(*kinds: Kind) -> list[Harm]:
        return sorted((each for kind in kinds for each in by_kind.pop(kind, ())), key=lambda each: each.begun_s)

    failures = [_describe_lost_data(evidence, each) for each in take(Kind.LOST_DATA)]
    failures += [_describe_stuck(evidence, each) for each in take(Kind.STUCK)]
    # What the pods did that a change was waiting for is the cause of that failure.
    waiting = {pod for each in failures for pod in each.pods}
    ends = (each for each in take(Kind.EXIT, Kind.OOM_KILL, Kind.GRACE_KILL) if each.pod not in waiting)
    failures += [
        _describe_ends(evidence, same) for same in group(ends, lambda each: (each.workload, each.kind)).values()
    ]
    failures += _describe_requests(evidence, take(Kind.FAILED_REQUEST, Kind.RETRIED_REQUEST))
    for name, same in group(take(Kind.STALL), lambda each: each.name).items():
        longest = max(same, key=lambda each: each.ended_s - each.begun_s)
        text = f"{name} got no answer for {longest.ended_s - longest.begun_s:.0f} s"
        failures.append(Failure(Symptom.STALL, text, longest.requests))
    for workload, same in group(take(Kind.UNREADY), lambda each: each.workload).items():
        if pods := sorted({each.pod for each in same} - waiting):
            failures.append(
                Failure(
                    Symptom.UNREADY,
                    f"{pluralize(len(pods), 'pod')} of {workload} became unready",
                    pods=pods,
                    workload=workload,
                )
            )
    failures += [_describe_needless_outage(evidence, each) for each in take(Kind.NEEDLESS_OUTAGE)]
    for each in group(take(Kind.FAILED_JOB), lambda each: each.workload).values():
        failures.append(
            Failure(
                Symptom.FAILED_JOB,
                f"{each[0].workload} failed: {each[0].text}",
                is_certain=True,
                workload=each[0].workload,
            )
        )
    for harm in take(Kind.FAILED_TEST):
        text = f"helm test passed before the upgrade, and fails after it: {harm.text}"
        failures.append(Failure(Symptom.FAILED_TEST, text, is_certain=True, workload=harm.workload))
    failures += _describe_keys(
        evidence, [each.detail for each in take(Kind.LOST_KEY) if isinstance(each.detail, Write)]
    )
    failures += repeats.describe_failures(take(Kind.REPEATED_CALL), take(Kind.DONE_TWICE))
    failures += [_describe_silence(each.detail) for each in take(Kind.SILENT) if isinstance(each.detail, Exchange)]
    # Errors that never ended say the same.
    is_said = any(each.is_lasting and each.requests for each in failures)
    failures += [_describe_trouble(evidence, each) for each in take(Kind.NOT_RECOVERED) if not is_said]
    assert not by_kind
    return failures


def _describe_lost_data(evidence: Evidence, harm: Harm) -> Failure:
    text = f"the application reconnected but still fails, probably because {harm.text} has lost its data"
    failed = list_failed(evidence.list_sent(evidence.ended_s - MAX_QUIET_S))
    return Failure(Symptom.LOST_DATA, text, failed, is_lasting=True, workload=harm.workload)


def _describe_needless_outage(evidence: Evidence, harm: Harm) -> Failure:
    direct = [each for each in evidence.direct if each.pod == harm.pod]
    names = {each.name for each in direct}
    sent = [each for each in evidence.list_sent() if each.name in names]
    text = (
        f"{describe_losses(list_failed(sent), sent)}, because no pod of {harm.workload} was ready, "
        f"although all {len(direct)} that went straight to one succeeded"
    )
    is_certain = evidence.outage.fails_at_once and not evidence.is_overloaded
    return Failure(Symptom.NEEDLESS_OUTAGE, text, pods=[harm.pod], is_certain=is_certain, workload=harm.workload)


def _describe_stuck(evidence: Evidence, harm: Harm) -> Failure:
    text = "it can never finish" if evidence.is_blocked else harm.text
    pods = [each.name for each in changes.list_waiting(evidence)]
    return Failure(Symptom.STUCK, text, pods=pods, is_certain=evidence.is_blocked)


def _describe_ends(evidence: Evidence, harms: Sequence[Harm]) -> Failure:
    first = {each.pod: each.detail for each in reversed(harms) if isinstance(each.detail, Exit)}
    workload = harms[0].workload
    total = len({each.name for each in evidence.pods if each.workload == workload and each.existed(harms[0].begun_s)})
    where = f"{len(first)} of {pluralize(max(total, len(first)), 'pod')} of {workload}"
    text = f"containers were restarted in {where}"
    if is_memory := all(each.kind is Kind.OOM_KILL for each in harms):
        text = f"the kernel killed {len(harms)} process{'es' * (len(harms) > 1)} for lack of memory in {where}"
    # Chance does not make a program crash or exceed its limit.
    has_crashed = any(each.code and not each.failed_probe for each in first.values())
    is_certain = is_memory or (
        has_crashed and not evidence.is_overloaded and evidence.category is not Category.OUTAGE
    )
    return Failure(Symptom.RESTARTS, text, pods=sorted(first), is_certain=is_certain, exits=first, workload=workload)


def _describe_requests(evidence: Evidence, harms: Sequence[Harm]) -> Iterator[Failure]:
    if evidence.is_change or evidence.category is Category.CALM:
        if harms:
            yield changes.describe_lost_requests(evidence, [each.requests[0] for each in harms])
        return
    for same in group(harms, lambda each: tuple(evidence.serving.get(each.name, ()))).values():
        yield from _describe_in_fault(evidence, [each.requests[0] for each in same])


def _describe_in_fault(evidence: Evidence, failed: list[Request]) -> Iterator[Failure]:
    """Word the failed requests to one Service during a loss or an outage."""
    names, is_loss = {each.name for each in failed}, evidence.category is Category.LOSS
    sent = [each for each in evidence.list_sent() if each.name in names]
    wiped_out = losses.list_wiped_out(evidence) if is_loss else []
    if names & scope.list_requests(evidence, {*wiped_out, *scope.list_users(evidence, wiped_out)}):
        text = f"{describe_losses(failed, sent)}, because no replica of {', '.join(wiped_out)} was left"
        yield Failure(Symptom.OUTAGE, text, failed, evidence.hit, is_certain=True)
        return
    deadline_s = scope.find_deadline_s(evidence)
    if early := [each for each in failed if each.sent_s <= deadline_s]:
        text = describe_losses(early, sent)
        if is_loss and (unserved := sorted(names & losses.list_unserved(evidence).keys())):
            text = f"all requests {' and '.join(unserved)} failed, although other replicas were running"
            yield Failure(Symptom.OUTAGE, text, early, evidence.hit)
        elif evidence.dependency and evidence.dependency.is_optional:
            yield Failure(Symptom.NEEDS_OPTIONAL, f"{text}, although it is optional", early)
        elif any(names & set(evidence.singletons[each]) for each in evidence.max_downtimes_s):
            yield Failure(Symptom.LOST_REQUESTS, f"{text}, beyond what its singleton may cost", early)
        else:
            yield Failure(Symptom.LOST_REQUESTS, f"{text}, in pods that the fault should not have reached", early)
    if late := [each for each in failed if each.sent_s > deadline_s]:
        yield _describe_lasting(evidence, late, sent)


def _describe_lasting(evidence: Evidence, failed: list[Request], sent: Sequence[Request]) -> Failure:
    outage, since_s = evidence.outage, evidence.noticed_s or evidence.healed_s
    losses_text = describe_losses(failed, [each for each in sent if each.sent_s >= failed[0].sent_s])
    if outage.starts_pods:
        failure = _describe_new_pods(evidence)
        return replace(failure, text=f"{failure.text}: {losses_text}", requests=failed)
    event = outage.ending or f"{evidence.subject or outage.name} had returned"
    text = f"{sent[-1].sent_s - since_s:.0f} s after {'Kubernetes had noticed' if evidence.noticed_s else event}"
    pods = sorted({each.pod for each in failed if each.pod})
    return Failure(Symptom.LASTING_ERRORS, f"{text}, still {losses_text}", failed, pods, is_lasting=True)


def _describe_new_pods(evidence: Evidence) -> Failure:
    new = [each.name for each in evidence.pods if (each.created_s or 0.0) > evidence.fault_s and not each.gone_s]
    waited = f"{evidence.ended_s - evidence.healed_s:.0f} s after {evidence.subject} had returned"
    return Failure(Symptom.NOT_SERVING, f"{', '.join(new)} still did not serve {waited}", pods=new, is_lasting=True)


def _describe_trouble(evidence: Evidence, harm: Harm) -> Failure:
    if evidence.outage.starts_pods and not evidence.has_recovered:
        return _describe_new_pods(evidence)
    present = [each for each in evidence.pods if not each.deleted_s]
    crashing = [each.name for each in present if is_crash_looping(each, evidence.unhindered_s)]
    unready = [each.name for each in present if not each.was_ready(evidence.ended_s)]
    failed = list_failed(evidence.list_sent(evidence.ended_s - MAX_QUIET_S))
    return Failure(
        Symptom.NOT_RECOVERED, f"it did not recover: {harm.text}", failed, crashing or unready, is_lasting=True
    )


def _describe_keys(evidence: Evidence, lost: Sequence[Write]) -> Iterator[Failure]:
    for (name, read), same in group(lost, lambda each: (each.request.name, each.read_name)).items():
        own = [each for each in evidence.writes if (each.request.name, each.read_name) == (name, read)]
        yield Failure(Symptom.LOST_WRITES, describe_lost(same, own), is_lasting=True, writes=same)


def _describe_silence(silent: Exchange) -> Failure:
    how = " on a long-lived connection" if silent.kept else ""
    text = f"{silent.workload} had exchanged data with {silent.dependency}{how}, and did not do so again"
    return Failure(Symptom.SILENT, text, pods=silent.pods, workload=silent.workload)

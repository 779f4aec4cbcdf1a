"""Test what is told about an object that has been deleted."""

from argosy._diagnosis.why import Snapshot
from argosy._diagnosis.why.diagnosis import explain_missing
from tests.unit.argosy._diagnosis.why.objects import NOW, build_object, event, pod


def test_a_deleted_job_is_explained_by_the_events_of_its_last_run() -> None:
    job, earlier = build_object("Job", "load"), build_object("Job", "load", metadata={"uid": "earlier"})
    events = [
        event(earlier, "DeadlineExceeded", "too slow", 300),
        event(pod("load-aaaaa"), "Failed", "of the earlier run", 290),
        event(job, "SuccessfulCreate", "Created pod: load-x7k2p", 30, type="Normal"),
        event(pod("load-x7k2p"), "FailedMount", "no ConfigMap", 20),
        event(pod("load-test-x7k2p"), "Failed", "of another Job", 15),
    ]
    told = explain_missing(Snapshot(events, now=NOW), "Job", "shop", "load")
    assert told.events == ("30s ago, SuccessfulCreate: Created pod: load-x7k2p", "20s ago, FailedMount: no ConfigMap")
    assert "it was deleted" in str(told) and "keep=True" in told.findings[0].advice
    assert "deleted" not in str(explain_missing(Snapshot(events, now=NOW), "Job", "shop", "laod"))

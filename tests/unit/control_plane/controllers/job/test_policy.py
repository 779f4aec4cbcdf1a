"""Tests for Job backoff and failure policies."""

from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.job import policy as job_policy


def test_failure_backoff_grows_to_its_maximum_and_resets_on_success() -> None:
    def ended(at_s: int) -> JsonObject:
        stamp = f"2027-01-01T00:{at_s // 60:02}:{at_s % 60:02}Z"
        return {"status": {"containerStatuses": [{"state": {"terminated": {"finishedAt": stamp}}}]}}

    zero = parse_rfc3339("2027-01-01T00:00:00Z")
    backoff = job_policy.FailureBackoff()
    assert backoff.remaining_s(zero, 10, 360) == 0
    backoff = backoff.with_finished_pods([], [ended(20), ended(10)])
    assert backoff == job_policy.FailureBackoff(2, zero + 20)
    assert backoff.remaining_s(zero + 25, 10, 360) == 15
    assert job_policy.FailureBackoff(9, zero).remaining_s(zero, 10, 360) == 360
    assert backoff.with_finished_pods([ended(30)], [ended(29), ended(31)]) == job_policy.FailureBackoff(1, zero + 31)
    assert backoff.with_finished_pods([ended(30)], []) == job_policy.FailureBackoff()

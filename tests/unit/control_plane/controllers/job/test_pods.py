"""Tests for the names and finish times of a Job's pods."""

from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.job import pods as job_pods
from tests.unit.control_plane.controllers.job.test_controller_indexed import indexed_job


def test_pod_finish_time_falls_back_from_containers_to_other_timestamps() -> None:
    def pod(*ends: str | None, ready: str = "", deleted: str = "") -> JsonObject:
        states = [{"state": {"terminated": {"finishedAt": end}} if end else {"running": {}}} for end in ends]
        condition = [{"type": "Ready", "status": "False", "lastTransitionTime": ready}] if ready else []
        metadata: JsonObject = {"creationTimestamp": "2027-01-01T00:00:00Z"}
        if deleted:
            metadata |= {"deletionTimestamp": deleted, "deletionGracePeriodSeconds": 30}
        return {"metadata": metadata, "status": {"containerStatuses": states, "conditions": condition}}

    early, late, later = "2027-01-01T01:00:00Z", "2027-01-01T02:00:00Z", "2027-01-01T03:00:30Z"
    assert job_pods.finish_time(pod(early, late)) == parse_rfc3339(late)
    assert job_pods.finish_time(pod(early, None, ready=late)) == parse_rfc3339(late)
    assert job_pods.finish_time(pod(deleted=later)) == parse_rfc3339("2027-01-01T03:00:00Z")
    assert job_pods.finish_time(pod()) == parse_rfc3339("2027-01-01T00:00:00Z")


def test_long_names_leave_room_for_the_random_part() -> None:
    made = {**indexed_job(100_000), "metadata": {"name": "n" * 57, "namespace": "default", "uid": "u"}}
    name = job_pods.new_pod(made, 99_999)["metadata"]["generateName"]
    assert len(name) == 58 and name.endswith("-99999-")

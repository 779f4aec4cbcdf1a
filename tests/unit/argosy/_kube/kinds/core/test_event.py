# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Events of both API groups are views of one object."""

from tests.unit.argosy._kube.kinds.rules import EARLIER_TIMESTAMP, kind_of, table_cells


def test_core_and_events_api_share_one_object() -> None:
    kind = kind_of("Event")
    core = {
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": "e"}, "message": "m", "reason": "r", "type": "Normal",
        "involvedObject": {"kind": "Pod", "name": "p", "namespace": "n"}, "source": {"component": "c", "host": "h"},
        "firstTimestamp": EARLIER_TIMESTAMP, "lastTimestamp": EARLIER_TIMESTAMP, "count": 3, "reportingComponent": "",
        "reportingInstance": "", "eventTime": None,
    }  # fmt: skip
    (version,) = kind.other_versions
    new = version.from_storage(core)
    assert new["apiVersion"] == "events.k8s.io/v1"
    assert (new["note"], new["regarding"]["name"], new["deprecatedCount"]) == ("m", "p", 3)
    assert new["eventTime"] is None
    assert version.to_storage(new) == core
    assert [column.name for column in kind.table_columns] == [
        "Last Seen", "Type", "Reason", "Object", "Subobject", "Source", "Message", "First Seen", "Count", "Name",
    ]  # fmt: skip
    shown = table_cells("Event", core)
    assert (shown["Last Seen"], shown["Object"], shown["Source"], shown["Count"]) == ("90s", "pod/p", "c, h", 3)
    assert kind.fields["involvedObject.name"](core) == (version.fields or {})["regarding.name"](core) == "p"

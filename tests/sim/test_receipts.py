"""Tests that the simulation detects an acknowledged write that is missing or altered."""

from argosy.control_plane.apiserver.state.storage import codec
from argosy.etcd.state.key_version import KeyVersion
from tests.sim.ledger import Ledger
from tests.sim.receipts import AcknowledgedWrites

KEY = b"/registry/configmaps/default/m"
STORED = codec.encode({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m"}, "data": {"a": "1"}})
ANSWER = b"\x0a\x7f" + codec.insert_resource_version(STORED, 7)


def lost(*items: KeyVersion) -> list[str]:
    said: list[str] = []
    ledger, receipts = Ledger(said.append), AcknowledgedWrites()
    for item in items:
        ledger.changes.setdefault(item.mod_revision, {})[item.key] = item
    receipts.record(ANSWER)
    receipts.record(b"the object has been modified")
    assert receipts.count == 1
    receipts.check(ledger, said.append)
    return said


def test_write_stored_as_acknowledged_is_not_reported_lost() -> None:
    claim = KeyVersion.build(b"/registry/ranges/nodeports", b"{}", 7, 7, 1, 0)
    assert lost(claim, KeyVersion.build(KEY, STORED, 7, 7, 1, 0)) == []
    assert lost(KeyVersion.tombstone(KEY, 7)) == []


def test_missing_or_altered_write_is_reported_lost() -> None:
    assert "lost at 7" in lost()[0]
    assert "lost at 7" in lost(KeyVersion.build(KEY, STORED.replace(b'"1"', b'"2"'), 7, 7, 1, 0))[0]

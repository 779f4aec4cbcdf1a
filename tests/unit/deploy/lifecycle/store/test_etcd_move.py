"""Tests that a cluster is pointed only at an etcd that holds its own objects."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy.deploy.lifecycle.store import etcd_move
from argosy.deploy.spec import cluster, external_etcd
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError

CONFIG = ClusterConfig("unit", stores=0, etcd_servers=("http://127.0.0.1:1",))
OTHER = ClusterConfig("other", stores=0, etcd_servers=("http://127.0.0.1:3",))


@pytest.mark.parametrize(
    ("port", "stored", "message"),
    [
        (2, b"", "holds no cluster"),
        (2, b'{"data":{"ca.crt":"BEGIN\\ntheirs"}}', "holds another cluster"),
        (3, b'{"data":{"ca.crt":"BEGIN\\nours"}}', "'other' already uses"),
    ],
)
def test_wrong_etcd_is_rejected(port: int, stored: bytes, message: str, tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "ca.crt").write_text("BEGIN\nours\n")
    monkeypatch.setattr(cluster, "list_clusters", lambda: ["other"])
    monkeypatch.setattr(cluster, "load_config", lambda _layout: OTHER)
    monkeypatch.setattr(external_etcd, "validate_external_etcd", lambda *_, **__: None)
    monkeypatch.setattr(external_etcd, "read_key", lambda *_: stored)
    layout = SimpleNamespace(name="unit", pki_dir=str(tmp_path))
    with pytest.raises(ConfigError, match=message):
        etcd_move.apply_etcd_flags(layout, CONFIG, f"http://127.0.0.1:{port}", external_etcd.EtcdTlsFiles())

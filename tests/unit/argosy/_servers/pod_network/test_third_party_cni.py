"""Test detection of missing kernel features that CNI plugins need."""

import gzip

from argosy._servers.pod_network.third_party_cni import KERNEL_FEATURES, detect_missing_features


def test_missing_features_come_from_the_first_existing_kernel_config(tmp_path) -> None:
    lines = [f"{option}=m" for name, (option, _) in KERNEL_FEATURES.items() if name not in ("IPIP", "Geneve")]
    text = "\n".join([*lines, "# CONFIG_NET_IPIP is not set"]).encode()
    (tmp_path / "config").write_bytes(text)
    (tmp_path / "config.gz").write_bytes(gzip.compress(text))
    for name in ("config", "config.gz"):
        assert detect_missing_features([f"{tmp_path}/none.gz", f"{tmp_path}/{name}"]) == ["IPIP", "Geneve"]
    assert detect_missing_features([f"{tmp_path}/none"]) == []

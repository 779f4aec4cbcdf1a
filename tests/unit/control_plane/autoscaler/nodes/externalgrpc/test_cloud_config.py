"""Tests for the `--cloud-config` file and its mTLS settings, on a real socket."""

from pathlib import Path

import pytest

from argosy._base.host import real_host
from argosy._wire import pki
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Tls
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.externalgrpc import cloud_config, service
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider
from argosy.control_plane.autoscaler.nodes.provider import NodeProvider, ProviderError, read_provider_snapshot
from argosy.control_plane.autoscaler.nodes.provider_choice import open_provider
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.nodes_world import group


def provider_from_config(folder: Path, text: str, **flags: tuple[str, ...]) -> NodeProvider:
    file = folder / "cloud.yaml"
    file.write_text(text, encoding="utf-8")
    config = Config(api_servers=(), cloud_provider="externalgrpc", cloud_config=str(file), **flags)
    return open_provider(config, real_host())


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_cloud_config_is_read_in_common_editor_encodings(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "cloud.yaml"
    file.write_bytes('Address: "[::1]:8086"\r\ncert: ""\r\nkey:\r\ngrpc_timeout: 1m30s\r\n'.encode(encoding))
    assert cloud_config.load_cloud_config(str(file)) == cloud_config.CloudConfig("[::1]:8086", None, 90.0)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "it must be a mapping"),
        ("address: [", "it is not valid YAML"),
        ("address: provider", "address must be HOST:PORT or unix:PATH, not 'provider'"),
        ("address: https://provider:8086", "address must be HOST:PORT"),
        ("address: provider:8086\nca: x", "unknown key 'ca'; supported keys: address, cacert"),
        ("address: provider:8086\ncacert: x", "together; missing: cert, key"),
        ("address: provider:8086\ngrpc_timeout: 5", "grpc_timeout must be a duration such as 5s, not '5'"),
        ("{address: 'provider:8086', cacert: HERE/x, cert: x, key: x}", "/x cannot be read: No such file"),
        (
            "{address: 'p:1', cacert: HERE/cloud.yaml, cert: HERE/cloud.yaml, key: HERE/cloud.yaml}",
            "must be PEM files",
        ),
    ],
)
def test_invalid_cloud_config_is_rejected(tmp_path: Path, text: str, said: str) -> None:
    with pytest.raises(ValueError, match=f"--cloud-config .*cloud.yaml: .*{said}"):
        provider_from_config(tmp_path, text.replace("HERE", str(tmp_path)))


def test_nodes_flag_is_rejected_for_externalgrpc(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="cannot be used with externalgrpc"):
        provider_from_config(tmp_path, "address: provider:8086", nodes=("0:1:small",))


@scene(real_time)
async def test_mtls_accepts_only_certificates_from_the_configured_ca(*, tmp_path: Path) -> None:
    authority, other = (pki.CertificateAuthority.create(name, real_host()) for name in ("groups", "other"))
    authority.key_pair.write(f"{tmp_path}/ca")
    authority.issue("autoscaler").write(f"{tmp_path}/known")
    other.issue("autoscaler").write(f"{tmp_path}/stranger")
    shown = authority.issue("provider", hosts=["127.0.0.1"], server=True, client=False)
    methods = service.build_grpc_methods(HollowProvider(None, [group()]))
    server = await Http2Network().serve(
        "127.0.0.1:0", methods, Tls(authority.certificate, shown.certificate, shown.key)
    )

    async def groups(name: str) -> list[str]:
        files = f"cacert: {tmp_path}/ca.crt\ncert: {tmp_path}/{name}.crt\nkey: {tmp_path}/{name}.key" if name else ""
        provider = provider_from_config(tmp_path, f"address: {server.address}\ngrpc_timeout: 1m\n{files}")
        try:
            return list((await read_provider_snapshot(provider)).groups)
        finally:
            await provider.close()

    try:
        assert await groups("known") == ["small"]
        for name in ("stranger", ""):
            with pytest.raises(ProviderError):
                await groups(name)
    finally:
        await server.stop(0.0)

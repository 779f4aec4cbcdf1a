"""Tests for reading a TracingConfiguration."""

import pytest

from argosy._base.config_file.tracing import TracingSettings, dial_address, read_file

HEAD = "kind: TracingConfiguration\napiVersion: apiserver.config.k8s.io/"


@pytest.mark.parametrize("version", ["v1", "v1beta1", "v1alpha1"])
def test_every_version_has_the_same_defaults(tmp_path, version) -> None:
    (tmp_path / "t").write_text(HEAD + version)
    assert read_file(str(tmp_path / "t")) == TracingSettings("localhost:4317", 0)


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("", "expected one TracingConfiguration"),
        ("endpoint: a:1", "apiVersion and kind are missing"),
        (HEAD + "v2", "line 2, apiVersion"),
        (HEAD + "v1\nendpont: a:1", "endpont: unknown field"),
        *((f"{HEAD}v1\nendpoint: {it}", "line 3, endpoint") for it in ("http://a:1", "a:0", "a..b:1", "unix://")),
        *((f"{HEAD}v1\nsamplingRatePerMillion: {it}", "samplingRatePerMillion") for it in (-1, 0.5, 1000001)),
    ],
)
def test_errors_name_the_field(tmp_path, text, complaint) -> None:
    (tmp_path / "t").write_text(text)
    with pytest.raises(ValueError, match=complaint):
        read_file(str(tmp_path / "t"))


def test_endpoints_become_addresses() -> None:
    endpoints = ("[::1]:1", "dns:///a.b:1", "unix:///a", "unix-abstract:a")
    assert list(map(dial_address, endpoints)) == ["[::1]:1", "a.b:1", "unix:/a", "unix:@a"]

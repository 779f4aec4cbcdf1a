"""Test that the proxy variables mean what they mean to kubectl."""

import pytest

from argosy._sdk.config.proxies import choose_proxy
from argosy._sdk.config.server import ServerConfig


@pytest.mark.parametrize(
    ("server", "no_proxy", "is_proxied"),
    [
        ("https://api.example.test", "", True),
        ("http://api.example.test", "", False),
        ("https://localhost:6443", "", False),
        ("https://api.example.test", "*", False),
        ("https://api.example.test", "other, EXAMPLE.test", False),
        ("https://notexample.test", "example.test,,", True),
        ("https://example.test", ".example.test", True),
        ("https://api.example.test", "*.example.test:443", False),
        ("https://api.example.test", "example.test:6443", True),
        ("https://10.96.0.1", "10.96.0.0/12", False),
        ("https://10.200.0.1", "10.96.0.0/12", True),
        ("https://[fd00::1]", "fd00::/64", False),
        ("https://[fd00::1]:6443", "[fd00::1]:6443", False),
    ],
)
def test_no_proxy(server: str, no_proxy: str, is_proxied: bool) -> None:
    chosen = choose_proxy(ServerConfig(server), {"https_proxy": "proxy.test:3128", "NO_PROXY": no_proxy})
    assert chosen == ("http://proxy.test:3128" if is_proxied else "")


def test_proxy_url_wins_and_is_checked() -> None:
    assert (
        choose_proxy(ServerConfig("https://localhost", proxy_url="SOCKS5://u@p"), {"NO_PROXY": "*"})
        == "socks5://u:@p:1080"
    )
    with pytest.raises(ValueError, match=r"proxy-url .* is not an http"):
        choose_proxy(ServerConfig("https://localhost", proxy_url="ftp://p"), {})

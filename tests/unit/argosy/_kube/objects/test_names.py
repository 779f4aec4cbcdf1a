"""Test validation of every name format, with upstream's error messages."""

import itertools
import re

import pytest

from argosy._kube.objects import names


@pytest.mark.parametrize(
    ("check", "good", "bad"),
    [
        (names.check_dns_label, ["a", "a-b", "0", "x" * 63], ["", "-a", "a-", "A", "a_b", "x" * 64, "a.b", "a\n"]),
        (names.check_dns_subdomain, ["a", "a.b-c", "1.2", "x" * 253],
            ["", "a..b", ".a", "A", "x" * 254, "a/b", "a\n"]),
        (names.check_dns1035_label, ["a", "a1"], ["1a", "", "a-", "a.b"]),
        (names.check_qualified_name, ["a", "A_b.c", "x.io/Y"], ["", "/a", "a/", "a/b/c", "-a", "X.io/y", "a" * 64]),
        (names.check_label_value, ["", "a", "A_b.c-1"], ["-", "a b", "x" * 64, "a\n"]),
        (names.check_config_key, ["a", ".a", "A_b-c", "a.."], ["", "a/b", "..", ".", "..a", "x" * 254]),
        (names.check_env_name, ["A", "a.b-c", "with space"], ["", "a=b", "é"]),
        (names.check_path_segment, ["system:node", "a b"], [".", "..", "a/b", "a%b"]),
        (names.check_port_name, ["http", "a-1"], ["", "-a", "1", "a--b", "HTTP", "x" * 16]),
        (names.check_port, [1, 65535], [0, 65536, -1, None]),
        (names.check_http_header, ["X-A"], ["", "a b", "é"]),
        (names.check_ip, ["10.0.0.1", "::1"], ["", "1.2.3", "fe80::1%eth0", "010.0.0.1", None, 1, "::ffff:1.2.3.4"]),
        (names.check_cidr, ["10.0.0.0/8", "fd00::/64", "10.0.0.1/32"],
         ["10.0.0.0", "10.0.0.0/33", "", None, "10.0.0.1/8", "10.0.0.0/08", "::ffff:10.0.0.0/104",
          "10.0.0.0/255.0.0.0"]),
    ],
)  # fmt: skip
def test_names(check, good, bad) -> None:  # type: ignore[no-untyped-def]
    assert [text for text in good if check(text)] == []
    assert [text for text in bad if not check(text)] == []


def test_name_error_messages_match_upstream() -> None:
    assert names.check_cidr("10.0.0.1/8") == ["must not have bits set beyond the prefix length"]
    assert names.check_cidr("10.0.0.0/08") == ["must not have leading 0s in IP or prefix length"]
    assert names.check_cidr("010.0.0.0/8") == ["must not have leading 0s in IP or prefix length"]
    assert names.check_cidr("::ffff:1.0.0.0/104") == ["must not have an IPv4-mapped IPv6 address"]
    assert names.check_ip("010.0.0.1") == ["must not have leading 0s"]
    assert names.check_ip("::ffff:1.2.3.4") == ["must not be an IPv4-mapped IPv6 address"]
    assert names.check_dns_subdomain("A") == [
        "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must "
        "start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is "
        "'[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')"
    ]
    assert names.check_dns_label("A")[0].endswith(
        "(e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"
    )
    assert names.check_qualified_name("a/b/c") == [
        "a valid label key must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an "
        "alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is "
        "'([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]') with an optional DNS subdomain prefix and '/' (e.g. "
        "'example.com/MyName')"
    ]
    assert names.check_interface_address("10.9.8.7/24") == names.check_interface_address("2001:db8::1/64") == []
    assert names.check_dns_label("x" * 64) == ["must be no more than 63 characters"]
    assert names.check_dns_label("a.b") == ["must not contain dots"]


def test_name_checks_agree_with_the_regexes_in_their_messages() -> None:
    texts = ["".join(letters) for size in range(7) for letters in itertools.product("a-.A", repeat=size)]
    for check, message in (
        (names.check_dns_label, names.DNS_LABEL_MESSAGE),
        (names.check_dns_subdomain, names.SUBDOMAIN_MESSAGE),
    ):
        quoted = re.compile(message.rpartition(" is '")[2].removesuffix("')"))
        assert [text for text in texts if not check(text)] == list(filter(quoted.fullmatch, texts))


def test_ipv4_octets_are_limited_to_255() -> None:
    assert [number for number in range(1000) if not names.check_ip(f"10.{number}.0.{number}")] == list(range(256))

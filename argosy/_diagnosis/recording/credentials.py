"""Finds tokens, passwords and encoded keys within one line of text.

Containers choose this text, so every pattern must run in linear time: each one either consumes the run of characters
that it scans or can start only at the beginning of such a run.
"""

import binascii
import re
from collections.abc import Iterator
from typing import Final

REDACTED: Final = "(redacted)"
_NAME: Final = (
    r"token|passw(?:or)?d|passphrase|(?:api|private|secret[-_]?access|certificate)[-_]?key|secret_key"
    r"|client[-_]?secret|(?-i:_SECRET)|token-secret|client-key-data"
)
_NAME_END: Final = re.compile(rf"(?:{_NAME}|^authorization)$", re.IGNORECASE)
_NAMED: Final = re.compile(
    rf"""(?:{_NAME})(?:\\*+["'])?(?:,\s?\\*+["']value\\*+["'])?(?P<sign>[ \t]*+[=:])[ \t]*+"""
    r"""(?:(?P<quote>\\*+["'])(?P<quoted>[^"'\\]++(?:\\++[^"'\\]++)*)|(?P<bare>[^\s"'\\,&=(\[{|>][^\s"'\\,&]*+))""",
    re.IGNORECASE,
)
_FLAG: Final = re.compile(
    rf"""((?<![\w-])--[\w-]{{0,40}}?(?:{_NAME})(?: ++["']?|["'], ?["']))[^\s"'\\(-][^\s"'\\]*+""", re.IGNORECASE
)
_YAML_KEY_START: Final = re.compile(r"[ \t-]*+[\w.-]*+")
_AUTHORIZATION: Final = re.compile(
    r"""(authorization\W{1,8}(?:bearer|basic|token) ++|\b(?P<alone>bearer) ++)(?P<value>[\w.~+/=:-]++)""",
    re.IGNORECASE,
)
_IN_URL: Final = re.compile(r"""(://[^\s/:@"']*+:)(?!SECRET@)[^\s/@"']++(?=@)""")
_JWT: Final = re.compile(r"eyJ[\w-]*+(?:\.[\w-]++){0,4}")
_SHORTEST_JWT_HEADER: Final = 11
_TOKEN: Final = re.compile(
    # A bootstrap token. Join tokens add the CA's hash, and those for control planes also a key.
    r"(?<![\w.-])[a-z0-9]{6}\.(?:[a-z0-9]{16}(?:\.[0-9a-f]{16,}+){1,2}|(?![a-z]{16})[a-z0-9]{16}(?![\w-]|\.\w))"
    r"|\b(?:gh[opsur]_|github_pat_|glpat-)[\w-]{20,}+"
)
_BASE64: Final = re.compile(r"(?<![A-Za-z0-9+/])[A-Za-z0-9+/]{40,}+={0,2}")
_BINARY_KEY: Final = re.compile(rb"\x30(?:\x82..|\x81.|.)\x02\x01[\0\1][\x02\x04\x30]|openssh-key-v1", re.DOTALL)
"""The start of a private key in DER (PKCS #1, PKCS #8, SEC 1) or in OpenSSH's format."""
_COMMAND: Final = re.compile(
    r"""\b(?:create|patch)["', ]++(?:(?:-n|--namespace)["', =]++[\w-]++["', ]++)?secrets?\b.*"""
)
_CONTENT: Final = re.compile(
    r"""(--from-literal[= ]'?[\w.-]{1,253}+=|--docker-password[= ]|(?<!\w)(?:-p|--patch)[= '"])"""
    r"(?!(?:VALUE|PASSWORD)(?!\S)|SECRET(?![^\s'])).*"
)
"""Matches the Secret data in a kubectl command. It extends to the end of the line, because the quoting is unknown."""
_NO_CREDENTIAL: Final = re.compile(
    r"…|VALUE|PASSWORD|SECRET|\{key\}|\{setup\.\w+\}|(?i:true|false|yes|no|on|off|null|none|enabled|disabled"
    r"|ok|valid|expired|invalid|missing|required|revoked|refreshed|rejected)[.;)]?"
)
"""Matches switches, states, and the placeholders in suggested commands and replay commands. It must match the whole
value, because a password may begin with one of these words.
"""
_WORDS: Final = (b"token", b"passw", b"passphrase", b"key", b"secret", b"bearer", b"authorization", b"eyj", b"@")
_PREFIXES: Final = (b"ghp_", b"gho_", b"ghs_", b"ghu_", b"ghr_", b"github_pat_", b"glpat-")
_SHAPES: Final = bytes(ord("a") if bytes([code]).isalnum() or code in b"+/" else code for code in range(256))


def may_contain_credential(data: bytes) -> bool:
    """Return whether text may hold a credential. This is a fast check: False means that `redact` would change
    nothing.
    """
    lower, shape = data.lower(), data.translate(_SHAPES)
    return b"a" * 40 in shape or b"." + b"a" * 16 in shape or any(word in lower for word in _WORDS + _PREFIXES)


def is_sensitive_name(name: str) -> bool:
    """Return whether the name of a field, flag or variable says that its value is a credential."""
    return _NAME_END.search(name) is not None


def is_credential(name: str, value: str) -> bool:
    """Return whether a field or variable has a credential's name, and a value that could be one."""
    return bool(value) and is_sensitive_name(name) and not _NO_CREDENTIAL.fullmatch(value)


def find_named_values(line: str) -> Iterator[str]:
    """Yield the passwords in URLs, and the values of settings whose names say that they are credentials."""
    yield from (match[0].removeprefix(match[1]) for match in _IN_URL.finditer(line))
    values = (match["quoted"] or match["bare"] for match in _NAMED.finditer(line))
    yield from (value for value in values if not _NO_CREDENTIAL.fullmatch(value))


def looks_random(word: str) -> bool:
    """Return whether a word mixes letter cases the way base64 does and prose does not."""
    return word[1:] != word[1:].lower() and word != word.upper()


def redact(line: str) -> str:
    """Return the line with each credential replaced by `REDACTED`."""
    line = _COMMAND.sub(lambda command: _CONTENT.sub(rf"\1{REDACTED}", command[0]), line)
    line = _BASE64.sub(lambda match: REDACTED if _encodes_credential(match[0]) else match[0], line)
    line = _JWT.sub(lambda match: REDACTED if match[0].find(".") >= _SHORTEST_JWT_HEADER else match[0], line)
    line = _TOKEN.sub(REDACTED, line)
    line = _AUTHORIZATION.sub(_without_authorization, line)
    line = _IN_URL.sub(rf"\1{REDACTED}", line)
    line = _FLAG.sub(_without_flag_value, line)
    first_key = _YAML_KEY_START.match(line)
    key_end = first_key.end() if first_key else 0
    return _NAMED.sub(lambda match: _without_value(match, key_end), line)


def _without_flag_value(match: re.Match[str]) -> str:
    return match[0] if _NO_CREDENTIAL.fullmatch(match[0], len(match[1])) else match[1] + REDACTED


def _without_authorization(match: re.Match[str]) -> str:
    is_harmless = match["value"] == "SECRET" or (match["alone"] and _is_prose(match["value"]))
    return match[0] if is_harmless else match[1] + REDACTED


def _without_value(match: re.Match[str], first_key_end: int) -> str:
    """Return the text of a matched `name=value` or `name: value` pair with its value redacted.

    For example, `token=x`, `"token": "x"` and YAML's `token: x` are redacted. Prose such as `cannot get token:
    connection refused` is returned unchanged, and so are values such as `true`. `first_key_end` is the offset at
    which the line's first key ends, which is used to recognize YAML.
    """
    group = "quoted" if match["quote"] else "bare"
    if _NO_CREDENTIAL.fullmatch(match[group]):
        return match[0]
    if group == "bare" and match["sign"].endswith(":"):
        is_yaml = match.start("sign") == first_key_end and match.end() == len(match.string)
        if not is_yaml and _is_prose(match[group]):
            return match[0]
    return match.string[match.start() : match.start(group)] + REDACTED


def _is_prose(word: str) -> bool:
    letters = word.rstrip(".:;)").replace("-", "")
    return len(letters) < 6 or (letters.isalpha() and len(letters) < 16 and not looks_random(letters))


def _encodes_credential(word: str) -> bool:
    """Return whether base64 decodes to a private key, a kubeconfig with credentials, or a JWT."""
    digits = word.rstrip("=")
    data = binascii.a2b_base64(digits[: len(digits) // 4 * 4])
    if _BINARY_KEY.match(data) or any(mark in data for mark in (b"PRIVATE KEY", b"client-key-data", b" token: ")):
        return True
    return data.startswith(b"eyJ") or b'"auths"' in data or b"LS0tLS1CRUdJTi" in data

"""Parses the request that a traffic probe repeats, which is written as `POST ingress/shop/orders -d {}`."""

import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from argosy._diagnosis.given_values import GivenValues
from argosy.deploy.faults.fault import FaultError

MAX_BODY_BYTES: Final = 16 << 20
FORM: Final = "[METHOD] TARGET [-H 'NAME: VALUE']... [-d BODY] [--contains TEXT]... [--once TEXT]"
GRPC: Final = "GRPC"
WEBSOCKET: Final = "WS"
STREAM: Final = "STREAM"
"""These three stand in the place of an HTTP method."""
HEALTH_METHOD: Final = "/grpc.health.v1.Health/Check"
KEY: Final = "{key}"
"""Stands for a number that is new in each request."""
Headers = Mapping[str, str] | Iterable[str]
"""Headers by name, or as `NAME: VALUE` strings."""

_TOKEN: Final = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_OPTIONS: Final = {
    **dict.fromkeys(("-H", "--header"), "header"),
    **dict.fromkeys(("-d", "--data", "--body"), "body"),
    "--contains": "text",
    "--once": "once",
}
_FRAMING_HEADERS: Final = ("content-length", "transfer-encoding", "upgrade")


@dataclass(frozen=True)
class ProbeRequest:
    """The request that a traffic probe repeats. Its text leaves out what may be secret."""

    target: str = field(repr=False)
    method: str = "GET"
    headers: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    body: bytes = field(default=b"", repr=False)
    contains: tuple[bytes, ...] = field(default=(), repr=False)
    """The texts that the body of each response must have."""
    once: tuple[bytes, ...] = field(default=(), repr=False)
    """Those of them that it must not have twice."""
    descriptors: tuple[bytes, ...] = field(default=(), repr=False)
    """The encoded FileDescriptorSets in which to look for a gRPC method."""
    pod: str = ""
    """The `namespace/name` of a pod behind the target. If set, the request goes straight to it, ready or not."""

    def __str__(self) -> str:
        shown = self.shown_target
        return shown if shown.lower().startswith("tcp://") else f"{self.method} {shown}"

    @property
    def shown_target(self) -> str:
        """The target with placeholders for the values of its query."""
        return GivenValues().hide_url(self.target)

    @property
    def has_key(self) -> bool:
        """Whether `KEY` is part of it."""
        return self.with_key("") != self

    def with_key(self, key: str) -> ProbeRequest:
        """Return it with a key in the place of `KEY`."""
        (body,), contains, once = (
            tuple(each.replace(KEY.encode(), key.encode()) for each in texts)
            for texts in ((self.body,), self.contains, self.once)
        )
        headers = tuple((name, value.replace(KEY, key)) for name, value in self.headers)
        return replace(
            self, target=self.target.replace(KEY, key), headers=headers, body=body, contains=contains, once=once
        )

    def header(self, name: str) -> str:
        """Return the first header with this lowercase name, or an empty string."""
        return next((value for key, value in self.headers if key.lower() == name), "")

    @property
    def is_replayable(self) -> bool:
        """Whether clients send it again if a reused connection closes, as `isReplayable` in Go's net/http decides."""
        has_key = any(name.lower() in ("idempotency-key", "x-idempotency-key") for name, _ in self.headers)
        return has_key or self.method in ("GET", "HEAD", "OPTIONS", "TRACE", "QUERY")


def parse_request(
    text: str,
    method: str = "",
    headers: Headers = (),
    body: str | bytes | None = None,
    read: Callable[[str], bytes] | None = None,
    contains: str | Iterable[str] = (),
) -> ProbeRequest:
    """Parse a request that is written as `FORM` says, and add the other arguments. Raises FaultError.

    As with curl, a request with a body is a POST by default, and `-d @FILE` reads a file. `read` replaces
    `read_body` for that.
    """
    written, target, rest = _split_request(text)
    shown = GivenValues().hide_url(target)
    if written and method and written.upper() != method.upper():
        raise FaultError(f"the request has two methods, {written} and {method}; give one")
    options = list(_parse_options(rest, shown))
    bodies = [(read or read_body)(value) for name, value in options if name == "body"]
    bodies += [] if body is None else [body.encode(errors="surrogateescape") if isinstance(body, str) else body]
    if len(bodies) > 1 or any(len(each) > MAX_BODY_BYTES for each in bodies):
        raise FaultError(f"the request to {shown} may have one body, of at most {MAX_BODY_BYTES >> 20} MiB")
    method = (written or method or ("POST" if bodies else "GET")).upper()
    if method == WEBSOCKET:
        target = re.sub("(?i)^ws(s?)://", r"http\1://", target)
    if not _TOKEN.fullmatch(method) or method == "CONNECT":
        raise FaultError(f"cannot probe with the method {method!r}; use one such as GET or POST")
    lines = [f"{name}: {value}" for name, value in headers.items()] if isinstance(headers, Mapping) else headers
    lines = [*(value for name, value in options if name == "header"), *([lines] if isinstance(lines, str) else lines)]
    texts = [value for name, value in options if name in ("text", "once")]
    texts += [contains] if isinstance(contains, str) else contains
    if target.lower().startswith("tcp://") and (lines or bodies or texts or method != "GET"):
        raise FaultError(f"{shown} only opens connections, so it takes no method, headers or body, and no --contains")
    required = tuple(each.encode(errors="surrogateescape") for each in texts)
    once = tuple(value.encode(errors="surrogateescape") for name, value in options if name == "once")
    request = ProbeRequest(target, method, tuple(map(_parse_header, lines)), b"".join(bodies), required, once)
    _validate_contains(request)
    return request


def _validate_contains(request: ProbeRequest) -> None:
    if not request.contains:
        return
    flag = "--once" if request.once else "--contains"
    if not all(request.contains):
        raise FaultError(f"{request}: {flag} needs a text")
    if request.once and request.method in (WEBSOCKET, STREAM):
        raise FaultError(f"{request}: --once needs a single response; use --contains for a stream")
    if request.method == "HEAD":
        raise FaultError(f"{request}: {flag} needs a response with a body; use GET")
    if request.header("accept-encoding").lower() not in ("", "identity"):
        raise FaultError(f"{request}: {flag} cannot search a compressed response; leave out Accept-Encoding")


def format_request(text: str, given: GivenValues) -> str:
    """Return a valid request as it was written, but with placeholders for the values that may be secret."""
    method, target, rest = _split_request(text)
    options = shlex.join(given.hide_command(shlex.split(rest)))
    return " ".join(filter(None, [method, given.hide_url(target), options]))


def take_option(text: str, flag: str) -> tuple[str, list[str]]:
    """Return a request without an option that only its caller knows, and that option's values. Raises FaultError."""
    method, target, rest = _split_request(text)
    options = list(
        _parse_options(rest, GivenValues().hide_url(target), {**{each: each for each in _OPTIONS}, flag: flag})
    )
    if not (values := [value for name, value in options if name == flag]):
        return text, []
    others = shlex.join(word for each in options if each[0] != flag for word in each)
    return " ".join(filter(None, [method, target, others])), values


def read_body(text: str) -> bytes:
    """Return the body that a command line gives as text, or as `@FILE`. Raises FaultError."""
    if not text.startswith("@"):
        return text.encode(errors="surrogateescape")
    try:
        with Path(text[1:]).expanduser().open("rb") as file:
            return file.read(MAX_BODY_BYTES + 1)
    except OSError as error:
        raise FaultError(f"cannot read the request's body from {text[1:]}: {error.strerror}") from None


def _split_request(text: str) -> tuple[str, str, str]:
    """Return the method, if one is written, the target and the options."""
    first, rest = _split_word(text)
    return (first, *_split_word(rest)) if first.isalpha() and rest else ("", first, rest)


def _split_word(text: str) -> tuple[str, str]:
    word, rest, *_ = *text.split(maxsplit=1), "", ""
    return word, rest


def _parse_options(text: str, target: str, names: Mapping[str, str] = _OPTIONS) -> Iterator[tuple[str, str]]:
    problem = f"cannot read what follows {target} in the request"
    try:
        words = iter(shlex.split(text))
    except ValueError as error:
        raise FaultError(f"{problem}: {str(error).lower()}") from None
    for word in words:
        flag, equals, attached = word.partition("=")
        value = attached if equals else next(words, None)
        if flag not in names or value is None:
            raise FaultError(f"{problem}: expected {FORM}, with %20 for a space in the target")
        yield names[flag], value


def _parse_header(line: str) -> tuple[str, str]:
    name, colon, value = (part.strip() for part in line.partition(":"))
    if not colon or not _TOKEN.fullmatch(name) or re.search(r"[\r\n\0]", value):
        # The rest of the line may be a credential.
        raise FaultError(f"invalid header {re.split(r'[^-A-Za-z0-9_]', name)[0]!r}: expected one line, NAME: VALUE")
    if name.lower() in _FRAMING_HEADERS:
        raise FaultError(f"cannot send the header {name}: the probe sends whole HTTP/1.1 requests, and frames them")
    return name, value

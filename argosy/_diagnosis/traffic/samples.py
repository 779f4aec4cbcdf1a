"""The outcome of one request of a traffic probe, and its form in a recording."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

import msgspec

from argosy._kube.objects.types import JsonObject

TIMED_OUT: Final = "timed out"
NOT_MODIFIED: Final = 304


class Outcome(StrEnum):
    """How a request ended, whatever its protocol. Rules decide on this, and never on the text of an error."""

    OK = "ok"
    REFUSED = "refused"
    BROKEN = "broken"
    """Its connection was reset or closed, or could not be made for another reason than a refusal."""
    TIMED_OUT = "timed-out"
    CLIENT_ERROR = "client-error"
    SERVER_ERROR = "server-error"
    BAD_GATEWAY = "bad-gateway"
    """A proxy says that it got no valid response."""
    GATEWAY_TIMEOUT = "gateway-timeout"
    """A proxy says that it has stopped waiting."""
    UNEXPECTED = "unexpected"
    """The response is no error, but it is unlike the earlier ones, or lacks a required text."""
    REPEATED = "repeated"
    """The response is no error, but it has the text of `--once` several times."""
    UNSERVED = "unserved"
    """The response is no error, but a proxy has made it without asking any pod."""

    @classmethod
    def of_status(cls, status: int) -> Outcome:
        """Return the outcome of an HTTP response."""
        if status < 400:
            return cls.OK
        if status < 500:
            return cls.CLIENT_ERROR
        return {502: cls.BAD_GATEWAY, 504: cls.GATEWAY_TIMEOUT}.get(status, cls.SERVER_ERROR)


def is_redirect(status: int) -> bool:
    """Return whether an HTTP status sends the client elsewhere."""
    return 300 <= status < 400 and status != NOT_MODIFIED


class Via(StrEnum):
    """What a client connects to."""

    PROXY = "proxy"
    """An ingress controller or a Gateway, which chooses a pod for each request."""
    SERVICE = "service"
    """A Service's address. A connection then stays with its pod, whatever the endpoints say."""
    POD = "pod"


@dataclass(frozen=True)
class ProbeSample:
    """The outcome of one request of a traffic probe.

    It was sent at the Unix time `sent_s`, and took `latency_s`. `error` is empty if it succeeded, and `status` is 0
    if there was no response. `outcome` is `ok`, `refused`, `broken`, `timed-out`, `client-error`, `server-error`,
    `bad-gateway`, `gateway-timeout`, `unexpected` (unlike the first response, or without the required text),
    `repeated` (with the text of `--once` twice) or `unserved` (made by the ingress itself).
    `pod` is the `namespace/name` of the pod that it went to and `address` is that pod's IP
    address; both are empty if it reached none, or if that could not be observed.
    """

    sent_s: float
    latency_s: float
    error: str = ""
    exposed_node: str = ""
    """The node that it was sent from, if the probe chose that node although a fault affected it."""
    status: int = 0
    pod: str = ""
    address: str = ""
    failed_pods: tuple[str, ...] = ()
    """The pods that failed the request before the client or the ingress sent it again."""
    reused: bool = False
    """Whether it was sent on a connection that an earlier request had used."""
    starved_s: float = 0.0
    """For how much of `latency_s` the probe itself got no CPU time."""
    outcome: Outcome = Outcome.OK
    content_type: str = ""
    """The response's media type, in lowercase and without parameters."""
    location: str = ""
    """The URL that a redirect leads to, without its query."""
    close_code: int = 0
    """The code with which the server closed a WebSocket right after it was opened, or 0."""

    @property
    def ended_s(self) -> float:
        """The Unix time at which the request succeeded or failed."""
        return self.sent_s + self.latency_s


@dataclass(frozen=True)
class Request:
    """One request that was sent, and its result."""

    name: str
    """The request as the user wrote it, such as `GET ingress/shop/products`."""
    sent_s: float
    latency_s: float
    error: str = ""
    """How it failed, for people to read, such as `HTTP 502` or `timed out`."""
    pod: str = ""
    """The pod that it was routed to, if that is known."""
    is_reused: bool = False
    """Whether it was sent on a connection that an earlier request had used."""
    failed_pods: tuple[str, ...] = ()
    """The pods that failed it before the client or the ingress sent it again."""
    outcome: Outcome = Outcome.OK
    status: int = 0
    """The protocol's own code for the response, if there was one."""
    via: Via = Via.PROXY
    content_type: str = ""
    location: str = ""
    is_command: bool = False
    """Whether it is one run of a `--traffic` command, which stands for many requests of which nothing is known."""
    output: str = ""
    """The end of that command's output, if it failed."""
    close_code: int = 0
    """The code with which the server closed a WebSocket right after it was opened, or 0."""
    checksum: int = 0
    """The CRC-32 of the response's body, if the request has a key."""
    key: str = ""
    """What stood for `{key}` in it."""

    @classmethod
    def from_sample(cls, name: str, sample: ProbeSample, via: Via = Via.PROXY) -> Request:
        """Return the request that a probe's sample describes, with its pods named without their namespace."""
        pod, *failed = (key.rpartition("/")[2] for key in (sample.pod, *sample.failed_pods))
        result = sample.error, pod, sample.reused, tuple(failed), sample.outcome, sample.status
        response = sample.content_type, sample.location
        return cls(name, sample.sent_s, sample.latency_s, *result, via, *response, close_code=sample.close_code)

    @property
    def has_failed(self) -> bool:
        """Whether its sender did not get what it wanted, even after any retry."""
        return self.outcome is not Outcome.OK

    @property
    def has_waited(self) -> bool:
        """Whether it failed because its sender or a proxy stopped waiting."""
        return self.outcome in (Outcome.TIMED_OUT, Outcome.GATEWAY_TIMEOUT)

    @property
    def ended_s(self) -> float:
        """When its response or its error arrived."""
        return self.sent_s + self.latency_s


def encode_sample(sample: ProbeSample) -> JsonObject:
    """Return a sample as JSON, without its empty fields."""
    fields = {name: value for name, value in vars(sample).items() if value or name in ("sent_s", "latency_s")}
    if sample.outcome is Outcome.OK:
        del fields["outcome"]
    return fields


def decode_samples(encoded: Sequence[JsonObject]) -> list[ProbeSample]:
    """Return the samples that `encode_sample` encoded. Raises ValueError if one is damaged."""
    return list(map(_complete, msgspec.convert(encoded, list[ProbeSample])))


def _complete(sample: ProbeSample) -> ProbeSample:
    """Add the outcome to a failed sample of a release before 0.9.0, which recorded only the text."""
    if not sample.error or sample.outcome is not Outcome.OK:
        return sample
    if sample.error == f"HTTP {sample.status}":
        return replace(sample, outcome=Outcome.of_status(sample.status))
    known = {TIMED_OUT: Outcome.TIMED_OUT, "connection refused": Outcome.REFUSED}
    return replace(sample, outcome=known.get(sample.error, Outcome.BROKEN))

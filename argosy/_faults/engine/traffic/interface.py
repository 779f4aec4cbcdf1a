"""What a protocol provides. To add one, copy `command.py`, and list it in `PROTOCOLS` in `sending.py`.

To have its requests name their pods, add only a client for the traffic probe, in `deploy/faults/pods/protocols/`.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Protocol

from argosy._faults.engine.evidence import Request
from argosy._faults.engine.traffic.ledger import Ledger


@dataclass(frozen=True)
class Pace:
    """Where and how often one request is sent."""

    cluster: str
    namespace: str
    rate: float
    """Requests per second."""
    timeout_s: float
    max_in_flight: int = 0
    """If this is not 0, a request waits until fewer are in flight."""
    cuts_off: bool = False
    """Whether a command must show that it fails without the application."""


class Load(Enum):
    """What it would mean to send many of one request at once."""

    READ = auto()
    WRITE = auto()
    """They may leave data or jobs behind."""
    FOLLOWED = auto()
    """Each would have to be looked for."""
    SINGLE = auto()
    """It is not made for that."""


@dataclass(frozen=True)
class Written:
    """A `--request` as the user wrote it, with what all requests share."""

    text: str
    headers: Sequence[str]
    read_body: Callable[[str], bytes]
    """Returns the body for `TEXT` or `@FILE`. It reads each file only once, because that may be a pipe."""
    descriptors: Sequence[bytes] = ()
    """The encoded FileDescriptorSet of each `--proto`."""


class Flow(Protocol):
    """A request that is being sent again and again, on threads of its own."""

    @property
    def services(self) -> tuple[str, ...]:
        """The `namespace/name` of each Service that it goes to."""

    @property
    def in_flight(self) -> tuple[float, ...]:
        """The Unix times at which the requests that are still waiting were sent."""

    @property
    def slack_s(self) -> float:
        """How much longer than for a plain request it may take until one that is sent from now on has completed."""

    @property
    def ledgers(self) -> Sequence[Ledger]:
        """The acknowledged requests, once for each request that must find them."""

    def stop(self) -> object:
        """Stop sending, and wait for the requests in flight."""


class Traffic(Protocol):
    """One request of any protocol. Equal ones are sent only once, and `str` names one without its secrets."""

    @property
    def load(self) -> Load:
        """What it would mean to send many at once."""

    def start(self, pace: Pace, name: str, on_sample: Callable[[Request], None]) -> Flow:
        """Begin to send it, and pass on each outcome under `name`. This may block. Raises FaultError."""

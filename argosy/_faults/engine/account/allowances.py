"""The rules by which a harm is no finding, and the account that they give. The reference has an example of each."""

import math
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from argosy._faults.engine.account.harms import Harm, Kind
from argosy._faults.engine.evidence import Evidence


class Effect(Enum):
    """What becomes of a harm that an allowance has claimed."""

    EXCUSED = auto()
    RISK = auto()
    DOUBT = auto()
    """The run cannot pass, because the check's own set-up may be to blame."""
    LOAD = auto()
    """Likewise for the load on this machine, so that the scenario is repeated."""


class Rule(Enum):
    """Why a harm is no finding. Its name in reports has hyphens."""

    LOST_POD = "a pod that is killed or cut off loses its own requests, and is away until it is back"
    DEPENDENCY_AWAY = "what needs a dependency may fail while that is away, and until it has recovered"
    RECONNECTING = "exiting is a fair way to get new connections"
    BURST = "any request may fail in a burst or an overload"
    ALL_RESTARTED = "nothing can serve while all pods are replaced"
    SINGLETON = "you have declared that it has one pod"
    RETRY = "a retry saved it, and its pod may just have closed an idle connection"
    READINESS_PATH = "a stopping pod may say that it is no longer ready"
    CUT_SHORT = "the fault kept it from stopping in time, or it is not part of the target"
    INSTALLATION = "a container may exit until what it needs has been installed"
    AFTERMATH = "errors may go on for --recovery-timeout after a fault"
    LOST_DATA = "it follows from the loss of data, which is a finding"
    IDEMPOTENT = "both calls had the same idempotency key"
    AT_LEAST_ONCE = "a call that is repeated after a fault is a risk, because its work may be done twice", Effect.RISK
    GRACE_PERIOD = "a kill at the end of the grace period is a risk, unless it has lost something", Effect.RISK
    NO_WAY_IN = "they reached no pod, so the way into the cluster was at fault", Effect.DOUBT
    NO_ROOM = "this cluster has no room for the new pods", Effect.DOUBT
    LATE_ENDPOINTS = "this cluster took their pods out of the endpoints too late", Effect.LOAD
    BUSY_MACHINE = "this machine was too busy to judge", Effect.LOAD

    def __init__(self, reason: str, effect: Effect = Effect.EXCUSED) -> None:
        self.reason, self.effect = reason, effect

    def __str__(self) -> str:
        return self.name.lower().replace("_", "-")


@dataclass(frozen=True)
class Allowance:
    """A rule, applied to some harms of one run. A harm must meet each of its conditions."""

    rule: Rule
    kinds: Collection[Kind]
    since_s: float = -math.inf
    until_s: float = math.inf
    """The harm must overlap this period."""
    pods: Collection[str] | None = None
    """An empty name stands for the requests that reached no known pod. None is any pod."""
    requests: Collection[str] | None = None
    covers: Callable[[Harm], object] = lambda _harm: True
    circumstance: str = ""
    """How a report ends its sentence about these harms, as in `while the singleton deployment/admin restarted`."""

    def claims(self, harm: Harm) -> bool:
        """Return whether it applies to a harm."""
        return (
            harm.kind in self.kinds
            and self.since_s <= harm.ended_s
            and harm.begun_s <= self.until_s
            and (self.pods is None or harm.pod in self.pods)
            and (self.requests is None or harm.name in self.requests)
            and bool(self.covers(harm))
        )


type Allower = Callable[[Evidence], Iterable[Allowance]]


@dataclass(frozen=True)
class Account:
    """What has become of each harm of a run."""

    claimed: Sequence[tuple[Allowance, Sequence[Harm]]] = ()
    unclaimed: Sequence[Harm] = ()


def settle_account(harms: Sequence[Harm], allowances: Iterable[Allowance]) -> Account:
    """Give each harm to the first allowance that claims it. One that excuses it comes before one that doubts it."""
    claimed = []
    for allowance in sorted(allowances, key=lambda each: each.rule.effect in (Effect.DOUBT, Effect.LOAD)):
        verdicts = [(each, allowance.claims(each)) for each in harms]
        if own := [each for each, is_claimed in verdicts if is_claimed]:
            claimed.append((allowance, own))
            harms = [each for each, is_claimed in verdicts if not is_claimed]
    return Account(claimed, harms)

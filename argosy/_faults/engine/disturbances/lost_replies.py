"""Lets a dependency do the work of its calls, and resets some connections in the place of their replies.

The caller cannot know whether its call has had an effect. Only a part of the replies is lost, because no call would
get through the handshake of a new connection if all were.
"""

from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence, Outage
from argosy._faults.engine.holding import hold_outage, prepare_faults, skip_unused
from argosy._kube.objects.types import JsonObject

PERCENT: Final = 25
LOSE_REPLIES: Final[JsonObject] = {"loss": {"percent": PERCENT, "resetReplies": True}}
LEAST_S: Final = 10.0


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    dependency = evidence.dependency
    assert dependency is not None
    evidence.text = f"reset the connection in the place of {PERCENT} % of its replies"
    faults = prepare_faults(bench, dependency, LOSE_REPLIES)
    count = await hold_outage(bench, evidence, faults, bench.topology.list_affected(dependency), LEAST_S)
    if count == 0:
        evidence.gap = "it sent too few replies for one to be lost"
    elif count:
        evidence.text += f", {count} in all"


LOST_REPLIES: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "replies-lost",
        "no key may be lost, no server may restart, and errors must end afterwards",
        Subject.DEPENDENCY,
        order=14,
        action=_run_scenario,
        allowers=outages.ALLOWERS,
        judges=outages.JUDGES,
        precondition=skip_unused,
        is_harsh=True,
        outage=Outage("lost replies", hinders_calls=True, hits_some=True),
    ),
)

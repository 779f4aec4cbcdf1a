"""Counts and describes requests, and says when their errors have ended."""

import textwrap
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from argosy._faults.engine.evidence import Request

MIN_CONCLUSIVE: Final = 40
"""So many requests are all but certain to have reached every replica."""
MIN_PER_REQUEST: Final = 5
MIN_QUIET_S: Final = 3.0
MAX_QUIET_S: Final = 10.0


def list_failed(requests: Iterable[Request]) -> list[Request]:
    """Return the requests that failed."""
    return [each for each in requests if each.has_failed]


def describe_losses(failed: Sequence[Request], sent: Sequence[Request]) -> str:
    """Say how many requests failed and how, as in `3 of 90 requests failed (2 HTTP 502, 1 timed out)`."""
    errors = Counter(each.error for each in failed).most_common(3)
    reasons = errors[0][0] if len(errors) == 1 else ", ".join(f"{count} {error}" for error, count in errors)
    if all(each.is_command for each in failed):
        names = sorted({each.name for each in failed})
        runs = sum(each.name in names for each in sent)
        return f"{len(failed)} of {runs} runs of {' and '.join(names)} failed ({reasons})"
    return f"{len(failed)} of {len(sent)} requests failed ({reasons})"


def are_enough(requests: Sequence[Request], least: int) -> bool:
    """Return whether there are so many requests, or the run of a command, which stands for many."""
    return len(requests) >= least or any(each.is_command for each in requests)


def quote_output(failed: Iterable[Request]) -> str:
    """Return the lines to append to a text about these failures: the end of the last failed run's output, if any."""
    for run in [each for each in failed if each.is_command and each.output][-1:]:
        return textwrap.indent(
            f"\nThe output of {run.name} ended with:\n{textwrap.indent(run.output, '    ')}", " " * 6
        )
    return ""


def is_quiet(
    requests: Sequence[Request], pods: Mapping[str, Collection[str]], since_s: float, until_s: float
) -> bool:
    """Return whether errors have ended. All requests that were sent between the two times must have completed.

    `pods` has the pods that should serve each request. One of them, or one connection in a pool, may still be broken,
    so the longer the errors went on, the longer they must have stayed away.
    """
    sent = [each for each in requests if since_s <= each.sent_s < until_s and each.name in pods]
    failed_s = max((each.sent_s for each in list_failed(sent)), default=since_s)
    if until_s - failed_s < min(MAX_QUIET_S, MIN_QUIET_S + (failed_s - since_s) / 2):
        return False
    for name, wanted in pods.items():
        served = [each for each in sent if each.name == name and each.sent_s > failed_s]
        has_reached_all = bool(wanted) and set(wanted) <= {each.pod for each in served}
        if not are_enough(served, MIN_PER_REQUEST if has_reached_all else MIN_CONCLUSIVE):
            return False
    return True

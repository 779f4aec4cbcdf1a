"""Explains why the objects of a running cluster are unhealthy, as `argosy why` does.

    from argosy.why.live import unwell, why

    print(await why(client, pod))
    for each in await unwell(client, "shop"): print(each)

Both functions return within `timeout_s`, and report failed lookups in `gaps` instead of raising.
"""

from argosy._diagnosis.why.explanation import Explanation, Finding
from argosy._diagnosis.why.live import unwell, why

__all__ = ["Explanation", "Finding", "unwell", "why"]

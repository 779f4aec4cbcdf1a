"""Finds the kopf handlers that fail in a clean run. kopf notes them in annotations and its log, not in a status.

They are doubts and not findings, because a handler also raises errors to wait or to refuse its input.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

import msgspec

from argosy.base.verdict import Doubt
from argosy.explore.core.baseline import Baseline
from argosy.explore.core.health import MAX_MESSAGE_CHARS
from argosy.explore.core.trace import Trace
from argosy.objects import meta
from argosy.recording.text_redaction import redact_text

_ABANDONED: Final = re.compile(r"Handler '.*' failed (permanently|with an exception(\. Will| and will) stop).*")


class _Progress(msgspec.Struct):
    """The fields of kopf's `ProgressRecord` for a handler that has raised an error."""

    retries: int
    success: bool
    message: str


def find_failing_handlers(baseline: Baseline) -> Iterator[Doubt]:
    """Yield a doubt for each handler that has not succeeded when the scenario ends."""
    for ref, obj in baseline.traces[-1].steps[-1].objects:
        for key, value in meta.annotations(obj).items():
            try:
                progress = msgspec.json.decode(value, type=_Progress)
            except msgspec.DecodeError:
                continue
            path = f"metadata.annotations.{key}"
            if not progress.success and not baseline.is_ignored(ref, path):
                message = " ".join(redact_text(progress.message).split())[:MAX_MESSAGE_CHARS].rstrip(".")
                yield Doubt(
                    f"Even without a fault, the handler {key} of {ref} fails: {message}.",
                    f"Raise --settle above its retry delay, or pass --ignore {ref.kind}:{path}.",
                )


def find_abandoned_handlers(trace: Trace) -> list[Doubt]:
    """Return a doubt about the first handler that kopf does not retry."""
    found = next(filter(None, map(_ABANDONED.search, trace.logged_errors)), None)
    remedy = "Provide what the operator needs with --setup, or use other samples."
    return [Doubt(f"Even without a fault, kopf logs: {found[0].rstrip('.')}.", remedy)] if found else []

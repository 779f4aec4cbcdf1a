"""The arguments of a run, as the launcher and the tracker take them."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs.file_layout import Files
from argosy._sdk.jobs.limits import Limits
from argosy._sdk.jobs.results import JobResult, JobWait
from argosy._sdk.pod_logs.lines import LogLine
from argosy._sdk.pod_logs.reader import Start

type Progress = list[LogLine] | JobWait | Callable[[], object] | JobResult
"""What a run emits: batches of lines, waits, a function to call once those are handled, and finally its result."""


@dataclass(frozen=True)
class RunOptions:
    """How to run or follow one Job."""

    namespace: str
    limits: Limits
    files: Files
    main_container: str
    keep: bool | None
    reports_waits: bool
    """Whether anybody listens. Explaining a wait costs requests."""
    objects: Sequence[JsonObject] = ()
    start: Start = Start()  # noqa: RUF009  # It is frozen.

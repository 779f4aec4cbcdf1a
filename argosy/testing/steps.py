"""Tracks a test's cluster operations as steps for its recording. A step costs little, because its arguments are
parsed only if the recording is saved.
"""

import functools
import os
import shlex
import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Concatenate, Final, NamedTuple

from argosy._base.errors import describe_error
from argosy._base.host import RealClock
from argosy._kube.objects.types import JsonObject
from argosy.testing.failures import should_hide_traceback

if TYPE_CHECKING:
    from argosy._diagnosis.why.step_references import StepReference

MAX_STEPS: Final = 2000
"""How many of a test's most recent steps are kept."""
MAX_STEP_NAME_CHARS: Final = 300
"""The maximum length of a step's name."""
MAX_INNER_CALLS: Final = 16
"""How many of the last operations inside a step are kept, such as the reads of a check that `eventually` repeats."""
__tracebackhide__ = should_hide_traceback


class Call(NamedTuple):
    """A cluster operation with its arguments."""

    verb: str
    arguments: Sequence[object]
    named: Mapping[str, object]


class RecordedStep(NamedTuple):
    """One cluster operation that a test performed, with its times and its error message if it failed."""

    started_s: float
    ended_s: float
    call: Call
    inner_calls: Sequence[Call]
    failure: str | None

    def list_references(self) -> list[StepReference]:
        """Return the objects that this operation, or one inside it, is about."""
        from argosy.testing.kubectl.references import list_references

        return list(dict.fromkeys(each for call in (self.call, *self.inner_calls) for each in list_references(*call)))


recorded_steps: deque[RecordedStep] = deque(maxlen=MAX_STEPS)
"""The steps taken since the current test started."""
_thread = threading.local()


def record_as_step[T, S, **P](
    verb: str,
) -> Callable[[Callable[Concatenate[S, P], T]], Callable[Concatenate[S, P], T]]:
    """Return a method decorator that adds each call to the test's recording as a step labeled `verb`.

    A step is one cluster operation with its start time, end time and error. Calls made inside another step, such as
    the reads during a wait, are no steps of their own.
    """

    def decorate(method: Callable[Concatenate[S, P], T]) -> Callable[Concatenate[S, P], T]:
        @functools.wraps(method)
        def call(self: S, /, *arguments: P.args, **named: P.kwargs) -> T:
            if (inner := getattr(_thread, "inner_calls", None)) is not None:
                inner.append(Call(verb, arguments, named))
                return method(self, *arguments, **named)
            _thread.inner_calls = inner = deque[Call](maxlen=MAX_INNER_CALLS)
            begun_s, failure = RealClock.now(), None
            try:
                return method(self, *arguments, **named)
            except BaseException as error:
                failure = describe_error(error)
                raise
            finally:
                _thread.inner_calls = None
                recorded_steps.append(
                    RecordedStep(begun_s, RealClock.now(), Call(verb, arguments, named), tuple(inner), failure)
                )

        return call

    return decorate


def step_lines(parent: str) -> Iterator[JsonObject]:
    """Yield recording lines for the start and end of each cluster operation of the current test, nested under step ID
    `parent`.
    """
    for number, item in enumerate(list(recorded_steps), start=1):
        verb, arguments, named = item.call
        name = " ".join([verb, *([str(named["what"])] if named.get("what") else map(_format_argument, arguments))])
        if len(name) > MAX_STEP_NAME_CHARS:  # The mark lets the redactor recognize a value that was cut.
            name = f"{name[: MAX_STEP_NAME_CHARS - 1]}…"
        line = {"type": "step", "id": f"{parent}.{number}", "parent": parent, "name": name}
        references = [vars(each) for each in item.list_references()]
        yield {**line, "t": item.started_s, "state": "begun", **({"references": references} if references else {})}
        outcome = {"state": "passed"} if item.failure is None else {"state": "failed", "message": item.failure}
        yield {**line, "t": item.ended_s, **outcome}


def _format_argument(argument: Any) -> str:
    """Format an argument of a cluster operation, such as `cluster.apply`, for display in the test's recording.

    A Kubernetes object is shown only as `kind/name`, because it may be a Secret.
    """
    if isinstance(argument, Mapping):
        metadata = argument.get("metadata")
        name = metadata.get("name", "") if isinstance(metadata, Mapping) else ""
        return f"{str(argument.get('kind', '')).lower()}/{name}"
    if code := getattr(argument, "__code__", None):
        place = f"{os.path.basename(code.co_filename)}:{code.co_firstlineno}"
        return place if code.co_name == "<lambda>" else str(code.co_name)
    return shlex.quote(os.fspath(argument)) if isinstance(argument, str | os.PathLike) else type(argument).__name__

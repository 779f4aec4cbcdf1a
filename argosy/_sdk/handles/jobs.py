"""The client's handle for Jobs, which can run one to its end.

result = await client.jobs.run(manifest, on_line=print)
"""

import contextlib
import operator
import os
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, cast

from argosy._base import callbacks
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.caller import RequestSender
from argosy._sdk.resource import Resource

if TYPE_CHECKING:
    from argosy._sdk.jobs.launcher import Launcher
    from argosy._sdk.jobs.options import Progress, RunOptions
    from argosy._sdk.jobs.results import JobResult, JobWait
    from argosy._sdk.pod_logs.lines import LogLine

PENDING_TIMEOUT_S: Final = 600.0
START_ERROR_TIMEOUT_S: Final = 60.0
HELPER_IMAGE: Final = "busybox:1.35"


class Jobs(Resource):
    """The type of `client.jobs`: a `Resource` that can also run a Job to its end."""

    def __init__(self, client: RequestSender, get_launcher: Callable[[], Launcher]) -> None:
        super().__init__(client, "batch", "v1", "jobs")
        self._get_launcher = get_launcher

    async def run(
        self,
        job: JsonObject,
        *,
        namespace: str = "",
        on_line: Callable[[LogLine], object] | None = None,
        on_wait: Callable[[JobWait], object] | None = None,
        main_container: str = "",
        inputs: Mapping[str, str | os.PathLike[str]] | None = None,
        outputs: Sequence[str] = (),
        output_dir: str | os.PathLike[str] | None = None,
        helper_image: str = HELPER_IMAGE,
        objects: Sequence[Mapping[str, Any]] = (),
        keep: bool = False,
        pending_timeout_s: float | None = PENDING_TIMEOUT_S,
        start_error_timeout_s: float | None = START_ERROR_TIMEOUT_S,
    ) -> JobResult:
        """Create a Job, wait until it has completed and its logs are read, and delete it with its pods.

        `on_line` is called with each line of every container and attempt, and `on_wait` whenever the Job or a pod
        waits for a new reason. Their results are awaited if they can be. The Job is also deleted if it fails, the
        call is cancelled or the client is closed, but never with `keep`. `objects`, such as a ConfigMap, are created
        and deleted with it. A manifest without a name gets a generated one, and `restartPolicy` defaults to `Never`.
        The Job and its pods get the label `argosy.dev/run`.

        With `main_container`, a pod ends when that container does. The others become native sidecars.

        `inputs` maps absolute paths in the pod to local files or directories. `outputs` are absolute paths that are
        copied into `output_dir` at the end, also after a failure. One with an extension is a file, and any other is a
        directory that starts empty. Containers of `helper_image`, which needs `sh` and `tar`, carry the files.

        Raises `JobFailed` if the Job fails, is deleted by someone else, or waits for too long. It may wait for
        `pending_timeout_s`, also for a quota or while it is suspended, but only for `start_error_timeout_s` with an
        error, such as a missing image or Secret. None removes a limit. Raises ApiError if the Job is rejected, with
        409 if its name is taken, or if the API server is away for eight times the client's `patience_s`.
        """
        progress = self._run(
            job,
            namespace=namespace,
            on_wait=on_wait,
            main_container=main_container,
            inputs=inputs,
            outputs=outputs,
            output_dir=output_dir,
            helper_image=helper_image,
            objects=objects,
            keep=keep,
            pending_timeout_s=pending_timeout_s,
            start_error_timeout_s=start_error_timeout_s,
        )
        return await _consume(progress, on_line, on_wait)

    async def attach(
        self,
        name: str,
        *,
        namespace: str = "",
        on_line: Callable[[LogLine], object] | None = None,
        on_wait: Callable[[JobWait], object] | None = None,
        main_container: str = "",
        inputs: Mapping[str, str | os.PathLike[str]] | None = None,
        output_dir: str | os.PathLike[str] | None = None,
        since_time: datetime | str | None = None,
        keep: bool | None = None,
        pending_timeout_s: float | None = PENDING_TIMEOUT_S,
        start_error_timeout_s: float | None = START_ERROR_TIMEOUT_S,
    ) -> JobResult:
        """Do for an existing Job, which may have finished, what `run` does after creating one.

        The logs are read from their beginning, or from `since_time`. By default the Job is deleted only if `run`
        created it without `keep`, and not if this call is cancelled. If it has files, pass the same `inputs` and an
        `output_dir` again. Raises ApiError 404 if it does not exist.
        """
        progress = self._attach(
            name,
            namespace=namespace,
            on_wait=on_wait,
            main_container=main_container,
            inputs=inputs,
            output_dir=output_dir,
            since_time=since_time,
            keep=keep,
            pending_timeout_s=pending_timeout_s,
            start_error_timeout_s=start_error_timeout_s,
        )
        return await _consume(progress, on_line, on_wait)

    def _run(self, job: JsonObject, *, namespace: str, **arguments: Any) -> AsyncGenerator[Progress]:
        from argosy._sdk.pod_logs.relay import relay

        options = self._build_options(
            namespace or (meta.namespace(job) if isinstance(job, dict) else ""), **arguments
        )
        return relay(lambda emit: self._get_launcher().run(job, options, emit))

    def _attach(self, name: str, **arguments: Any) -> AsyncGenerator[Progress]:
        from argosy._sdk.pod_logs.relay import relay

        options = self._build_options(**arguments)
        return relay(lambda emit: self._get_launcher().attach(name, options, emit))

    def _build_options(self, namespace: str, **given: Any) -> RunOptions:
        from argosy._sdk.jobs.file_layout import parse_files
        from argosy._sdk.jobs.limits import Limits
        from argosy._sdk.jobs.options import RunOptions
        from argosy._sdk.pod_logs.single import build_start

        return RunOptions(
            namespace or self.client.namespace or "default",
            Limits(given["pending_timeout_s"], given["start_error_timeout_s"]),
            parse_files(
                given["inputs"], given.get("outputs", ()), given["output_dir"], given.get("helper_image", "")
            ),
            given["main_container"],
            given["keep"],
            reports_waits=given["on_wait"] is not None,
            objects=given.get("objects", ()),
            start=build_start(0, given.get("since_time"), None),
        )


type _Callback = Callable[[Any], object] | None


def list_calls(
    item: Progress, on_line: _Callback, on_wait: _Callback
) -> list[tuple[Callable[..., object], Any]] | None:
    """Return the functions to call for an item of a run, each with its argument, or None if it is the result."""
    from argosy._sdk.jobs.results import JobWait

    if isinstance(item, list):
        return [(on_line, line) for line in item] if on_line else []
    if isinstance(item, JobWait):
        return [(on_wait, item)] if on_wait else []
    return [(operator.call, item)] if callable(item) else None


async def _consume(progress: AsyncGenerator[Progress], on_line: _Callback, on_wait: _Callback) -> JobResult:
    async with contextlib.aclosing(progress):
        async for item in progress:
            if (calls := list_calls(item, on_line, on_wait)) is None:
                return cast("JobResult", item)
            for function, argument in calls:
                await callbacks.call(function, argument)
    raise AssertionError("a run ends with a result or an exception")

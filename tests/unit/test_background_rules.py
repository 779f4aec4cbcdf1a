"""Static rules that keep failures visible: no unsupervised task or thread, and no empty error message."""

import ast
import functools
import re
from collections.abc import Iterator

import pytest

from tests.root import ROOT

PACKAGES = ("argosy", "etcd", "control_plane", "node_agent", "deploy")
TASKS = {"create_task", "ensure_future", "Task", "run_in_executor", "run_coroutine_threadsafe"}
THREADS = {"Thread", "Timer"}
STARTS = re.compile(rf"({'|'.join(TASKS | THREADS)})\(")
REVIEWED = {
    "argosy/_base/tasks/background.py:spawn": "the mechanism itself",
    "deploy/api_only/control_plane.py:_start_task": "the caller waits for the task and raises its failure",
    "argosy/cli/ctrl_c.py:as_keyboard_interrupt": "the timer only sends a signal",
    "argosy/cli/recordings/dashboard.py:_live": "Python prints the thread's traceback on the user's terminal",
    "argosy/cli/recordings/dashboard.py:_open_browser": "Python prints the thread's traceback on the user's terminal",
    "argosy/_sdk/operators/threads.py:_run_tracked": "it returns the job's future to its caller",
    "argosy/_sdk/operators/threads.py:run_beside": "`wait_first` raises the task's failure",
    "argosy/_wire/streaming/http1.py:send_request": "a failed upload closes the connection, which fails the response",
    "argosy/_sdk/blocking/loop_thread.py:__init__": "the thread runs an event loop, whose calls raise in the caller",
    "argosy/_sdk/blocking/loop_thread.py:_discard": "nobody is left to hear that a discarded client did not close",
    "argosy/_sdk/jobs/shared_watch.py:__init__": "the task passes every failure to its listeners",
    "argosy/_sdk/pod_logs/group.py:_spawn": "`raise_failure` and `drain` raise the task's failure",
    "argosy/_faults/check/running/stages.py:retire_lane": "`run_all` raises the task's failure",
    "argosy/_faults/check/temporary/installer.py:install": "`accompany` raises the task's failure",
    "argosy/_sdk/process.py:_send": "waiting on a queue or an event cannot fail",
    "argosy/_faults/simulation/study/worker.py:main": "the thread only waits for its parent to go",
    "argosy/testing/commands.py:__init__": "pytest reports a thread's exception",
    "argosy/testing/nodeless/guard.py:_wrap_process": "pytest reports a thread's exception",
    "argosy/testing/simulated/simulation.py:__init__": "`run` raises the task's failure",
    "argosy/testing/simulated/simulation.py:close": "`run_step` raises the task's failure",
    "argosy/testing/simulated/simulation.py:run": "it raises the task's failure",
    "argosy/_wire/http2/stream.py:_start_handler": "its done callback logs the failure",
    "control_plane/apiserver/access/audit/writer.py:__init__": "the thread logs each failed write and continues",
    "control_plane/apiserver/edges/rest/http2.py:start": "its done callback logs the failure",
    "deploy/faults/pods/probe.py:__init__": "`wait` and `stop` raise the thread's failure",
    "deploy/faults/pods/probe.py:_send_and_record": "it awaits the thread's outcome, and raises its failure",
    "argosy/_faults/engine/traffic/command.py:__init__": "a failure becomes a failed run, or ends the runs",
    "argosy/_faults/engine/user_code.py:_start_thread": "it passes every failure to its caller",
    "deploy/container/entrypoint.py:_stop": "Python prints the thread's traceback in the container's log",
    "deploy/envtest/spare.py:adopt_launcher_context": "the thread only waits for its client to go",
    "deploy/linux/netns.py:run_in_namespace": "the caller joins the thread and raises its failure",
    "etcd/storage/writers.py:__init__": "the thread passes every failure to the event loop",
    "argosy/_base/tasks/bounded_io.py:_start_thread": "the thread passes every failure to the event loop",
}
"""Functions that start a task or thread by themselves and do not await it, and how its failure is noticed."""
OFTEN_EMPTY = {"TimeoutError", "EOFError", "Exception", "BaseException"}
EMPTY_WHEN_AWAITED = {"OSError", "ConnectionError"}
"""asyncio raises TimeoutError and ConnectionResetError without a message, and both are OSErrors."""


@functools.cache
def sources() -> dict[str, str]:
    paths = (path.relative_to(ROOT) for package in PACKAGES for path in (ROOT / package).rglob("*.py"))
    return {str(path): (ROOT / path).read_text() for path in paths if not {"pb", "examples"} & set(path.parts)}


def name_of(node: ast.AST) -> str:
    return getattr(node, "attr", None) or getattr(node, "id", "")


def names_in(node: ast.AST) -> set[str]:
    return {name_of(each) for each in ast.walk(node)} - {"", "self"}


def awaited_names(function: ast.AST) -> set[str]:
    """Return the names whose outcome the function takes, so that their failure is raised."""
    taken, flows = set(), []
    for node in ast.walk(function):
        if isinstance(node, ast.Await) and not isinstance(node.value, ast.Call):
            taken |= names_in(node.value)
        elif isinstance(node, ast.Call) and name_of(node.func) in ("gather", "shield") and not node.keywords:
            taken |= {name for argument in node.args for name in names_in(argument)}
        elif isinstance(node, ast.Call) and name_of(node.func) == "result":
            taken |= names_in(node.func)
        elif isinstance(node, ast.For | ast.comprehension):
            flows.append((names_in(node.target), names_in(node.iter)))
        elif isinstance(node, ast.Assign) and "wait" in names_in(node.value):
            flows.append((names_in(node.targets[0]), names_in(node.value)))
    for _ in flows:
        taken |= {name for targets, origins in flows if targets & taken for name in origins}
    return taken


def find_unsupervised(source: str) -> Iterator[str]:
    """Yield the functions that start a thread, or a task that they do not await and that no TaskGroup holds."""
    tree = ast.parse(source)
    members = [member for node in tree.body for member in (node.body if isinstance(node, ast.ClassDef) else [node])]
    lines = source.split("\n")
    for function in members:
        if not STARTS.search("\n".join(lines[function.lineno - 1 : function.end_lineno])):
            continue
        parents = {child: node for node in ast.walk(function) for child in ast.iter_child_nodes(node)}
        for call in parents:
            if not isinstance(call, ast.Call) or name_of(call.func) not in TASKS | THREADS:
                continue
            if name_of(getattr(call.func, "value", call)) in ("group", "tasks"):
                continue
            statement = parents[call]
            if isinstance(statement, ast.Await) or name_of(statement) == "result":
                continue
            while not isinstance(statement, ast.stmt):
                statement = parents[statement]
            kept_in = names_in(statement) - names_in(call)
            if name_of(call.func) in THREADS or not kept_in & awaited_names(function):
                yield getattr(function, "name", "<module>")


def possibly_empty_messages(source: str) -> Iterator[int]:
    """Yield the lines that turn a caught exception into text although it may have no message."""
    for block in ast.walk(ast.parse(source)):
        for handler in block.handlers if isinstance(block, ast.Try) else ():
            if not handler.name or handler.type is None:
                continue
            waits = any(isinstance(node, ast.Await) for statement in block.body for node in ast.walk(statement))
            if not names_in(handler.type) & (OFTEN_EMPTY | EMPTY_WHEN_AWAITED if waits else OFTEN_EMPTY):
                continue
            guarded = [each for node in ast.walk(handler) if isinstance(node, ast.BoolOp) for each in node.values]
            for node in ast.walk(handler):
                if isinstance(node, ast.FormattedValue) and node.conversion != ord("r"):
                    shown = node.value.values[0] if isinstance(node.value, ast.BoolOp) else node.value
                elif isinstance(node, ast.Call) and name_of(node.func) == "str" and node not in guarded:
                    shown = node.args[0]
                else:
                    continue
                if isinstance(shown, ast.Name) and shown.id == handler.name:
                    yield node.lineno


def test_every_task_and_thread_is_supervised() -> None:
    found = {
        f"{path}:{name}"
        for path, text in sources().items()
        if STARTS.search(text)
        for name in find_unsupervised(text)
    }
    assert sorted(found - REVIEWED.keys()) == [], "await these, or use argosy._base.tasks.background or a TaskGroup"
    assert sorted(REVIEWED.keys() - found) == [], "these start nothing any more: remove them from REVIEWED"


def test_no_error_is_shown_as_an_empty_string() -> None:
    catches = re.compile(rf"({'|'.join(OFTEN_EMPTY | EMPTY_WHEN_AWAITED)}).* as \w+:")
    texts = {path: text for path, text in sources().items() if catches.search(text)}
    found = [f"{path}:{line}" for path, text in texts.items() for line in possibly_empty_messages(text)]
    assert found == [], "use argosy._base.errors.describe_error(error)"


@pytest.mark.parametrize(
    ("body", "is_supervised"),
    [
        ("asyncio.create_task(job())", False),
        ("self._task = loop.create_task(job())", False),
        ("task = ensure_future(job()); await asyncio.gather(task, return_exceptions=True)", False),
        ("task = asyncio.create_task(job()); await asyncio.wait([task])", False),
        ("loop.run_in_executor(None, job)", False),
        ("threading.Thread(target=job).start()", False),
        ("task = asyncio.create_task(job()); await task", True),
        ("tasks = [loop.create_task(job())]; await asyncio.gather(*tasks)", True),
        ("group.create_task(job())", True),
        ("background.spawn(job(), 'job')", True),
    ],
)
def test_the_task_rule_tells_supervised_from_unsupervised(body: str, is_supervised: bool) -> None:
    assert list(find_unsupervised(f"async def start(): {body}")) == ([] if is_supervised else ["start"])


@pytest.mark.parametrize(
    ("shown", "may_be_empty"),
    [("str(error)", True), ("f'{error}'", True), ("f'{error or 1}'", True), ("f'{message_of(error)}'", False)],
)
def test_the_message_rule_finds_what_may_be_empty(shown: str, may_be_empty: bool) -> None:
    source = f"try: job()\nexcept TimeoutError as error: print({shown})"
    assert list(possibly_empty_messages(source)) == ([2] if may_be_empty else [])

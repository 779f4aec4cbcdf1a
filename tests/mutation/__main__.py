r"""Plants a random sample of small bugs, one at a time, and lists those that no unit test notices.

A first run records which tests execute each line, so that a mutant costs only those tests. Mutants are applied on
import in a child process. The working tree never changes, and programs that a test starts see the original code.

The same sources and seed give the same sample, and `--only 3 17` repeats those mutants. Repeat any that timed out,
because a busy machine can cause that too. The survivors of a sample get tests, so measure with a new seed.

These commands sample the code that guards data, and the code that users' programs run:

    mutate=".venv/bin/python -m tests.mutation --seed SEED"
    U=tests/unit S=control_plane/apiserver/state/storage N=control_plane/autoscaler/nodes L=deploy/lifecycle
    $mutate $S/{at_most_once,write_tags,revisions}.py argosy/_kube/api_types/quantities.py --count 26 \
      --tests $U/$S $U/argosy/_kube/api_types/test_quantities.py tests/sim/test_lost_replies.py
    $mutate etcd/consensus/{pre_vote,data_check}.py etcd/snapshot_file/restore.py --count 34 \
      --tests $U/etcd/consensus/test_{scripts,pre_vote,data_check}.py $U/etcd/snapshot_file
    $mutate $N/{guard,ownership}.py --count 20 --tests $U/$N
    $mutate $L/{cleanup,backup/restore}.py deploy/spec/{ownership,log_directory}.py argosy/_base/files/mounts.py \
      --count 30 --tests $U/$L/test_{cleanup,backup,backup_restore,launch}.py $U/$L/crash_safety \
      $U/deploy/linux/test_children.py

    U=tests/unit/argosy
    $mutate argosy/_faults/explore/core --tests $U/_faults/explore --count 23
    $mutate argosy/_sdk/operators argosy/_sdk/custom_resources --count 42 \
      --tests $U/_sdk/operators $U/_sdk/custom_resources $U/_sdk/test_requests.py
    $mutate argosy/_sdk argosy/{client,controller,discovery,election,events,informer,sync_client,work_queue}.py \
      --tests $U/test_{client,controller,election,events,informer,sync_client,work_queue}.py \
      $U/sdk $U/operators/test_endpoints.py --count 55
"""

import argparse
import contextlib
import difflib
import importlib
import itertools
import multiprocessing
import os
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from pathlib import Path

import coverage
import pytest

from tests.mutation.mutants import Mutant, draw_sample
from tests.mutation.sandbox import enter_sandbox
from tests.runner.termination import interrupt_on_termination

SPARE_S = 30.0
"""A mutant hangs if its tests take this much longer than all tests did in the first run."""
PYTEST_FLAGS = ("-x", "-o", "cache_dir=/tmp/pytest-cache")
LIBRARIES = ("aiohttp.web", "cryptography.x509", "grpc", "hypothesis.strategies", "msgspec", "pydantic.main", "yaml")
"""These are imported once, before the children are forked."""


def run_with_coverage(paths: list[Path], tests: list[str], data_file: str) -> None:
    tracer = coverage.Coverage(data_file, include=list(map(str, paths)))

    class Plugin:
        def pytest_runtest_setup(self, item: pytest.Item) -> None:
            tracer.switch_context(item.nodeid.partition("[")[0])

    with tracer.collect():
        code = pytest.main([*PYTEST_FLAGS, *tests], [Plugin()])
    tracer.save()
    sys.exit(code)


def run_with_mutant(path: Path, source: str, tests: list[str]) -> None:
    get_original = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str):
        return (
            loader.source_to_code(source, loader.path) if path.samefile(loader.path) else get_original(loader, name)
        )

    SourceFileLoader.get_code = get_code
    output = os.dup(sys.stdout.fileno())

    class Plugin:
        def pytest_exception_interact(self, report: pytest.TestReport) -> None:
            os.write(output, f"(failed: {report.nodeid.partition('[')[0]})\n".encode())

    for stream in (sys.stdout, sys.stderr):
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
    # Most mutants fail the first file, and then the others need not be imported.
    for _, group in itertools.groupby(tests, file_of):
        if code := pytest.main([*PYTEST_FLAGS, "--tb=no", *group], [Plugin()]):
            sys.exit(code)


def file_of(test: str) -> str:
    return test.partition("::")[0]


def run_in_child(work: Callable[..., None], *arguments: object, timeout_s: float | None = None) -> int | None:
    """Return the exit code of `work`, or None if it timed out. Processes that it leaves behind are killed."""
    child = multiprocessing.get_context("fork").Process(target=work, args=arguments)
    child.start()
    os.setpgid(child.pid, child.pid)
    try:
        with interrupt_on_termination():  # The tests in the child must not inherit the handler.
            child.join(timeout_s)
        return child.exitcode
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        child.join()


def select_tests(mutant: Mutant, data: coverage.CoverageData) -> list[str]:
    """Return the tests that execute the mutant's lines, beginning with the file that runs most of its module."""
    by_line = data.contexts_by_lineno(str(mutant.path))
    line_counts = Counter(file for tests in by_line.values() for file in set(map(file_of, tests)))
    tests = {test for line in mutant.lines for test in by_line.get(line, ())}
    if mutant.runs_on_import or "" in tests:  # Any test may depend on it, not only the first to import the module.
        tests = set(map(file_of, data.measured_contexts())) - {""}
    return sorted(tests, key=lambda test: (-line_counts[file_of(test)], test))


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("sources", nargs="+", type=Path, help="the files and directories to mutate")
    parser.add_argument("--tests", nargs="+", required=True, help="the test files and directories to run")
    parser.add_argument("--count", type=int, default=30, help="the size of the sample")
    parser.add_argument("--seed", type=int, default=0, help="selects the sample")
    parser.add_argument("--only", nargs="+", type=int, help="run only the mutants with these numbers")
    options = parser.parse_args()
    if missing := [str(source) for source in options.sources if not source.exists()]:
        parser.error(f"not found: {', '.join(missing)}")
    enter_sandbox()
    files = (path for source in options.sources for path in (source.rglob("*.py") if source.is_dir() else [source]))
    paths = sorted({path.resolve() for path in files})
    sample = dict(enumerate(draw_sample(paths, options.count, options.seed), start=1))
    for name in LIBRARIES:
        importlib.import_module(name)
    outcomes = []
    with tempfile.TemporaryDirectory() as directory:
        data = coverage.CoverageData(f"{directory}/coverage")
        began_s = time.monotonic()
        if run_in_child(run_with_coverage, paths, options.tests, data.base_filename()):
            sys.exit("The tests must pass without a mutant.")
        timeout_s = time.monotonic() - began_s + SPARE_S
        data.read()
        for number, mutant in sample.items():
            if options.only and number not in options.only:
                continue
            source = mutant.build_source()
            outcome = "not covered"
            if tests := select_tests(mutant, data):
                code = run_in_child(run_with_mutant, mutant.path, source, tests, timeout_s=timeout_s)
                outcome = {0: "survived", None: "timed out"}.get(code, "caught")
            outcomes.append(outcome)
            print(f"{number}. {outcome}: {os.path.relpath(mutant.path)}:{mutant.lines[-1]}", flush=True)
            if outcome != "caught":
                diff = difflib.ndiff(mutant.path.read_text().splitlines(), source.splitlines())
                print(*(line for line in diff if line[0] in "+-"), sep="\n", flush=True)
    print(f"{len(outcomes)} mutants:", ", ".join(f"{outcomes.count(each)} {each}" for each in sorted(set(outcomes))))


if __name__ == "__main__":
    main()

"""`make exam` runs `argosy check` on correct applications and on mistakes, and prints how many it judged rightly.

It needs root and an idle machine. Run it again to resume. docs/internals/exam.md explains the method.
"""

import argparse
import shlex
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.exam import grades, inputs
from tests.exam.cases import Case, Sort, load_cases
from tests.exam.images import build_image
from tests.exam.running import NoResult, Runs
from tests.root import ROOT


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.exam", description=__doc__)
    add, cases = parser.add_argument, load_cases().values()
    add("cases", nargs="*", metavar="CASE", help="a case, such as django or no-prestop.django")
    add("--app", action="append", choices=sorted({each.app for each in cases}), help="only this application")
    add("--mistake", action="append", metavar="NAME", help="only this kind of mistake")
    add("--sort", action="append", type=Sort, choices=list(Sort), help="only the cases of this sort")
    add("--parallel", type=int, default=4, metavar="COUNT", help="how many mistakes run side by side (default: 4)")
    add("--fresh", action="store_true", help="run the chosen cases again, even if they have a result")
    add("--list", action="store_true", help="list the chosen cases, and run nothing")
    add("--flags", type=shlex.split, default=[], help="further flags for each check, as in --flags='--only rollout'")
    add("--directory", type=Path, default=ROOT / ".cache/exam/runs", help="where the results are kept")
    return parser


def choose_cases(options: argparse.Namespace) -> list[Case]:
    """Return the cases that match all given filters. Raises ValueError for an unknown name, or if none is left."""
    cases = load_cases()
    unknown = {*options.cases} - cases.keys() | {*(options.mistake or ())} - {each.mistake for each in cases.values()}
    if unknown:
        raise ValueError(f"no case or mistake is called {', '.join(sorted(unknown))}; --list shows the names")
    filters = {"name": options.cases, "app": options.app, "mistake": options.mistake, "sort": options.sort}
    chosen = [
        case
        for case in cases.values()
        if all(getattr(case, field) in wanted for field, wanted in filters.items() if wanted)
    ]
    if not chosen:
        raise ValueError("no case matches all of these filters; --list shows the cases")
    return chosen


def _run_all(runs: Runs, cases: Sequence[Case], parallel: int) -> None:
    def run(case: Case) -> None:
        try:
            record = runs.run(case)
        except NoResult as error:
            print(f"{case.name}: no result: {error}", flush=True)
        else:
            print(f"{case.name}: {grades.grade(case, record.result)} ({record.wall_s:.0f} s)", flush=True)

    # Ctrl-C also reaches the checks. Leaving the block waits until they have removed their clusters.
    with ThreadPoolExecutor(parallel) as pool:
        list(pool.map(run, cases))


def main(arguments: Sequence[str]) -> int:
    """Run the exam. Return 0 if all grades are good, 1 if one is not, and 2 if a case has no result."""
    parser = _build_parser()
    options = parser.parse_args(arguments)
    if options.parallel < 1:
        parser.error("--parallel must be at least 1")
    try:
        cases = choose_cases(options)
        if options.list:
            for case in cases:
                print(f"{case.name:<44} {case.sort:<9} {', '.join(map(str, case.expected))}".rstrip())
            return 0
        names = dict.fromkeys(name for case in cases for name in inputs.list_images(case))
        runs = Runs(options.directory.resolve(), {name: build_image(name) for name in names}, options.flags)
    except (ValueError, OSError, subprocess.CalledProcessError) as error:
        parser.error(str(error))
    if options.fresh:
        for case in cases:
            runs.forget(case)
    waiting, begun_s = [each for each in cases if runs.read(each) is None], time.monotonic()
    print(f"Running {len(waiting)} of {len(cases)} cases in {options.directory}", flush=True)
    try:
        # A whole check starts as many clusters as the machine has room for, so it runs alone.
        _run_all(runs, [each for each in waiting if not each.mistake], 1)
        mistakes = [each for each in waiting if each.mistake]
        # The check does not judge a burst during which the CPUs were nearly all in use.
        bursts = [each for each in mistakes if "--only=burst" in each.flags]
        _run_all(runs, [each for each in mistakes if each not in bursts], options.parallel)
        _run_all(runs, bursts, max(1, options.parallel // 2))
    except KeyboardInterrupt:
        print("The exam was interrupted. Run it again to resume.")
    results = [(case, record.result) for case in cases if (record := runs.read(case))]
    print(f"\n{grades.format_table(results)}\n\nThis run took {(time.monotonic() - begun_s) / 60:.0f} min.")
    if missing := [each.name for each in cases if runs.read(each) is None]:
        print(f"These have no result, and are not in the table: {', '.join(missing)}")
        return 2
    return 0 if all(grades.grade(*each) in grades.GOOD for each in results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""`cluster_template`: turns a set-up function into a fixture that gives each test a new copy of its result.

The template outlasts the test run. Its name ends in a digest of its inputs, so a run that finds the name need not
build it, and a change of the inputs leads to another name.
"""

from __future__ import annotations

import contextlib
import inspect
import itertools
import json
import os
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest

from argosy.base import optional_dependencies, well_known
from argosy.base.errors import describe_error
from argosy.host import RealClock
from argosy.testing import clusters, leftovers
from argosy.testing.clusters import Cluster, Word
from argosy.testing.commands import run
from argosy.testing.failures import CommandFailed, should_hide_traceback
from argosy.testing.fixtures import NewCluster, note_limitation, plan_cluster
from argosy.testing.options import OPTIONS_STASH_KEY
from argosy.testing.ownership import heal_after
from argosy.testing.reports import add_summary_note
from argosy.testing.templates import inputs

COMMAND_TIMEOUT_S: Final = 1800.0
_FILE_FLAGS: Final = (
    "--config",
    "--manifests",
    "--registries",
    "--audit-policy",
    "--scheduler-config",
    "--kubelet-config",
)
_BUILDERS: Final = pytest.StashKey[dict[tuple[object, ...], "_Builder"]]()
__tracebackhide__ = should_hide_traceback


@dataclass(frozen=True)
class _Recipe:
    set_up: Callable[..., object]
    files: tuple[str, ...]
    flags: tuple[str, ...]
    api_only: bool
    allow_running_jobs: bool


def cluster_template(
    set_up: Callable[..., object] | None = None,
    *,
    files: Sequence[Word] | Word = (),
    flags: Sequence[str] = (),
    api_only: bool = False,
    allow_running_jobs: bool = False,
) -> Any:
    """Decorate a function that sets up a `Cluster`, and make it a fixture that gives each test a new copy.

    The function runs once, and again only when `files`, its own module or Argosy change. `files` are files,
    directories or glob patterns, relative to the directory in which pytest runs. `flags` are for `argosy up`, in
    addition to `cluster_flags`. With `api_only`, the cluster is API-only whatever pytest's options say. Parameters of
    the function after the first are fixtures. Saving waits a minute for running Jobs and then fails, unless
    `allow_running_jobs` is true.
    """
    paths = tuple(os.fspath(path) for path in ([files] if isinstance(files, str | os.PathLike) else files))

    def decorate(function: Callable[..., object]) -> Any:
        if inspect.isgeneratorfunction(function) or inspect.iscoroutinefunction(function):
            raise TypeError(f"{function.__name__} must neither yield nor be async, because it only sets a cluster up")
        recipe = _Recipe(function, paths, tuple(flags), api_only, allow_running_jobs)

        def fixture(
            request: pytest.FixtureRequest, cluster_kubectl: str, cluster_flags: Sequence[str]
        ) -> Iterator[Cluster]:
            yield from _provide_copy(recipe, request, cluster_kubectl, cluster_flags)

        fixture.__name__, fixture.__doc__ = function.__name__, function.__doc__
        return pytest.fixture(fixture)

    return decorate if set_up is None else decorate(set_up)


def _provide_copy(
    recipe: _Recipe, request: pytest.FixtureRequest, kubectl: str, cluster_flags: Sequence[str]
) -> Iterator[Cluster]:
    if request.config.stash[OPTIONS_STASH_KEY].image:
        pytest.fail("`cluster_template` is not available with --argosy-image; use the `cluster` fixture", False)
    if lacking := optional_dependencies.missing_dependency_message():
        pytest.fail(lacking, pytrace=False)
    builders, key = request.config.stash.setdefault(_BUILDERS, {}), (recipe, request.fixturename, *cluster_flags)
    if key not in builders:
        leftovers.remove_leftovers()
        plan = plan_cluster(request.config, (*cluster_flags, *recipe.flags), api_only=recipe.api_only)
        builders[key] = _Builder(recipe, plan, request)
    copy, begun_s = builders[key].start_copy(request, kubectl), RealClock.now()
    with contextlib.ExitStack() as stack:
        stack.callback(copy.stop)
        stack.enter_context(leftovers.hold_owner_lock(copy.name))
        stack.enter_context(builders[key].plan.guard(copy))
        if request.node.get_closest_marker("containers"):
            copy.need_containers()
        if os.geteuid() != 0 and not copy.api_only:
            note_limitation(copy, request.config)
        yield copy
        heal_after(request.node, begun_s)  # Faults that lapsed can be noticed only while the cluster exists.


class _Builder:
    """Makes sure that one template exists, in agreement with other pytest processes, and starts copies of it."""

    def __init__(self, recipe: _Recipe, plan: NewCluster, request: pytest.FixtureRequest) -> None:
        self._recipe, self.plan, self._config = recipe, plan, request.config
        self._fixture = request.fixturename or recipe.set_up.__name__
        self._failure: BaseException | None = None
        self._in_use = contextlib.ExitStack()
        request.config.add_cleanup(self._in_use.close)
        source, directory = Path(inspect.getfile(inspect.unwrap(recipe.set_up))), self._config.invocation_params.dir
        words = [word for flag in plan.flags for word in flag.split("=", 1)]
        paths = [*recipe.files, *(value for flag, value in itertools.pairwise(words) if flag in _FILE_FLAGS)]
        try:
            files = inputs.digest_files(paths, directory)
        except OSError as error:
            raise pytest.fail.Exception(f"the `files` of {self._fixture}: {error}", pytrace=False) from None
        code = inputs.digest_module(source.read_bytes(), recipe.set_up.__qualname__.partition(".")[0])
        digest = inputs.digest_values(files, code, inputs.digest_argosy())[:12]
        # Templates with other options, or of another checkout, are kept beside this one.
        variant = inputs.digest_values(
            os.path.relpath(source, self._config.rootpath), self._fixture, plan, os.geteuid() == 0
        )
        slug = re.sub("[^a-z0-9]+", "-", self._fixture.lower())[:20].strip("-") or "template"
        self._prefix = f"pytest-{slug}-{inputs.digest_values(variant, str(self._config.rootpath))[:8]}-"
        self._name = self._prefix + digest
        self._directory = Path(well_known.TEMPLATES_DIR, self._name)
        cache = self._config.stash[OPTIONS_STASH_KEY].template_cache
        self._failure_file: Path | None = None
        """Tells the other pytest-xdist workers of this run that the set-up has failed."""
        if hasattr(self._config, "workerinput"):
            shared = request.getfixturevalue("tmp_path_factory").getbasetemp().parent
            self._failure_file = shared / f"{self._name}.failed"
        self._export = cache / f"{slug}-{variant[:8]}-{digest}.tar" if cache else None

    def start_copy(self, request: pytest.FixtureRequest, kubectl: str) -> Cluster:
        """Start a copy, after building the template if it is missing or damaged. Raises what the set-up raises."""
        with self._lock():
            self._ensure(request, kubectl)
            saved_ns = self._directory.stat().st_ctime_ns
        try:
            return Cluster.from_template(self._name, kubectl=kubectl)
        except CommandFailed:
            with self._lock():
                listed = json.loads(_run_template_command("list", "-o", "json"))["templates"]
                states = [item["state"] for item in listed if item["name"] == self._name]
                if states == ["ok"] and self._directory.stat().st_ctime_ns == saved_ns:
                    raise
                if states not in ([], ["ok"]):
                    _run_template_command("remove", self._name)
                self._ensure(request, kubectl)
        return Cluster.from_template(self._name, kubectl=kubectl)

    @contextlib.contextmanager
    def _lock(self) -> Iterator[None]:
        from argosy.deploy.linux import locks
        from argosy.deploy.spec.shared_directory import create_in

        with contextlib.ExitStack() as stack:
            path = f"{well_known.RUN_ROOT}/.{self._prefix}build.lock"
            create_in(well_known.RUN_ROOT, lambda: stack.enter_context(locks.hold_file_lock(path)))
            yield

    def _ensure(self, request: pytest.FixtureRequest, kubectl: str) -> None:
        from argosy.deploy.linux import locks  # pytest also loads this plugin on Windows, which has no fcntl.

        if not self._directory.exists():
            if self._failure is not None:  # Repeating it for each test could take hours.
                raise self._failure
            if self._failure_file is not None and self._failure_file.exists():
                pytest.fail(self._failure_file.read_text(encoding="utf-8"), pytrace=False)
            self._remove_outdated()
            if not self._import():
                self._build(request, kubectl)
        self._in_use.close()
        with contextlib.suppress(FileNotFoundError):  # The template is damaged, which starting a copy shows.
            locks.lock(self._in_use.enter_context((self._directory / "cluster.tar").open("rb")), shared=True)
        if self._export is not None and not self._export.exists():
            self._export.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            for older in self._export.parent.glob(f"{self._export.name.rpartition('-')[0]}-*.tar"):
                older.unlink()
            self._write_export(self._export)

    def _write_export(self, path: Path) -> None:
        try:
            _run_template_command("export", self._name, str(path))
        except CommandFailed as error:
            self._note(f"could not be exported: {str(error).strip().splitlines()[-1]}")

    def _import(self) -> bool:
        if self._export is None or not self._export.exists():
            return False
        try:
            _run_template_command("import", self._name, str(self._export))
        except CommandFailed as error:
            self._note(f"could not be imported: {str(error).strip().splitlines()[-1]}")
            self._export.unlink()
            return False
        self._note(f"was imported from {self._export}")
        return True

    def _build(self, request: pytest.FixtureRequest, kubectl: str) -> None:
        begun_s = RealClock().monotonic()
        with contextlib.ExitStack() as stack:
            original = self.plan.start("", kubectl)
            stack.callback(original.stop)
            stack.enter_context(leftovers.hold_owner_lock(original.name))
            stack.enter_context(self.plan.guard(original))
            try:
                _, *names = inspect.signature(self._recipe.set_up).parameters
                self._recipe.set_up(original, **{name: request.getfixturevalue(name) for name in names})
                for program in original.spawned:
                    program.stop()
                allowed = ["--allow-running-jobs"] if self._recipe.allow_running_jobs else []
                original.argosy("template save", self._name, "--no-start", *allowed, timeout_s=COMMAND_TIMEOUT_S)
            except (Exception, pytest.fail.Exception, pytest.skip.Exception) as error:
                self._failure = error
                if self._failure_file is not None and not isinstance(error, pytest.skip.Exception):
                    text = f"the set-up of `{self._fixture}` failed in {request.node.nodeid}: {describe_error(error)}"
                    self._failure_file.write_text(text, encoding="utf-8", errors="backslashreplace")
                request.addfinalizer(stack.pop_all().close)  # The failure's report describes the cluster.
                raise
        clusters.used.pop(original.name, None)
        self._note(f"was built in {RealClock().monotonic() - begun_s:.0f} s, and is kept as {self._name!r}")

    def _remove_outdated(self) -> None:
        """Remove the templates of earlier inputs, unless another test run still holds its lock on one."""
        from argosy.deploy.linux import locks

        for path in Path(well_known.TEMPLATES_DIR).glob(f"{self._prefix}*"):
            with contextlib.suppress(BlockingIOError, CommandFailed), contextlib.ExitStack() as stack:
                with contextlib.suppress(FileNotFoundError):
                    locks.lock(stack.enter_context((path / "cluster.tar").open("rb")), wait=False)
                _run_template_command("remove", path.name)

    def _note(self, text: str) -> None:
        add_summary_note(self._config, f"the template of `{self._fixture}` {text}")


def _run_template_command(*words: str) -> str:
    line = [sys.executable, "-m", "argosy.cli", "template", *words]
    typed = ["argosy", "template", *words]
    return run(line, environment=well_known.SAFE_PATH_ENV, timeout_s=COMMAND_TIMEOUT_S, typed=typed).stdout

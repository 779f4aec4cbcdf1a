"""`cluster_template`: turns a set-up function into a fixture that gives each test a new copy of its result.

The template outlasts the test run. Its name ends in a digest of its inputs, so a run that finds the name need not
build it, and a change of the inputs leads to another name. Which files and images the set-up reads is known only
once it has run, so a list of them is kept with the template, and a later run computes the name from that list.
"""

import contextlib
import inspect
import json
import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest

from argosy._base import optional_dependencies, well_known
from argosy._base.callbacks import is_async, require_plain
from argosy._base.errors import describe_error
from argosy._base.host import RealClock
from argosy._base.signatures import read_signature
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy.deploy.lifecycle.crash_safety import leftovers
from argosy.testing import tracked
from argosy.testing.clusters import Cluster, Word
from argosy.testing.commands import run
from argosy.testing.failures import CommandFailed, should_hide_traceback
from argosy.testing.fixtures import NewCluster, note_limitation, plan_cluster
from argosy.testing.options import OPTIONS_STASH_KEY
from argosy.testing.ownership import heal_after
from argosy.testing.reports import add_summary_note
from argosy.testing.templates import identity, inputs, reads
from argosy.testing.templates.inputs import Input

COMMAND_TIMEOUT_S: Final = 1800.0
_INPUTS_FILE: Final = "inputs.json"
"""Lists what the set-up has read, in the template's directory. An export has it beside itself."""
_BUILDERS: Final = pytest.StashKey[dict[tuple[object, ...], "_Builder"]]()
__tracebackhide__ = should_hide_traceback


@dataclass(frozen=True)
class _Recipe:
    set_up: Callable[..., object]
    files: tuple[str, ...]
    flags: tuple[str, ...]
    api_only: bool
    allow_running_jobs: bool
    files_are_complete: bool


def cluster_template(
    set_up: Callable[..., object] | None = None,
    *,
    files: Sequence[Word] | Word = (),
    flags: Sequence[str] = (),
    api_only: bool = False,
    allow_running_jobs: bool = False,
    files_are_complete: bool = False,
) -> Any:
    """Decorate a function that sets up a `Cluster`, and make it a fixture that gives each test a new copy.

    The function runs once, and later runs reuse its template if its inputs are known to be the same: its code, its
    fixtures, the files and images that it reads, `files`, and Argosy. `files` are further files, directories or glob
    patterns, relative to the directory in which pytest runs. If it has inputs that cannot be checked, as when it runs
    `make`, each run builds it again, unless `files_are_complete` says that `files` covers those.

    Parameters of the function after the first are fixtures. `flags` are for `argosy up`, in addition to
    `cluster_flags`. With `api_only`, the cluster is API-only and has hollow nodes, whatever pytest's options say.
    Saving waits a minute for running Jobs and then fails, unless `allow_running_jobs` is true.
    """
    paths = tuple(os.fspath(path) for path in ([files] if isinstance(files, str | os.PathLike) else files))

    def decorate(function: Callable[..., object]) -> Any:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function) or is_async(function):
            raise TypeError(f"{function.__name__} must neither yield nor be async, because it only sets a cluster up")
        recipe = _Recipe(function, paths, tuple(flags), api_only, allow_running_jobs, files_are_complete)
        _, *names = read_signature(function).parameters

        def fixture(**values: Any) -> Iterator[Cluster]:
            given = {name: values[name] for name in names}
            yield from _provide_copy(
                recipe, given, values["request"], values["cluster_kubectl"], values["cluster_flags"]
            )

        # pytest repeats a test for each parameter only of the fixtures that it finds in signatures.
        wanted = dict.fromkeys(("request", "cluster_kubectl", "cluster_flags", *names))
        signature = inspect.Signature([inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY) for name in wanted])
        vars(fixture).update(__signature__=signature)
        fixture.__name__, fixture.__doc__ = function.__name__, function.__doc__
        return pytest.fixture(fixture)

    return decorate if set_up is None else decorate(set_up)


def _provide_copy(
    recipe: _Recipe,
    given: dict[str, object],
    request: pytest.FixtureRequest,
    kubectl: str,
    cluster_flags: Sequence[str],
) -> Iterator[Cluster]:
    if request.config.stash[OPTIONS_STASH_KEY].image:
        pytest.fail("`cluster_template` is not available with --argosy-image; use the `cluster` fixture", False)
    if lacking := optional_dependencies.missing_dependency_message():
        pytest.fail(lacking, pytrace=False)
    needed = identity.identify(recipe.set_up, given, request, is_trusted=recipe.files_are_complete)
    builders = request.config.stash.setdefault(_BUILDERS, {})
    builder = builders.get(key := (recipe, request.fixturename, needed.variant, *cluster_flags))
    if builder is None or builder.identity != needed:
        if builder is not None:
            builder.release()
        leftovers.remove_leftovers()
        plan = plan_cluster(request.config, (*cluster_flags, *recipe.flags), api_only=recipe.api_only)
        builder = builders[key] = _Builder(recipe, plan, needed, request)
    copy, begun_s = builder.start_copy(given, request, kubectl), RealClock.now()
    with contextlib.ExitStack() as stack:
        stack.callback(copy.stop)
        stack.enter_context(leftovers.hold_owner_lock(copy.name))
        stack.enter_context(builder.plan.guard(copy))
        if request.node.get_closest_marker("containers"):
            copy.need_containers()
        if os.geteuid() != 0 and not copy.api_only:
            note_limitation(copy, request.config)
        yield copy
        heal_after(request.node, begun_s)  # Faults that lapsed can be noticed only while the cluster exists.


class _Builder:
    """Makes sure that one template exists, in agreement with other pytest processes, and starts copies of it."""

    def __init__(
        self, recipe: _Recipe, plan: NewCluster, needed: identity.Identity, request: pytest.FixtureRequest
    ) -> None:
        self._recipe, self.plan, self.identity, self._config = recipe, plan, needed, request.config
        self._fixture = request.fixturename or recipe.set_up.__name__
        self._failure: BaseException | None = None
        self._in_use = contextlib.ExitStack()
        request.config.add_cleanup(self.release)
        source = Path(inspect.getfile(inspect.unwrap(recipe.set_up)))
        try:
            files = inputs.digest_files(recipe.files, self._config.invocation_params.dir)
        except OSError as error:
            raise pytest.fail.Exception(f"the `files` of {self._fixture}: {error}", pytrace=False) from None
        # The set-up's relative paths lead to other files if pytest runs in another directory.
        options = recipe.allow_running_jobs, recipe.files_are_complete, os.path.relpath(".", self._config.rootpath)
        self._known_digest = inputs.digest_values(files, needed.digest, options, inputs.digest_argosy())
        """A digest of the inputs that are known before the set-up runs."""
        # Templates with other options or parameters, or of another checkout, are kept beside this one.
        variant = inputs.digest_values(
            os.path.relpath(source, self._config.rootpath), self._fixture, plan, needed.variant, os.geteuid() == 0
        )
        slug = re.sub("[^a-z0-9]+", "-", self._fixture.lower())[:20].strip("-") or "template"
        self._prefix = f"pytest-{slug}-{inputs.digest_values(variant, str(self._config.rootpath))[:8]}-"
        self._export_prefix = f"{slug}-{variant[:8]}-"
        self._cache = self._config.stash[OPTIONS_STASH_KEY].template_cache
        self._read: dict[Input, str] = {}
        """What the set-up has read, with the digest of each."""
        self._temporary_dir: Path = request.getfixturevalue("tmp_path_factory").getbasetemp()
        self._failure_file: Path | None = None
        """Tells the other pytest-xdist workers of this run that the set-up has failed."""
        if hasattr(self._config, "workerinput"):
            self._failure_file = self._temporary_dir.parent / f"{self._name}.failed"

    @property
    def _digest(self) -> str:
        # The workers of one pytest-xdist run may share a template that no other run can trust.
        run_id = getattr(self._config, "workerinput", {}).get("testrunuid", identity.PROCESS_TOKEN)
        return inputs.digest_values(self._known_digest, sorted(self._read.items()), self._doubts and run_id)[:12]

    @property
    def _doubts(self) -> list[str]:
        return [*self.identity.doubts, *(each.name for each in self._read if each.kind == "doubt")]

    @property
    def _name(self) -> str:
        return self._prefix + self._digest

    @property
    def _directory(self) -> Path:
        return Path(well_known.TEMPLATES_DIR, self._name)

    @property
    def _export(self) -> Path | None:
        return self._cache / f"{self._export_prefix}{self._digest}.tar" if self._cache and not self._doubts else None

    def release(self) -> None:
        """Allow the template to be removed once it is outdated."""
        self._in_use.close()

    def start_copy(self, given: dict[str, object], request: pytest.FixtureRequest, kubectl: str) -> Cluster:
        """Start a copy, after building the template if it is missing or damaged. Raises what the set-up raises."""
        with self._lock():
            self._ensure(given, request, kubectl)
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
                self._ensure(given, request, kubectl)
        return Cluster.from_template(self._name, kubectl=kubectl)

    @contextlib.contextmanager
    def _lock(self) -> Iterator[None]:
        from argosy.deploy.linux import locks
        from argosy.deploy.spec.shared_directory import create_in

        with contextlib.ExitStack() as stack:
            path = f"{well_known.RUN_ROOT}/.{self._prefix}build.lock"
            create_in(well_known.RUN_ROOT, lambda: stack.enter_context(locks.hold_file_lock(path)))
            yield

    def _ensure(self, given: dict[str, object], request: pytest.FixtureRequest, kubectl: str) -> None:
        from argosy.deploy.linux import locks  # pytest also loads this plugin on Windows, which has no fcntl.

        lists = Path(well_known.TEMPLATES_DIR).glob(f"{self._prefix}*/{_INPUTS_FILE}")
        if not self._directory.exists() and not self._find(lists, lambda: self._directory):
            if self._failure is not None:  # Repeating it for each test could take hours.
                raise self._failure
            if self._failure_file is not None and self._failure_file.exists():
                pytest.fail(self._failure_file.read_text(encoding="utf-8"), pytrace=False)
            self.release()
            self._remove_outdated()
            if not self._import():
                self._build(given, request, kubectl)
            self._write_inputs(self._directory / _INPUTS_FILE)
        self.release()
        with contextlib.suppress(FileNotFoundError):  # The template is damaged, which starting a copy shows.
            locks.lock(self._in_use.enter_context((self._directory / "cluster.tar").open("rb")), shared=True)
        if self._export is not None and not self._export.exists():
            self._export.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            for older in self._export.parent.glob(f"{self._export_prefix}*"):
                older.unlink()
            self._write_inputs(self._export.with_suffix(".json"))
            self._write_export(self._export)

    def _find(self, lists: Iterable[Path], locate: Callable[[], Path | None]) -> bool:
        """Adopt the first of these lists of inputs with which `locate` gives an existing path, if there is one."""
        for file in (None, *lists):
            with contextlib.suppress(OSError, ValueError, TypeError):  # A damaged list only causes a build.
                listed = [Input(*each) for each in json.loads(file.read_bytes())] if file else []
                self._read = {each: each.digest(self._config.rootpath) for each in listed}
                if (path := locate()) is not None and path.exists():
                    return True
        return False

    def _write_inputs(self, file: Path) -> None:
        if self._read:
            file.write_text(json.dumps(list(self._read)), encoding="utf-8")

    def _write_export(self, path: Path) -> None:
        try:
            _run_template_command("export", self._name, str(path))
        except CommandFailed as error:
            self._note(f"could not be exported: {str(error).strip().splitlines()[-1]}")

    def _import(self) -> bool:
        lists = self._cache.glob(f"{self._export_prefix}*.json") if self._cache else ()
        if not self._find(lists, lambda: self._export) or self._export is None:
            return False
        try:
            _run_template_command("import", self._name, str(self._export))
        except CommandFailed as error:
            self._note(f"could not be imported: {str(error).strip().splitlines()[-1]}")
            self._export.unlink()
            return False
        self._note(f"was imported from {self._export}")
        return True

    def _build(self, given: dict[str, object], request: pytest.FixtureRequest, kubectl: str) -> None:
        begun_s = RealClock().monotonic()
        with contextlib.ExitStack() as stack:
            original = self.plan.start("", kubectl)
            stack.callback(original.stop)
            stack.enter_context(leftovers.hold_owner_lock(original.name))
            stack.enter_context(self.plan.guard(original))
            try:
                self._run_set_up(original, given)
                for program in original.spawned:
                    program.stop()
                allowed = ["--allow-running-jobs"] if self._recipe.allow_running_jobs else []
                original.argosy("template save", self._name, "--no-start", *allowed, timeout_s=COMMAND_TIMEOUT_S)
            except (Exception, pytest.fail.Exception, pytest.skip.Exception) as error:
                self._failure = error
                if self._failure_file is not None and not isinstance(error, pytest.skip.Exception):
                    text = f"the set-up of `{self._fixture}` failed in {request.node.nodeid}: {describe_error(error)}"
                    original._load_secret_values()  # The workers that report this text do not know them.
                    self._failure_file.write_text(redact_text(text), encoding="utf-8", errors="backslashreplace")
                request.addfinalizer(stack.pop_all().close)  # The failure's report describes the cluster.
                raise
        tracked.used.pop(original.name, None)
        outcome = f"is kept as {self._name!r}"
        if self._doubts:
            outcome = (
                f"cannot be reused, because {self._doubts[0]}. If `files` covers all that may change, pass "
                "files_are_complete=True"
            )
        self._note(f"was built in {RealClock().monotonic() - begun_s:.0f} s, and {outcome}")

    def _run_set_up(self, original: Cluster, given: dict[str, object]) -> None:
        from argosy.testing.templates import tags

        directory = self._config.invocation_params.dir
        declared = [directory / each for each in self._recipe.files]
        recorder = reads.Recorder(self._config.rootpath, self._temporary_dir, [original.kubeconfig.parent, *declared])
        recorder.note_command(["argosy", "up", *self.plan.flags], Path.cwd())
        with recorder.recording():
            require_plain(self._recipe.set_up, "set_up")(original, **given)
        if not original.api_only:
            for pulled in tags.list_pulled(original):
                recorder.note_pulled(pulled)
        is_trusted = self._recipe.files_are_complete
        self._read = {each: state for each, state in recorder.found.items() if each.kind != "doubt" or not is_trusted}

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

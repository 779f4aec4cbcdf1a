"""Finds the Go packages that `--go-test` names, and what their tests import."""

import hashlib
import json
import os
import re
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct

from argosy._faults.errors import SetupError
from argosy._faults.explore.gotest import processes

CONTROLLER_RUNTIME: Final = "sigs.k8s.io/controller-runtime"
MANAGER: Final = f"{CONTROLLER_RUNTIME}/pkg/manager"
ENVTEST: Final = f"{CONTROLLER_RUNTIME}/pkg/envtest"
GINKGO_V1: Final = "github.com/onsi/ginkgo"
GINKGO: Final = f"{GINKGO_V1}/v2"
MIN_GO_MINOR: Final = 20
"""Go 1.20 added `-test.v=test2json`."""
SHOWN_LINES: Final = 12


class Module(Struct, rename="pascal"):
    """A module, as `go list` prints it."""

    path: str
    dir: str = ""


class _Error(Struct, rename="pascal"):
    err: str


class Package(Struct, rename="pascal"):
    """A package, as `go list` prints it."""

    import_path: str
    dir: str = ""
    name: str = ""
    module: Module | None = None
    go_files: list[str] = []
    test_go_files: list[str] = []
    x_test_go_files: list[str] = []
    ignored_go_files: list[str] = []
    imports: list[str] = []
    test_imports: list[str] = []
    x_test_imports: list[str] = []
    deps: list[str] = []
    dep_only: bool = False
    for_test: str = ""
    error: _Error | None = None
    deps_errors: list[_Error] = []


@dataclass(frozen=True)
class Suite:
    """A package that `--go-test` names, and every package in its test binary by import path."""

    package: Package
    linked: dict[str, Package]
    is_named: bool
    """False if only a pattern with `...` matches it."""
    problem: str = ""
    """Why Go cannot load its tests."""

    @property
    def path(self) -> str:
        """The import path."""
        return self.package.import_path

    @property
    def has_test_files(self) -> bool:
        """Whether the package has tests, which build constraints may exclude."""
        files = (*self.package.test_go_files, *self.package.x_test_go_files, *self.package.ignored_go_files)
        return any(name.endswith("_test.go") for name in files)


class Output(NamedTuple):
    """The result of a `go` command. `problem` is empty if it succeeded."""

    text: str
    problem: str


class Go:
    """The `go` command with the user's build tags. Raises SetupError if it is not installed."""

    def __init__(self, tags: str) -> None:
        if not (program := shutil.which("go")):
            raise SetupError("--go-test needs Go, but `go` is not on PATH; install it")
        self._program = os.path.abspath(program)
        self._tags = [f"-tags={tags}"] if tags else []
        self.environment = dict(os.environ)
        self.module_cache = ""

    async def check(self, root: Path) -> None:
        """Read Go's settings. Raises SetupError if they are not supported."""
        output = await self.run(["env", "-json", "GOVERSION", "GOFLAGS", "GOMODCACHE"], root)
        if output.problem:
            raise SetupError(f"`go env` fails:\n{output.problem}")
        values = json.loads(output.text)
        if (version := re.match(r"go1\.(\d+)", values["GOVERSION"])) and int(version[1]) < MIN_GO_MINOR:
            raise SetupError(f"--go-test needs Go 1.{MIN_GO_MINOR} or later, but `go` is {values['GOVERSION']}")
        if re.search(r"(^|\s)--?overlay=", values["GOFLAGS"]):
            raise SetupError("--go-test needs Go's -overlay flag for itself; remove it from GOFLAGS")
        # With -mod=mod, Go would edit go.mod and go.sum.
        self.environment["GOFLAGS"] = re.sub(r"-mod=mod\b", "-mod=readonly", values["GOFLAGS"])
        self.module_cache = values["GOMODCACHE"]

    async def run(self, arguments: Sequence[str], cwd: Path) -> Output:
        """Run a subcommand to its end."""
        command = [self._program, arguments[0], *(self._tags if arguments[0] != "env" else ()), *arguments[1:]]
        with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
            async with processes.start(command, cwd, self.environment, stdout, stderr) as process:
                code = await process.wait()
            stdout.seek(0)
            stderr.seek(0)
            text, errors = (file.read().decode(errors="replace") for file in (stdout, stderr))
        lines = [line for line in (errors or text).splitlines() if not line.startswith("go: downloading")]
        problem = "\n".join(f"    {line}" for line in lines[:SHOWN_LINES] or [f"exit code {code}"])
        return Output(text, problem if code else "")


async def find_suites(go: Go, root: Path, patterns: Sequence[str]) -> list[Suite]:
    """Return the packages that match the patterns. Raises SetupError if one matches none."""
    suites: dict[str, Suite] = {}
    for pattern in patterns:
        cwd, relative = _locate(root, pattern)
        fields = ",".join(field.encode_name for field in msgspec.structs.fields(Package))
        output = await go.run(["list", "-e", "-deps", "-test", f"-json={fields}", "--", relative], cwd)
        if output.problem:
            raise SetupError(f"--go-test {pattern}: `go list` fails:\n{output.problem}")
        found = read_suites(output.text, is_named="..." not in pattern)
        if not any(suite.package.dir for suite in found):
            reason = found[0].problem if found else "it matches no Go package"
            raise SetupError(f"--go-test {pattern}: {reason}")
        suites |= {suite.path: suite for suite in found if suite.is_named or suite.path not in suites}
    return list(suites.values())


def _locate(root: Path, pattern: str) -> tuple[Path, str]:
    """Return where to run `go list`, and the pattern from there. A directory may be in a module of its own."""
    directory = root / pattern.removesuffix("...")
    if directory.is_dir():
        return directory.resolve(), "./..." if pattern.endswith("...") else "."
    if directory.is_file():
        raise SetupError(f"--go-test {pattern}: this is a file; pass the directory of its package")
    if pattern.startswith((".", "/")) and "..." not in pattern:
        raise SetupError(f"--go-test {pattern}: there is no such directory")
    return root, pattern


def read_suites(listing: str, *, is_named: bool) -> list[Suite]:
    """Return the matched packages in the output of `go list -deps -test -json`."""
    packages = {package.import_path: package for package in _decode(listing)}
    suites = []
    for path, package in packages.items():
        is_test_main = path.endswith(".test") and path.removesuffix(".test") in packages
        if package.dep_only or package.for_test or is_test_main:
            continue
        main = packages.get(f"{path}.test", Package(""))
        # A package that is compiled again for a test is listed as `PATH [PATH.test]`.
        linked = {name.partition(" ")[0]: packages[name] for name in main.deps if name in packages}
        error = package.error or main.error or next(iter(main.deps_errors), None)
        suites.append(Suite(package, linked, is_named, error.err if error else ""))
    return suites


def digest_sources(suites: Sequence[Suite], module_cache: str) -> dict[str, str]:
    """Return a digest of each suite's own code, so that a changed suite is not resumed."""
    digests = {}
    for suite in suites:
        digest = hashlib.sha256()
        for package in suite.linked.values():
            if package.module and package.module.dir and not Path(package.dir).is_relative_to(module_cache):
                for name in package.go_files:
                    digest.update(Path(package.dir, name).read_bytes())
        digests[suite.path] = digest.hexdigest()
    return digests


def _decode(listing: str) -> Iterator[Package]:
    for text in re.findall(r"^\{$.*?^\}$", listing, re.MULTILINE | re.DOTALL):
        yield msgspec.json.decode(text, type=Package)

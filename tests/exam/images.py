"""Builds the exam's images with `argosy image from-packages`, and keeps each under a digest of its inputs.

An image has a runtime and libraries. The programs are mounted from a ConfigMap, so that a mistake needs no new image.
Only what must be compiled, which is in an application's `compiled` directory, is part of its image.
"""

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.root import ROOT

APPS = Path(__file__).with_name("apps")
ARGOSY = (sys.executable, "-m", "argosy.cli")
PYTHON = "python3.15"
RECIPE = 1
"""Raise this when a change to the functions below makes them build another image from the same inputs."""
PYTHON_PACKAGES = (
    "libssl3",
    "libzstd1",
    "zlib1g",
    "libffi8",
    "libbz2-1.0",
    "liblzma5",
    "libuuid1",
    "libstdc++6",
    "tzdata",
)
UNUSED_STDLIB = (
    "site-packages",
    "test",
    "idlelib",
    "tkinter",
    "_tkinter*",
    "_test*",
    "ensurepip",
    "config-3*",
    "__pycache__",
)
GO_PACKAGES = ("golang-1.19-go", "golang-1.19-src")


@dataclass(frozen=True)
class Recipe:
    """What goes into one image."""

    packages: Sequence[str]
    """Debian's packages."""
    flags: Sequence[str] = ("--user", "10001")
    without: Sequence[str] = ()
    add: Callable[[Recipe, Path], list[str]] | None = None
    """Prepares further files in an empty directory, and returns the flags that add them."""
    libraries: Sequence[str] = ()
    """The pinned packages that `add` installs with pip or npm."""
    version_command: Sequence[str] = ()
    """Prints the version of the runtime that `add` copies from this machine."""
    sources: Path | None = None
    """The directory that `add` compiles."""


def _run(*words: str | Path, cwd: Path | None = None, **environment: str) -> str:
    return subprocess.run(
        words, cwd=cwd, env=os.environ | environment, check=True, stdout=subprocess.PIPE, text=True
    ).stdout.strip()


def _strip(*programs: Path) -> None:
    if programs and shutil.which("strip"):
        _run("strip", *programs)


def _copy_program(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target)
    _strip(target)


def _add_python(recipe: Recipe, work: Path) -> list[str]:
    """Add this machine's Python, which must be a relocatable build, and the libraries."""
    python = Path(_run(PYTHON, "-c", "import sys; print(sys._base_executable)")).resolve()
    prefix, root = python.parents[1], work / "python"
    stdlib, packages = root / "lib" / PYTHON, root / "lib" / PYTHON / "site-packages"
    _copy_program(python, root / "bin/python3")
    shutil.copytree(prefix / "lib" / PYTHON, stdlib, ignore=shutil.ignore_patterns(*UNUSED_STDLIB))
    _strip(*stdlib.glob("lib-dynload/*.so"))
    modules = (prefix / "lib" / PYTHON / "lib-dynload" / each.name for each in stdlib.glob("lib-dynload/*.so"))
    for library in map(Path, set(re.findall(r"=> (/\S+)", _run("ldd", python, *modules)))):
        if library.resolve().is_relative_to(prefix):
            shutil.copy(library, root / "lib")
    pip = (python, "-m", "pip", "install", "--quiet", "--no-compile", "--root-user-action=ignore")
    _run(*pip, "--only-binary=:all:", "--target", packages, *recipe.libraries)
    if recipe.sources:
        _run(*pip, "--only-binary=:all:", "--target", work / "tools", "grpcio-tools==1.86.1")
        outputs = (f"--python_out={packages}", f"--grpc_python_out={packages}")
        protos = (each.name for each in recipe.sources.glob("*.proto"))
        _run(python, "-m", "grpc_tools.protoc", f"-I{recipe.sources}", *outputs, *protos, PYTHONPATH=f"{work}/tools")
    for translations in list(packages.glob("django/**/locale/*/LC_MESSAGES")):
        if translations.parent.name != "en":
            shutil.rmtree(translations)
    # A pod's file system is read-only, so without these files each start would compile all that it imports.
    _run(python, "-m", "compileall", "-q", "--invalidation-mode=unchecked-hash", stdlib)
    variables = ("PYTHONPATH=/app", "PYTHONUNBUFFERED=1", "PYTHONTZPATH=/usr/share/zoneinfo", "HOME=/tmp")
    return [f"--copy={root}:/usr/local", "--env=LD_LIBRARY_PATH=/usr/local/lib", *(f"--env={x}" for x in variables)]


def _add_node(recipe: Recipe, work: Path) -> list[str]:
    """Add this machine's Node.js and the libraries."""
    _copy_program(Path(_run("node", "--print", "process.execPath")), work / "node")
    _run("npm", "install", "--silent", "--ignore-scripts", "--no-package-lock", "--prefix", work, *recipe.libraries)
    return [f"--copy={work}/node:/usr/local/bin/node", f"--copy={work}/node_modules:/node_modules"]


def _add_go(recipe: Recipe, work: Path) -> list[str]:
    """Add the program, compiled with Debian's Go, which is unpacked and not installed."""
    _run("apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", *GO_PACKAGES, cwd=work)
    for package in work.glob("*.deb"):
        _run("dpkg-deb", "--extract", package, work)
    root = work / "usr/lib/go-1.19"
    environment = {"GOROOT": str(root), "GOCACHE": f"{work}/cache", "GO111MODULE": "off", "CGO_ENABLED": "0"}
    _run(root / "bin/go", "build", "-ldflags=-s -w", "-o", work / "shop", ".", cwd=recipe.sources, **environment)
    return [f"--copy={work}/shop:/usr/local/bin/shop"]


def _add_java(recipe: Recipe, work: Path) -> list[str]:
    """Add the program, and the modules of this machine's JDK that it needs."""
    _run("javac", "-d", work / "shop", *(each.name for each in recipe.sources.glob("*.java")), cwd=recipe.sources)
    _run("jlink", "--add-modules=jdk.httpserver", "--no-header-files", "--no-man-pages", "--output", work / "java")
    _strip(*work.glob("java/lib/**/*.so"))
    return [f"--copy={work}/java:/opt/java", f"--copy={work}/shop:/opt/shop"]


def _python(*libraries: str, sources: Path | None = None) -> Recipe:
    return Recipe(
        PYTHON_PACKAGES, add=_add_python, libraries=libraries, version_command=(PYTHON, "-V"), sources=sources
    )


RECIPES = {
    "postgres": Recipe(
        ["postgresql-15"],
        ["--user", "postgres", "--writable", "/var/run/postgresql"],
        ["*/libLLVM*", "*/libz3*", "*/llvmjit*", "*/bitcode/*", "*/perl*", "*/libperl*", "/usr/share/i18n/*"],
    ),
    "redis": Recipe(["redis-server"], ["--user", "redis"]),
    "rabbitmq": Recipe(["rabbitmq-server"], ["--user", "rabbitmq"], ["*/python3*", "*/escript/rabbitmq*", "*/perl*"]),
    "django": _python("django==6.1.4", "gunicorn==27.0.1", "psycopg[binary]==3.3.11"),
    "celery": _python("celery==5.7.0", "flask==3.1.3", "gunicorn==27.0.1", "redis==8.2.1"),
    "grpc": _python(
        "asyncpg==0.32.0",
        "grpcio==1.86.1",
        "grpcio-health-checking==1.86.1",
        "grpcio-reflection==1.86.1",
        sources=APPS / "grpc/compiled",
    ),
    "node": Recipe(
        ["libstdc++6", "libatomic1"],
        add=_add_node,
        libraries=["express@5.3.0", "ioredis@6.2.0", "pg@8.23.1", "ws@8.23.4"],
        version_command=["node", "--version"],
    ),
    "php": Recipe(
        ["php8.2-fpm", "nginx-light"],
        without=["*/perl*", "*/libperl*", "/usr/lib/file/*", "/usr/lib/php/*", "/usr/bin/php*"],
    ),
    "go": Recipe(["netbase"], add=_add_go, sources=APPS / "go/compiled"),
    "java": Recipe(
        ["libstdc++6", "zlib1g"],
        add=_add_java,
        version_command=["javac", "--version"],
        sources=APPS / "java/compiled",
    ),
    "ruby": Recipe(["puma", "ruby-sinatra", "ruby-pg"], without=["/usr/share/fonts/*", "/usr/share/javascript/*"]),
}
"""Each is built as `exam-NAME:1`."""


def find_directory() -> Path:
    """Return the directory in which the images are kept."""
    return Path(os.environ.get("EXAM_IMAGES") or ROOT / ".cache/exam/images").resolve()


def _digest(recipe: Recipe) -> str:
    sources = sorted(recipe.sources.iterdir()) if recipe.sources else []
    version = _run(*recipe.version_command) if recipe.version_command else ""
    inputs = (RECIPE, recipe.packages, recipe.flags, recipe.without, recipe.libraries, version)
    return hashlib.sha256(repr([inputs, *(each.read_bytes() for each in sources)]).encode()).hexdigest()[:12]


def build_image(name: str) -> Path:
    """Return the archive of an image, and build it unless it is there. Raises CalledProcessError or OSError."""
    recipe, directory = RECIPES[name], find_directory()
    archive = directory / f"{name}-{_digest(recipe)}.tar"
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Several checkouts may share the directory.
        if archive.exists():
            return archive
        print(f"Building the image {name}", flush=True)
        with tempfile.TemporaryDirectory(dir=directory) as work:
            flags = [*recipe.flags, *(f"--without={each}" for each in recipe.without)]
            if recipe.add:
                flags += recipe.add(recipe, Path(work))
            built = Path(work, "image.tar")
            _run(*ARGOSY, "image", "from-packages", f"exam-{name}:1", *recipe.packages, *flags, "--output", built)
            built.rename(archive)
    return archive

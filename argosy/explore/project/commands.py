"""Works out the command that runs an operator from its source, and the arguments that its container gets."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from argosy.explore.project.layouts import read_argosy_module
from argosy.explore.project.repository import Repository
from argosy.explore.settings import SetupError
from argosy.objects.types import JsonObject

BUILT_PROGRAM: Final = "argosy-results/bin/operator"
_INSTRUCTION: Final = re.compile(r"^\s*(FROM|ENTRYPOINT|CMD)\s+(.*)", re.MULTILINE | re.IGNORECASE)
_HANDLER: Final = re.compile(r"^\s*@kopf\.(on\.|timer|daemon)", re.MULTILINE)
_INTERPRETER: Final = re.compile(r"python[\d.]*|node|java|dotnet|ruby|(ba)?sh")
_WRAPPERS: Final = ("exec", "tini", "dumb-init", "--", "uv", "poetry", "pipenv", "run")
_GO_MAIN: Final = re.compile(r"(.*/)?(cmd|[^/]*(operator|controller|manager))|\.")


class Invocation(NamedTuple):
    """A container's command line, divided into what names the operator's code and what configures it."""

    program: list[str]
    arguments: list[str]


class Command(NamedTuple):
    """The shell commands that run and build an operator."""

    run: str
    build: str | None = None


def read_invocation(repository: Repository, container: JsonObject) -> Invocation:
    """Return what a container runs, with the defaults of the repository's Dockerfile."""
    image = {} if container.get("command") else _read_dockerfile(repository)
    entrypoint = container.get("command") or image.get("ENTRYPOINT", [])
    words = [str(word) for word in (*entrypoint, *(container.get("args") or image.get("CMD", [])))]
    if not entrypoint and container.get("args") and words[0] != "kopf" and not _INTERPRETER.fullmatch(words[0]):
        return Invocation([], words)
    if len(words) > 2 and words[0].endswith("sh") and re.fullmatch(r"-\w*c", words[1]):
        last = re.split(r"&&|;|\n", words[2].replace("\\\n", " ").strip())[-1]
        words = [re.sub(r"\$\{?(\w+)\}?", r"$(\1)", word) for word in _split(last) if word != "$@"]
    while words and os.path.basename(words[0]) in _WRAPPERS:
        words = words[1:]
    names = [os.path.basename(word) for word in words]
    if "kopf" in names[:3]:
        return _divide_kopf(words[names.index("kopf") + 2 :])
    length = 1
    if words and _INTERPRETER.fullmatch(names[0]):
        length += next((at for at, word in enumerate(words) if at and not word.startswith("-")), 0)
    return Invocation(words[:length], words[length:])


def _divide_kopf(words: Sequence[str]) -> Invocation:
    found = Invocation(["kopf", "run"], [])
    for before, word in zip(["", *words], words, strict=False):
        is_code = word.endswith(".py") or word.startswith("--module=") or {before, word} & {"-m", "--module"}
        (found.program if is_code else found.arguments).append(word)
    return found


def _split(command: str) -> list[str]:
    try:
        return shlex.split(command)
    except ValueError:
        return []


def _read_dockerfile(repository: Repository) -> dict[str, list[str]]:
    """Return the ENTRYPOINT and CMD of the last stage of the operator's Dockerfile."""
    files = repository.find_named("Dockerfile", "Containerfile")
    files.sort(key=lambda path: (len(path.parts) > 1, not re.search("operator|controller|build", str(path))))
    variants = repository.find_named("*.[Dd]ockerfile", "Dockerfile[.-]*")
    files += sorted(variants, key=lambda path: not re.search("operator|controller|manager", path.name))
    found: dict[str, list[str]] = {}
    for name, text in _INSTRUCTION.findall(repository.read_text(files[0]).replace("\\\n", " ") if files else ""):
        if name.upper() == "FROM":
            found = {}
            continue
        found[name.upper()] = ["sh", "-c", text]
        with contextlib.suppress(ValueError, TypeError):
            found[name.upper()] = list(json.loads(text))
    return found


def find_command(repository: Repository, program: Sequence[str], search_path: str) -> Command:
    """Return how to run the operator whose container runs `program`. Raises SetupError if that is unknown."""
    if target := read_argosy_module(repository):
        module, _, variable = target.partition(":")
        if variable:
            name = module.removesuffix(".py").replace("/", ".")
            return Command(shlex.join(["python", "-c", f"from {name} import {variable}; {variable}.main()"]))
        return Command(shlex.join(["python", module] if module.endswith(".py") else ["python", "-m", module]))
    name = os.path.basename(program[0]) if program else "manager"
    if name == "kopf" or name.startswith("python"):
        words = [_find_source(repository, word) if word.endswith(".py") else word for word in program[1:]]
        if all(words):
            return Command(shlex.join(["kopf" if name == "kopf" else "python", *words]))
    if (build := _find_go_build(repository)) and shutil.which("go"):
        return Command(BUILT_PROGRAM, build)
    for path in (f"bin/{name}", "bin/manager", f"./{name}"):
        if shutil.which(str(repository.root.absolute() / path)):
            return Command(path)
    packaging = "".join(map(repository.read_text, ("pyproject.toml", "setup.py", "setup.cfg")))
    if re.search(rf"\b{re.escape(name)}\"? *= *[\"']?[\w.]+:", packaging) and shutil.which(name, path=search_path):
        return Command(name)
    sources = [path for path in repository.find_named("*.py") if not path.name.startswith("test_")]
    if handlers := [str(path) for path in sources if _HANDLER.search(repository.read_text(path))]:
        handlers = [path for path in handlers if "sidecar" not in path] or handlers  # That runs in other pods.
        return Command(shlex.join(["kopf", "run", *handlers]))
    remedy = "install Go, or build it and pass" if build else "pass"
    raise SetupError(
        f"cannot tell how to run the operator in {repository.root}; {remedy} its command with --operator"
    )


def _find_source(repository: Repository, path_in_image: str) -> str:
    """Return the repository's file whose path ends most like one in the image, or an empty string."""
    parts = Path(path_in_image.lstrip("/")).parts
    matches = (path for start in range(len(parts)) for path in repository.find_named("/".join(parts[start:])))
    return str(next(matches, ""))


def _find_go_build(repository: Repository) -> str:
    modules = {path.parent for path in repository.find_named("go.mod")}
    mains = [path for path in repository.find_named("main.go") if _GO_MAIN.fullmatch(str(path.parent))]
    mains += [path for path in repository.find_named("main.go") if ".NewManager(" in repository.read_text(path)]
    for main in sorted(mains, key=lambda path: "controller-runtime" not in repository.read_text(path)):
        if module := next((parent for parent in main.parents if parent in modules), None):
            output = os.path.relpath(BUILT_PROGRAM, module)
            directory = ["-C", str(module)] if module.parts else []
            package = f"./{main.parent.relative_to(module)}".removesuffix("/.")
            return shlex.join(["go", "build", *directory, "-o", output, package])
    return ""


def anchor_command(command: str, root: Path) -> str:
    """Make the paths in a command absolute that exist in the current directory, but not in `root`, where it runs."""

    def anchor(word: re.Match[str]) -> str:
        is_only_here = os.path.exists(word[0]) and not os.path.exists(root / word[0])
        return shlex.quote(os.path.abspath(word[0])) if is_only_here else word[0]

    return re.sub(r"(?<!\S)[\w-]*[./][\w./-]+(?!\S)", anchor, command)

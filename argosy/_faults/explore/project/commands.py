"""Works out the command that runs an operator from its source, and the arguments that its container gets."""

import contextlib
import json
import os
import re
import shlex
import shutil
from collections.abc import Sequence
from itertools import dropwhile
from pathlib import Path
from typing import Final, NamedTuple

from argosy._faults.errors import SetupError
from argosy._faults.explore.project import go_programs
from argosy._faults.explore.project.layouts import read_argosy_module
from argosy._faults.explore.project.repository import Repository
from argosy._kube.objects.types import JsonObject

BUILT_PROGRAM: Final = "argosy-results/bin/operator"
_INSTRUCTION: Final = re.compile(r"^\s*(FROM|ENTRYPOINT|CMD)\s+(.*)", re.MULTILINE | re.IGNORECASE)
_HANDLER: Final = re.compile(r"^\s*@kopf\.(on\.|timer|daemon)", re.MULTILINE)
_INTERPRETER: Final = re.compile(r"python[\d.]*|node|java|dotnet|ruby|(ba)?sh")
_WRAPPERS: Final = ("exec", "tini", "dumb-init", "uv", "poetry", "pipenv", "run")
_OTHER_PROGRAM: Final = re.compile(r"sidecar|^(integrations?|contrib|addons|extras|tools|scripts)/")
_PROGRAM_FILES: Final = ("Dockerfile", "Containerfile", "requirements.txt", "pyproject.toml", "setup.py")
"""A directory with one of these files holds a program of its own."""
_OTHER_IMAGE: Final = re.compile(r"(?<![a-z])(dbg|debug|dlv|delve|tests?|e2e|bundle|catalog|docs?)(?![a-z])")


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
    words = _unwrap(words)
    names = [os.path.basename(word) for word in words]
    if "kopf" in names[:3]:
        return _divide_kopf(words[names.index("kopf") + 2 :])
    length = 1
    if words and _INTERPRETER.fullmatch(names[0]):
        length += next((at for at, word in enumerate(words) if at and not word.startswith("-")), 0)
    return Invocation(words[:length], words[length:])


def _unwrap(words: list[str]) -> list[str]:
    """Return a command line without the init process, debugger or package manager that runs the program."""
    if words and os.path.basename(words[0]) == "dlv":
        own = words[: words.index("--")] if "--" in words else words
        return ["manager", *words[len(own) + 1 :]]
    while words and os.path.basename(words[0]) in _WRAPPERS:
        words = list(dropwhile(lambda word: word.startswith("-"), words[1:]))
    return words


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
    variants = [path for path in variants if not _OTHER_IMAGE.search(path.name)]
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


def find_command(repository: Repository, invocation: Invocation, search_path: str) -> Command:
    """Return how to run the operator whose container has `invocation`. Raises SetupError if that is unknown."""
    program = invocation.program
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
    go = go_programs.find_program(repository)
    subcommand = go_programs.find_subcommand(repository, go, invocation.arguments) if go else []
    if go and shutil.which("go"):
        return Command(shlex.join([BUILT_PROGRAM, *subcommand]), go.format_build(BUILT_PROGRAM))
    for path in (f"bin/{name}", "bin/manager", f"./{name}"):
        if shutil.which(str(repository.root.absolute() / path)):
            return Command(shlex.join([path, *subcommand]))
    packaging = "".join(map(repository.read_text, ("pyproject.toml", "setup.py", "setup.cfg")))
    if re.search(rf"\b{re.escape(name)}\"? *= *[\"']?[\w.]+:", packaging) and shutil.which(name, path=search_path):
        return Command(name)
    if handlers := _find_handlers(repository):
        return Command(shlex.join(["kopf", "run", *handlers]))
    remedy = "install Go, or build it and pass" if go else "pass"
    raise SetupError(
        f"cannot tell how to run the operator in {repository.root}; {remedy} its command with --operator"
    )


def _find_source(repository: Repository, path_in_image: str) -> str:
    """Return the repository's file whose path ends most like one in the image, or an empty string."""
    parts = Path(path_in_image.lstrip("/")).parts
    matches = (path for start in range(len(parts)) for path in repository.find_named("/".join(parts[start:])))
    return str(next(matches, ""))


def _find_handlers(repository: Repository) -> list[str]:
    """Return the files with the operator's kopf handlers, without those of other programs in the repository."""
    sources = [path for path in repository.find_named("*.py") if not path.name.startswith("test_")]
    counts = {path: count for path in sources if (count := len(_HANDLER.findall(repository.read_text(path))))}
    own = [path for path in counts if not _OTHER_PROGRAM.search(str(path))] or list(counts)
    roots = {path.parent for path in repository.find_named(*_PROGRAM_FILES)}
    programs: dict[Path, list[Path]] = {}
    for path in own:
        programs.setdefault(next((parent for parent in path.parents if parent in roots), Path()), []).append(path)
    return list(map(str, max(programs.values(), key=lambda paths: sum(counts[path] for path in paths), default=[])))


def anchor_command(command: str, root: Path) -> str:
    """Make the paths in a command absolute that exist in the current directory, but not in `root`, where it runs."""

    def anchor(word: re.Match[str]) -> str:
        is_only_here = os.path.exists(word[0]) and not os.path.exists(root / word[0])
        return shlex.quote(os.path.abspath(word[0])) if is_only_here else word[0]

    return re.sub(r"(?<!\S)[\w-]*[./][\w./-]+(?!\S)", anchor, command)

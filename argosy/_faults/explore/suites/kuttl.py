"""Reads a kuttl test case. As in kuttl's `Step.Run`, a step deletes, runs commands, applies and then asserts."""

import math
import os
import re
import shlex
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy._base.config_file.documents import decode_for_search
from argosy._faults.errors import SetupError
from argosy._faults.explore.settings import Action
from argosy._faults.explore.suites.builder import TIMEOUT_S, Builder, Located, expand_when_run, reading, require_only
from argosy._kube.objects.types import JsonObject

CHECK_FILE: Final = re.compile(r"(?:\d+[-_])?(assert|errors)(?:[-_.].*)?\.ya?ml", re.IGNORECASE)
_STEP_FILE: Final = re.compile(r"(\d+)[-_].*\.ya?ml", re.IGNORECASE)
_STEP_DIRECTORY: Final = re.compile(r"(\d+)-[^.]+")
_OWN_KIND: Final = re.compile(r"kind\W+Test(Step|Assert)\b")
_FIELDS: Final = {
    "TestStep": "apiVersion kind metadata apply assert error delete commands unitTest timeout",
    "TestAssert": "apiVersion kind metadata timeout commands collectors",
}


def is_test_file(file: Path) -> bool:
    """Return whether a file makes its directory a kuttl test."""
    if not _STEP_FILE.fullmatch(file.name) or not file.is_file():
        return False
    return bool(CHECK_FILE.fullmatch(file.name) or _OWN_KIND.search(decode_for_search(file.read_bytes())))


def is_nested_check(file: Path) -> bool:
    """Return whether a file has the assertions of a step that is a directory, as in `01-scale/assert.yaml`."""
    return bool(_STEP_DIRECTORY.fullmatch(file.parent.name) and CHECK_FILE.fullmatch(file.name))


def read_test(directory: Path, namespace: str) -> list[Action]:
    """Return the actions of the test in `directory`. Raises UserError, naming anything that is not supported."""
    builder = Builder(directory, namespace)
    steps = defaultdict(list)
    for index, name in _list_step_files(directory):
        if ".gotmpl." in name:
            raise SetupError(f"{directory / name}: Go templates in kuttl tests are not supported")
        steps[index].append(name)
    _reject_unused(directory, [name for names in steps.values() for name in names])
    for index in sorted(steps):
        with reading(f"{directory}, step {index}"):
            _read_step(builder, steps[index])
    return builder.actions


def _list_step_files(directory: Path) -> Iterator[tuple[int, str]]:
    """Yield the step's index and the relative path of each file, as kuttl's `CollectTestStepFiles` does."""
    for name in sorted(os.listdir(directory)):
        if match := _STEP_FILE.fullmatch(name):
            yield int(match[1]), name
        elif (match := _STEP_DIRECTORY.fullmatch(name)) and (directory / name).is_dir():
            for file in sorted((directory / name).glob("[!.]*")):
                if not file.is_file() or file.suffix.lower() not in (".yaml", ".yml"):
                    raise SetupError(f"{file}: the directory of a kuttl step can have only YAML files; move it")
                yield int(match[1]), f"{name}/{file.name}"


def _reject_unused(directory: Path, files: list[str]) -> None:
    """Raise SetupError for a step of Argosy's own scenarios, which kuttl would silently skip."""
    text = "".join(decode_for_search((directory / name).read_bytes()) for name in files)
    for file in directory.glob("[0-9]*"):
        if file.suffix in (".sh", ".bash", ".json") and file.name not in text:
            raise SetupError(f"{file} is in a kuttl test, but no TestStep refers to it; add one, or remove the file")


def _read_step(builder: Builder, files: list[str]) -> None:
    objects: dict[str, list[Located]] = {"apply": [], "assert": [], "error": []}
    own: dict[str, JsonObject] = {}
    for file in files:
        check = CHECK_FILE.fullmatch(Path(file).name)
        for where, obj in builder.read(file):
            kind = str(obj.get("kind"))
            if not str(obj.get("apiVersion")).startswith(("kuttl.dev/", "kudo.dev/")) or not kind.startswith("Test"):
                objects[check[1].lower().removesuffix("s") if check else "apply"].append((where, obj))
                continue
            if kind not in _FIELDS or kind in own:
                raise SetupError(f"{where}: {'a second ' if kind in own else ''}{kind} is not supported in a step")
            with reading(where):
                require_only(f"a {kind}", obj, _FIELDS[kind])
            own[kind] = obj
    step = own.get("TestStep", {})
    assertion = own.get("TestAssert", {})
    name = next((file for file in files if not CHECK_FILE.fullmatch(Path(file).name)), files[0])
    timeout_s = float(assertion.get("timeout") or TIMEOUT_S)
    for role, found in objects.items():
        found += [each for path in step.get(role) or () for each in builder.read(path)]
    builder.delete(name, [(str(builder.directory / name), each) for each in step.get("delete") or ()], timeout_s)
    for command in step.get("commands") or ():
        builder.run(name, _build_command(command, builder.namespace), {})
    builder.write("merge", name, objects["apply"])
    builder.expect(objects["assert"], timeout_s, is_negated=False)
    builder.expect(objects["error"], timeout_s, is_negated=True)
    for command in assertion.get("commands") or ():
        retry = f'for _ in $(seq {math.ceil(timeout_s)}); do "$@" && exit; sleep 1; done; exit 1'
        builder.run(
            f"the assertion of {name}", ["sh", "-c", retry, "sh", *_build_command(command, builder.namespace)], {}
        )


def _build_command(command: JsonObject, namespace: str) -> list[str]:
    require_only("a command", command, "command script namespaced ignoreFailure skipLogOutput timeout")
    if command.get("script"):
        words = ["sh", "-c", command["script"]]
    else:
        split = shlex.split(command["command"])
        if command.get("namespaced") and not any(re.match("-n|--namespace", word) for word in split):
            split += ["--namespace", namespace]
        words = expand_when_run(split)
    return ["sh", "-c", '"$@" || true', "sh", *words] if command.get("ignoreFailure") else words

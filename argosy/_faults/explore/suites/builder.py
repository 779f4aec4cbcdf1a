"""Collects the actions of a kuttl or Chainsaw test, and has what the readers of both share."""

import contextlib
import glob
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Literal

from argosy._base.config_file.documents import parse_documents, read_text
from argosy._base.errors import UserError, describe_error
from argosy._faults.errors import SetupError
from argosy._faults.explore.settings import Action, Assertion
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import MANIFEST_SUFFIXES

TIMEOUT_S: Final = 30.0
"""How long both tools wait for an assertion by default."""
Located = tuple[str, JsonObject]
"""An object's file and line, and the object."""


class Builder:
    """The actions of the test in `directory`, which runs in `namespace`."""

    def __init__(self, directory: Path, namespace: str) -> None:
        self.directory = directory
        self.namespace = namespace
        self.actions: list[Action] = []

    def read(self, pattern: str) -> list[Located]:
        """Return the documents of a file, a directory or a glob pattern. Raises ValueError or UserError."""
        if "://" in pattern:
            raise ValueError(f"the URL {pattern} is not supported; download the file")
        path = self.directory / pattern
        files = [self.directory / name for name in glob.glob(pattern, root_dir=self.directory)]
        if path.exists():
            files = [file for file in path.iterdir() if file.suffix in MANIFEST_SUFFIXES] if path.is_dir() else [path]
        if not files:
            raise ValueError(f"there is no manifest at {path}")
        documents = [each for file in sorted(files) for each in parse_documents(str(file), read_text(str(file)))]
        return [(document.format_location(()), document.data) for document in documents]

    def write(
        self, verb: Literal["merge", "create", "patch"], name: str, objects: list[Located], *, must_fail: bool = False
    ) -> None:
        """Add a step that writes the objects, if there are any."""
        for where, obj in objects:
            _require_kind(where, obj)
            if not meta.name(obj):
                raise SetupError(f"{where}: {obj['kind']} has no metadata.name")
        if objects:
            self.actions.append(Action(verb, name, objects, namespace=self.namespace, must_fail=must_fail))

    def delete(self, name: str, references: Sequence[Located], timeout_s: float) -> None:
        """Add a step that deletes the objects with a name or with labels, and waits until they are gone."""
        patterns = []
        for where, reference in references:
            _require_kind(where, reference)
            given = meta.metadata(reference) or reference
            keys = ("namespace", "name" if given.get("name") else "labels")
            metadata = {key: given[key] for key in keys if given.get(key)}
            patterns.append((where, {key: reference[key] for key in ("apiVersion", "kind")} | {"metadata": metadata}))
        if patterns:
            self.actions.append(Action("prune", name, patterns, namespace=self.namespace))
            self.expect(patterns, timeout_s, is_negated=True)

    def run(self, name: str, command: Sequence[str], environment: Mapping[str, str], work_dir: str = "") -> None:
        """Add a command, which gets the test's namespace as NAMESPACE."""
        variables = [f"{key}={value}" for key, value in {"NAMESPACE": self.namespace, **environment}.items()]
        cwd = str(self.directory.absolute() / work_dir)
        self.actions.append(Action("run", name, [], ["env", *variables, *command], cwd, namespace=self.namespace))

    def expect(
        self, patterns: Sequence[Located], timeout_s: float, *, is_negated: bool, has_expressions: bool = False
    ) -> None:
        """Add assertions to the latest step."""
        for where, pattern in patterns:
            _require_kind(where, pattern)
            if not self.actions:
                self.actions.append(Action("merge", "nothing", namespace=self.namespace))
            self.actions[-1].checks.append(Assertion(where, pattern, timeout_s, is_negated, has_expressions))


def _require_kind(where: str, obj: Any) -> None:
    if not isinstance(obj, dict) or not all(isinstance(obj.get(key), str) for key in ("apiVersion", "kind")):
        raise SetupError(f"{where}: a document without apiVersion and kind is not supported")


def require_only(what: str, given: JsonObject, supported: str) -> None:
    """Raise ValueError if `given` sets a field that is not among the words of `supported`."""
    for name, value in given.items():
        if name not in supported.split() and value not in (None, False):
            raise ValueError(f"`{name}` in {what} is not supported; remove it, or choose another test")


@contextlib.contextmanager
def reading(where: str) -> Iterator[None]:
    """Turn the errors that a malformed or unsupported document causes into a SetupError with its location."""
    try:
        yield
    except UserError:
        raise
    except KeyError as error:
        raise SetupError(f"{where}: the field {error} is missing") from None
    except (TypeError, AttributeError) as error:
        raise SetupError(f"{where}: a field has the wrong type: {describe_error(error)}") from None
    except ValueError as error:
        raise SetupError(f"{where}: {describe_error(error)}") from None


def expand_when_run(words: Sequence[str]) -> list[str]:
    """Return a command that runs `words` with only their variables expanded, since KUBECONFIG differs by run."""

    def quote(word: str) -> str:
        parts = re.split(r"(\$\w+|\$\{\w+\})", word)
        return "".join(f'"{part}"' if at % 2 else shlex.quote(part) for at, part in enumerate(parts))

    return ["sh", "-c", " ".join(map(quote, words))]

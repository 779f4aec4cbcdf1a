"""Reads a Chainsaw test, whose fields are defined in kyverno/chainsaw `pkg/apis/v1alpha1`.

`catch` and `cleanup` are not run: one only prints diagnostics, and every run discards its cluster.
"""

from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

from argosy._faults.errors import SetupError
from argosy._faults.explore.settings import Action
from argosy._faults.explore.suites.builder import TIMEOUT_S, Builder, Located, expand_when_run, reading, require_only
from argosy._faults.explore.suites.expressions import bind_tree, fill_template
from argosy._kube.objects import meta
from argosy._kube.objects.durations import parse_duration
from argosy._kube.objects.types import JsonObject

TEST_FILES: Final = ("chainsaw-test.yaml", "chainsaw-test.yml")
_SHARED: Final = "description timeouts skipDelete template bindings catch"
_TEST: Final = "steps namespace concurrent failFast delayBeforeCleanup forceTerminationGracePeriod"
_PROCESS: Final = "env workDir skipLogOutput skipCommandOutput"
_WRITES: Final[dict[str, Literal["merge", "create", "patch"]]] = {
    "apply": "merge",
    "create": "create",
    "patch": "patch",
}
_OPERATIONS: Final = {
    **dict.fromkeys(_WRITES, "file resource template expect"),
    **dict.fromkeys(("assert", "error"), "file resource template"),
    "delete": "file ref template",
    "script": f"content shell shellArgs {_PROCESS}",
    "command": f"entrypoint args {_PROCESS}",
    "sleep": "duration",
    "wait": "apiVersion kind name namespace selector for format",
}
_DIAGNOSTICS: Final = ("description", "describe", "events", "get", "podLogs")


class _Scope(NamedTuple):
    """The settings that a test passes on to its steps, and a step to its operations."""

    bindings: dict[str, Any]
    timeouts: dict[str, str]
    is_templated: bool = True

    def enter(self, spec: JsonObject) -> _Scope:
        bindings = dict(self.bindings)
        for binding in spec.get("bindings") or ():
            bindings[binding["name"]] = fill_template(binding["value"], bindings)
        return _Scope(bindings, self.timeouts | (spec.get("timeouts") or {}), spec.get("template", self.is_templated))


def read_test(file: Path, namespace: str) -> list[Action]:
    """Return the actions of the tests in `file`. Raises UserError, naming anything that is not supported."""
    builder = Builder(file.parent, namespace)
    for where, test in builder.read(file.name):
        with reading(where):
            if test["kind"] != "Test":
                raise SetupError(f"{where}: expected a Chainsaw Test, not a {test['kind']}")
            require_only("a Chainsaw test", test["spec"], f"{_SHARED} {_TEST}")
            builder.namespace = test["spec"].get("namespace") or namespace
            scope = _Scope({"namespace": builder.namespace}, {}).enter(test["spec"])
            for number, step in enumerate(test["spec"]["steps"], 1):
                name = step.get("name") or f"step-{number}"
                with reading(f"{file}, {name}"):
                    _read_step(builder, name, step, scope)
    return builder.actions


def _read_step(builder: Builder, name: str, step: JsonObject, scope: _Scope) -> None:
    require_only("a step", step, f"{_SHARED} name use try finally cleanup")
    scope = scope.enter(step)
    if use := step.get("use"):
        template = _read_objects(builder, use["template"])[0][1]["spec"]
        scope = scope.enter(template).enter(use.get("with") or {})
        step = {
            "try": [*(step.get("try") or ()), *template["try"]],
            "finally": [*(step.get("finally") or ()), *(template.get("finally") or ())],
        }
    for operation in (*step["try"], *(step.get("finally") or ())):
        require_only("a step", operation, " ".join((*_OPERATIONS, *_DIAGNOSTICS)))
        for verb in filter(operation.__contains__, _OPERATIONS):
            require_only(f"`{verb}`", operation[verb], f"{_OPERATIONS[verb]} timeout bindings")
            _read_operation(builder, name, verb, operation[verb], scope.enter(operation[verb]))


def _read_objects(builder: Builder, pattern: str) -> list[Located]:
    """Return the documents of a file or a glob pattern. Unlike kuttl, Chainsaw fails if there are none."""
    if not (objects := builder.read(pattern)):
        raise ValueError(f"{builder.directory / pattern} has no objects; add one, or remove the operation")
    return objects


def _read_operation(builder: Builder, name: str, verb: str, spec: JsonObject, scope: _Scope) -> None:
    timeout = spec.get("timeout") or scope.timeouts.get(verb)
    timeout_s = parse_duration(timeout) if timeout else TIMEOUT_S
    bindings = scope.bindings
    if verb in ("script", "command", "sleep", "wait"):
        filled = fill_template(spec | {"content": ""}, bindings) | {"content": spec.get("content")}
        environment = {each["name"]: each["value"] for each in filled.get("env") or ()}
        builder.run(name, _build_command(verb, filled, timeout_s), environment, filled.get("workDir", ""))
        return
    objects: list[Located]
    if spec.get("file"):
        name = fill_template(spec["file"], bindings)
        objects = _read_objects(builder, name)
    else:
        objects = [(f"{builder.directory}, {name}", spec["ref" if verb == "delete" else "resource"])]
    if verb in ("assert", "error"):
        patterns = [(where, _build_pattern(obj, bindings)) for where, obj in objects]
        builder.expect(patterns, timeout_s, is_negated=verb == "error", has_expressions=True)
        return
    if scope.is_templated:
        objects = [(where, fill_template(obj, bindings)) for where, obj in objects]
    if verb == "delete":
        builder.delete(name, objects, timeout_s)
    elif (expected := spec.get("expect")) and expected != [{"check": {"($error != null)": True}}]:
        raise ValueError("`expect` is not supported, except for the check `($error != null): true`")
    else:
        builder.write(_WRITES[verb], name, objects, must_fail=bool(expected))


def _build_pattern(obj: JsonObject, bindings: dict[str, Any]) -> JsonObject:
    """Return an assertion tree in which the fields that identify the object are plain values."""
    pattern: JsonObject = bind_tree(obj, bindings)
    for part, keys in ((pattern, ("apiVersion", "kind")), (meta.metadata(pattern), ("name", "namespace"))):
        part.update({key: fill_template(part[key], {}) for key in keys if key in part})
    return pattern


def _build_command(verb: str, spec: JsonObject, timeout_s: float) -> list[str]:
    if verb == "script":
        if not spec["content"]:
            raise KeyError("content")
        return [spec.get("shell") or "sh", *(spec.get("shellArgs") or ["-c"]), str(spec["content"])]
    if verb == "command":
        return expand_when_run([spec["entrypoint"], *map(str, spec.get("args") or ())])
    if verb == "sleep":
        return ["sleep", f"{parse_duration(spec['duration']):g}"]
    group, _, version = spec["apiVersion"].rpartition("/")
    resource = f"{spec['kind']}.{version}.{group}" if group else spec["kind"]
    target = spec.get("name") or (f"--selector={spec['selector']}" if spec.get("selector") else "--all")
    namespace = spec.get("namespace") or "$NAMESPACE"
    flags = [f"--for={_describe_wait(spec['for'])}", f"--timeout={timeout_s:g}s"]
    return expand_when_run(
        ["kubectl", "wait", resource, target, "-A" if namespace == "*" else f"-n={namespace}", *flags]
    )


def _describe_wait(wanted: JsonObject) -> str:
    require_only("`wait`", wanted, "creation deletion condition jsonPath")
    if "creation" in wanted or "deletion" in wanted:
        return "create" if "creation" in wanted else "delete"
    if condition := wanted.get("condition"):
        return f"condition={condition['name']}={condition.get('value', 'true')}"
    path = wanted["jsonPath"]
    return f"jsonpath={path['path']}" + (f"={path['value']}" if "value" in path else "")

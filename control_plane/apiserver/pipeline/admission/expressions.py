"""Expressions of admission: webhooks' match conditions, and policies with their variables.

Each is compiled twice, as the rules of schemas are: with types, which finds what upstream's compiler finds, and
untyped, which is evaluated. `variables.x` is bound lazily around the expression that uses it, so that an expression
is one program: nothing is evaluated that does not matter. Upstream: k8s.io/apiserver `pkg/admission/plugin/cel`.
"""

from __future__ import annotations

import contextlib
import re
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final

from argosy.cel import metering
from argosy.cel.environment import CelError, Data, Environment, Expression
from argosy.control_plane.apiserver.pipeline.admission import authorizer
from argosy.control_plane.apiserver.types.cel import patch_types
from argosy.control_plane.apiserver.types.cel.schema_types import Types, convert
from argosy.control_plane.apiserver.types.schema.structural.structure import Node, parse

COMPILED_MAX: Final = 1000
BOOL: Final = ("BOOL",)
STRING: Final = ("STRING",)
STRING_OR_NULL: Final = ("STRING", "NULL")
Variables = Mapping[str, str]
"""Expressions by name, in the order in which they may use each other."""
_TOKENS: Final = re.compile(
    r"""(?P<skipped>[rRbB]*(?:\"\"\"[\s\S]*?\"\"\"|'''[\s\S]*?'''|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')"""
    r"""|//[^\n]*|\.\s*[A-Za-z_]\w*)"""
    r"""|\bhas\(\s*variables\s*\.\s*(?P<asked>[A-Za-z_]\w*)\s*\)"""
    r"""|\bvariables\s*\.\s*(?P<used>[A-Za-z_]\w*)|\w+"""
)
_OPENING: Final = re.compile(r"\s*\(")

_BUILTIN: Final = re.compile(r"\b[A-Z]+\b")
_TEXT: Final = {"type": "string"}
_TEXTS: Final = {"type": "array", "items": _TEXT}
_DYNAMIC: Final = {"x-kubernetes-int-or-string": True}


def _object(**fields: object) -> dict[str, Any]:
    return {"type": "object", "properties": fields}


def _map(values: object) -> dict[str, Any]:
    return {"type": "object", "additionalProperties": values}


_KIND: Final = _object(group=_TEXT, version=_TEXT, kind=_TEXT)
_RESOURCE: Final = _object(group=_TEXT, version=_TEXT, resource=_TEXT)
_TIME: Final = {"type": "string", "format": "date-time"}
_REQUEST: Final = parse(
    _object(
        kind=_KIND,
        resource=_RESOURCE,
        subResource=_TEXT,
        requestKind=_KIND,
        requestResource=_RESOURCE,
        requestSubResource=_TEXT,
        name=_TEXT,
        namespace=_TEXT,
        operation=_TEXT,
        userInfo=_object(username=_TEXT, uid=_TEXT, groups=_TEXTS, extra=_map(_TEXTS)),
        dryRun={"type": "boolean"},
        options=_DYNAMIC,
    )
)
_CONDITION: Final = _object(status=_TEXT, type=_TEXT, lastTransitionTime=_TIME, message=_TEXT, reason=_TEXT)
_NAMESPACE: Final = parse(
    _object(
        metadata=_object(
            name=_TEXT,
            generateName=_TEXT,
            namespace=_TEXT,
            labels=_map(_TEXT),
            annotations=_map(_TEXT),
            uid=_TEXT,
            creationTimestamp=_TIME,
            deletionGracePeriodSeconds={"type": "integer"},
            deletionTimestamp=_TIME,
            generation={"type": "integer"},
            resourceVersion=_TEXT,
            finalizers=_TEXTS,
        ),
        spec=_object(finalizers=_TEXTS),
        status=_object(conditions={"type": "array", "items": _CONDITION}, phase=_TEXT),
    )
)


def namespace_object(namespace: dict[str, Any] | None) -> Any:
    """A Namespace as `namespaceObject` shows it."""
    return convert(namespace, _NAMESPACE)


class Checker:
    """Finds what is wrong with the expressions of one policy or webhook, variables first, in their order."""

    def __init__(
        self,
        *,
        params: bool = False,
        obj: Node | None = None,
        params_type: Node | None = None,
        patch: str = "",
        composed: bool = False,
    ) -> None:
        """`obj` and `params_type` are the schemas that `object` and `params` are checked against, where known;
        `patch` is the one expression that makes a patch. A `composed` one knows `variables` before there are any."""
        types = Types()
        object_type = "dyn" if obj is None else types.type_of(obj)
        self._types: dict[str, Any] = {
            "object": object_type,
            "oldObject": object_type,
            "request": types.type_of(_REQUEST),
            "namespaceObject": types.type_of(_NAMESPACE),
        }
        if params:
            self._types["params"] = "dyn" if params_type is None else types.type_of(params_type)
        self._variables: dict[str, Any] = {}
        self._empty = types.type_of(parse(_object()))
        types.close()
        self._pool = types.pool
        self._patch = patch
        self._composed = composed
        if patch:
            patch_types.add_types(self._pool, patch_types.rename_types(patch))
        self._environments: dict[bool, Environment] = {}

    @property
    def makes_patch(self) -> bool:
        return bool(self._patch)

    def add(self, name: str, text: str) -> None:
        """A variable. Raises CelError; it is then there all the same, of any type."""
        self._variables[name] = "dyn"
        before = {key: value for key, value in self._variables.items() if key != name}
        try:
            self._variables[name] = self._compile(text, before, authorised=True).result_type
        finally:
            self._environments.clear()

    def check(self, text: str, wanted: Sequence[str], *, authorised: bool = True) -> None:
        """Raises CelError unless it compiles to one of the types `wanted`; without any, every type will do.

        `authorised` expressions may use `authorizer`.
        """
        found = self._compile(text, self._variables, authorised=authorised).type
        if not wanted or found in wanted:
            return
        types = [type_name(name) for name in wanted]
        which = types[0] if len(types) == 1 else f"one of [{' '.join(types)}]"
        raise CelError(f"must evaluate to {which} but got {type_name(found)}")

    def _compile(self, text: str, variables: Mapping[str, Any], *, authorised: bool) -> Expression:
        environment = self._environments.get(authorised)
        if environment is None:
            types = dict(self._types)
            if variables or self._composed:
                types["variables"] = self._empty
                types |= {f"variables.{name}": given for name, given in variables.items()}
            if authorised:
                types["authorizer"] = authorizer.AUTHORIZER
                types["authorizer.requestResource"] = authorizer.RESOURCE_CHECK
            environment = Environment(types, self._pool, self._declarations)
            self._environments[authorised] = environment
        try:
            text = patch_types.rename_types(text) if text == self._patch else text
            return environment.compile(_without_has(text, variables))
        except CelError as error:
            raise CelError(f"compilation failed: {error}") from None

    def _declarations(self, cel: Any) -> list[Any]:
        return [*authorizer.declarations(cel, None), *(patch_types.declarations(cel) if self._patch else ())]


def type_name(name: str) -> str:
    """A type as cel-go writes it."""
    text = _BUILTIN.sub(lambda match: match[0].lower(), name).replace("<", "(").replace(">", ")")
    return "null_type" if text == "null" else text


def _without_has(text: str, variables: Mapping[str, Any]) -> str:
    """`has(variables.x)` is true of every variable; everything else stays in its place."""

    def replaced(match: re.Match[str]) -> str:
        return "true".ljust(len(match[0])) if match["asked"] in variables else match[0]

    return _TOKENS.sub(replaced, text) if variables else text


@cache
def _any_checker() -> Checker:
    return Checker()


_UNTYPED: Final = {
    **dict.fromkeys(("object", "oldObject", "request", "namespaceObject", "params"), "dyn"),
    "authorizer": "map(string, dyn)",
}


class Expressions:
    """Compiles for evaluation. One per API server: `authorizer` asks its authorisers."""

    def __init__(self, decide: authorizer.Decide) -> None:
        self._decide = decide
        self._environment: Environment | None = None
        self._compiled: OrderedDict[tuple[str, bool], Expression] = OrderedDict()

    def check_condition(self, text: str) -> None:
        """A match condition of a webhook, as its author wrote it. Raises CelError."""
        _any_checker().check(text, BOOL)
        self.compile(text)

    def compile(self, text: str, variables: Variables | None = None, *, makes: bool = False) -> Expression:
        """`makes`: it makes a patch, and is evaluated with the values themselves, not `data`. Raises CelError."""
        whole = bind_variables(text, variables or {})
        whole = patch_types.mark_types(whole) if makes else whole
        found = self._compiled.get((whole, makes))
        if found is None:
            environment = self._making(whole) if makes else self._environment_now()
            found = self._compiled[whole, makes] = _compile_metered(environment, whole)
            if len(self._compiled) > COMPILED_MAX:
                self._compiled.popitem(last=False)
        else:
            self._compiled.move_to_end((whole, makes))
        return found

    def data(self, values: Mapping[str, Any]) -> Data:
        """Of `object`, `oldObject`, `request`, `authorizer`, `namespaceObject`, `params`. Raises CelError."""
        return self._environment_now().data(values)

    def _environment_now(self) -> Environment:
        if self._environment is None:
            self._environment = Environment(_UNTYPED, None, self._declarations)
        return self._environment

    def _making(self, text: str) -> Environment:
        """For one expression, whose types are its own."""
        types = Types()
        types.close()
        patch_types.add_types(types.pool, text)
        return Environment(
            _UNTYPED, types.pool, lambda cel: [*self._declarations(cel), *patch_types.declarations(cel)]
        )

    def _declarations(self, cel: Any) -> list[Any]:
        return [*authorizer.declarations(cel, self._decide), *metering.declarations(cel)]


def _compile_metered(environment: Environment, text: str) -> Expression:
    """With a toll before each of the library's own string functions. Raises CelError."""

    def replaced(match: re.Match[str]) -> str:
        name = match[0][1:].strip() if match[0].startswith(".") else ""
        is_called = name in metering.TOLLS and _OPENING.match(text, match.end())
        return f".{name}{metering.TOLL}(){match[0]}" if is_called else match[0]

    # Tolls may make it too long or too deep; and faults are to be shown in what its author wrote.
    with contextlib.suppress(CelError):
        return environment.compile(_TOKENS.sub(replaced, text))
    return environment.compile(text)


def variables_in(text: str, variables: Variables) -> list[str]:
    """The variables that an expression names itself."""
    found = dict.fromkeys(match["used"] for match in _TOKENS.finditer(text))
    return [name for name in variables if name in found]


def bind_variables(text: str, variables: Variables) -> str:
    """An expression with the variables that it needs bound around it, each in those that it needs itself."""
    if not variables:
        return text
    needed = set(variables_in(text, variables))
    result = _plain_names(text, variables)
    for name in reversed(list(variables)):
        if name in needed:
            needed.update(variables_in(variables[name], variables))
            value = _plain_names(variables[name], variables)
            result = f"cel.bind(variables_{name}, (\n{value}\n), (\n{result}\n))"
    return result


def _plain_names(text: str, variables: Variables) -> str:
    def replaced(match: re.Match[str]) -> str:
        if match["asked"] in variables:
            return "true"
        return f"variables_{match['used']}" if match["used"] in variables else match[0]

    return _TOKENS.sub(replaced, text)

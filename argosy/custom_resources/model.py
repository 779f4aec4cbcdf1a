"""`Model`, the base class of a custom resource's parts, and its conversion to and from JSON objects."""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from functools import cache, partial
from typing import Any, ClassVar, Self, dataclass_transform

import msgspec

from argosy.custom_resources.markers import Rule
from argosy.objects.types import JsonObject


class ModelMeta(msgspec.StructMeta):
    """Makes the fields of every subclass keyword-only, and gives each instance its own copy of a mutable default."""

    def __new__(
        cls,
        name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        /,
        *,
        rules: Sequence[Rule | str] = (),
        **options: Any,
    ) -> Any:
        mutable = {
            key: value
            for key, value in namespace.items()
            if not key.startswith("__") and isinstance(value, list | dict | set | msgspec.Struct)
        }
        copied = {key: msgspec.field(default_factory=partial(copy.deepcopy, value)) for key, value in mutable.items()}
        created: Any = super().__new__(cls, name, bases, namespace | copied, **{"kw_only": True, **options})
        for key in mutable.keys() - created.__struct_fields__:
            setattr(created, key, mutable[key])  # This one is a class variable.
        created.__rules__ = (*getattr(created, "__rules__", ()), *([rules] if isinstance(rules, str) else rules))
        return created


@dataclass_transform(kw_only_default=True, field_specifiers=(msgspec.field,))
class Model(msgspec.Struct, metaclass=ModelMeta, rename="camel"):
    """The base class for a custom resource's spec, its status and the objects within them.

    Declare fields as in a dataclass. `ready_replicas` is `readyReplicas` in JSON, and a field without a default is
    required. The class argument `rules` takes CEL rules for the whole object.
    """

    __rules__: ClassVar[tuple[Rule | str, ...]]

    @classmethod
    def from_dict(cls, obj: Mapping[str, Any]) -> Self:
        """Convert a JSON object to this class, filling in defaults and ignoring unknown fields.

        Raises ValueError, naming the field, if a required one is missing or a value has the wrong type.
        """
        try:
            # The copy keeps untyped parts, such as metadata, from sharing memory with an informer's cache.
            return msgspec.convert(msgspec.to_builtins(obj), cls)
        except msgspec.ValidationError as error:
            raise ValueError(f"invalid {cls.__name__}: {error}") from None

    def to_dict(self) -> JsonObject:
        """Return this object as JSON data, without the optional fields that are None."""
        return _struct_to_json(self)


def to_json(value: object) -> Any:
    """Return a copy of a field's value as JSON data."""
    if value is None or type(value) in (str, int, float, bool):
        return value
    if isinstance(value, msgspec.Struct):
        return _struct_to_json(value)
    if isinstance(value, Mapping):
        return {to_json(key): to_json(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [to_json(item) for item in value]
    if isinstance(value, set | frozenset):
        # Sorted, so that equal sets never look like a change.
        return sorted(map(to_json, value))
    return msgspec.to_builtins(value)


def _struct_to_json(struct: msgspec.Struct) -> JsonObject:
    return {
        json_name: to_json(value)
        for name, json_name, is_optional in _field_names(type(struct))
        if (value := getattr(struct, name)) is not None or not is_optional
    }


@cache
def _field_names(cls: type[msgspec.Struct]) -> list[tuple[str, str, bool]]:
    """Return (Python name, JSON name, whether it defaults to None) for each field of a model class.

    For a field that defaults to None, the value None means that the field is absent from the JSON object.
    """
    return [(field.name, field.encode_name, field.default is None) for field in msgspec.structs.fields(cls)]

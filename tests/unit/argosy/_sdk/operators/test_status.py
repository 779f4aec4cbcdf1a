"""The status fields that the framework writes are found by their names in JSON."""

import msgspec
import pydantic
import pytest

from argosy import Condition, CustomResource, Model
from argosy._sdk.operators import status


class CamelCase(pydantic.BaseModel):
    observedGeneration: int = 0
    conditions: list[Condition] = []


class Aliased(pydantic.BaseModel):
    seen: int = pydantic.Field(default=0, alias="observedGeneration")
    checks: list[Condition] = pydantic.Field(default=[], alias="conditions")


class Renamed(Model):
    seen: int = msgspec.field(default=0, name="observedGeneration")
    checks: list[Condition] = msgspec.field(default_factory=list, name="conditions")


@pytest.mark.parametrize("status_class", [CamelCase, Aliased, Renamed])
def test_conditions_and_the_observed_generation_may_have_any_name_in_python(status_class) -> None:
    class Reported(CustomResource, group="status.test", version="v1"):
        status: status_class

    obj = Reported.from_dict({"metadata": {"generation": 3}, "status": {"observedGeneration": 2}})
    for value in (False, True):
        status.set_condition(obj, "Ready", value, "Why", "", 0)
    fields = status.salvage(obj).fields
    status.mark_observed(obj, fields)
    assert fields["observedGeneration"] == 3
    assert [(each["type"], each["status"]) for each in fields["conditions"]] == [("Ready", "True")]

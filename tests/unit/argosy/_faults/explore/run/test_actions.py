"""Test that a rejected sample does not keep the others from being applied."""

import asyncio
from unittest import mock

import pytest

from argosy._faults.explore.run.actions import send_objects
from argosy._faults.explore.settings import Action
from argosy._kube.objects.errors import ApiError
from tests.unit.argosy._faults.explore.core.traces import make


@pytest.mark.parametrize("is_optional", [False, True])
def test_the_rejection_of_an_optional_object_is_only_noted(is_optional: bool) -> None:
    api = mock.AsyncMock()
    api.apply.side_effect = [ApiError({"code": 403, "message": "no token"}), None]
    objects = [(f"{name}.yaml", make("App", name)) for name in "ab"]
    skipped: list[str] = []
    failure = asyncio.run(send_objects(api, Action("apply", "samples", objects, is_optional=is_optional), skipped))
    message = "a.yaml: cannot apply App a: no token"
    assert (failure, skipped, api.apply.call_count) == (("", [message], 2) if is_optional else (message, [], 1))

"""A write does not silently lose what its caller did not mean to remove."""

import copy
import math

import pytest

from argosy import ApiError, meta
from tests.e2e.operators.widgets import config_map
from tests.unit.control_plane.apiserver.conftest import with_api as with_api


def test_writing_a_metadata_only_object_erases_nothing(with_api) -> None:
    async def check(api) -> None:
        maps = api.client().configmaps
        whole = config_map("a", "default", text="kept")
        whole["metadata"]["annotations"] = {"note": "kept"}
        await maps.apply(whole)

        (listed,) = (await maps.metadata_only().list(fields="metadata.name=a")).items
        with pytest.raises(ApiError, match="has only its metadata"):
            await maps.apply(listed)
        assert (await maps.apply(listed, field_manager="labeler", dry_run=True))["data"] == whole["data"]
        listed["metadata"]["annotations"] = {"new": "1"}
        stored = await maps.update(copy.deepcopy(listed))
        assert (stored.get("data"), meta.annotations(stored)) == (whole["data"], {"note": "kept", "new": "1"})
        with pytest.raises(ApiError, match="has been modified"):
            await maps.update(listed)

        watched = (await anext(maps.metadata_only(annotations=True).watch(fields="metadata.name=a"))).object
        del watched["metadata"]["annotations"]["note"]
        stored = await maps.update(meta.copy_object(watched))
        assert (stored.get("data"), meta.annotations(stored)) == (whole["data"], {"new": "1"})

        (emptied,) = (await maps.lean().list(fields="metadata.name=a")).items
        del emptied["data"]
        assert "data" not in await maps.update(emptied)

    with_api(check)


def test_a_number_that_is_not_finite_is_not_sent_as_null(with_api) -> None:
    async def check(api) -> None:
        client = api.client()
        maps = client.configmaps
        obj = config_map("a", "default") | {"spec": {"none": None, "steps": (0.5, math.inf)}}
        for write in (
            maps.create,
            maps.update,
            maps.apply,
            lambda body: maps.patch("a", body),
            lambda body: client.request("POST", "/api", json=body),
        ):
            with pytest.raises(TypeError, match=r"^spec.steps\[1\] is inf"):
                await write(obj)

    with_api(check)

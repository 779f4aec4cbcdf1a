"""Test that resource names match the definitions of their kinds."""

from argosy._kube.kinds import KINDS
from argosy._sdk.controllers.controller import ResourceName
from argosy._servers.lookup import resource_names


def test_every_resource_name_matches_its_kinds_storage_version() -> None:
    names = [each for each in vars(resource_names).values() if isinstance(each, ResourceName)]
    assert len(names) > 20
    for name in names:
        kind = KINDS.get_by_resource(name.group, name.plural)
        assert kind is not None and kind.version == name.version, name

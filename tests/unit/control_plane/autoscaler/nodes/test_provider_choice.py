"""Tests for the flags that select the node provider."""

import pytest

from argosy._base.host import real_host
from argosy._servers.daemon import flags
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.provider_choice import NodeGroupSpec, open_provider, parse_node_group_specs


def config(*arguments: str) -> Config:
    return flags.parse(Config, "autoscaler", "", ["--api-servers=api:6444", *arguments])


def test_repeated_group_flags_keep_their_commas_and_colons() -> None:
    found = config(
        *("--cloud-provider=gce", "--nodes=0:3:small", "--nodes", "1:9:https://compute.example/groups/large"),
        *("--node-group-auto-discovery=asg:tag=a,b", "--node-group-auto-discovery=asg:tag=c"),
    )
    assert parse_node_group_specs(found) == [
        NodeGroupSpec(0, 3, "small"),
        NodeGroupSpec(1, 9, "https://compute.example/groups/large"),
    ]
    assert found.node_group_auto_discovery == ("asg:tag=a,b", "asg:tag=c")


@pytest.mark.parametrize("text", ["small", "0:3", "0:3:", "3:1:small", "-1:1:small", "one:two:small"])
def test_invalid_nodes_flag_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=f"--nodes {text}: "):
        parse_node_group_specs(config("--cloud-provider=gce", f"--nodes={text}"))


def test_an_unknown_cloud_is_refused_by_name() -> None:
    with pytest.raises(ValueError, match="--cloud-provider hetzner is not supported; supported providers: "):
        open_provider(config("--cloud-provider=hetzner"), real_host())


def test_cloud_provider_and_node_provider_are_mutually_exclusive() -> None:
    with pytest.raises(ValueError, match="cannot be used together"):
        config("--cloud-provider=aws", "--node-provider=unix:/run/groups.sock").validate()

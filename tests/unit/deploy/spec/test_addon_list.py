"""Add-ons as parts of a cluster's configuration."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from argosy.control_plane.autoscaler.event_driven import argosy_crd as event_driven
from argosy.control_plane.autoscaler.event_driven import keda_crds
from argosy.control_plane.autoscaler.registration.webhook_configuration import WEBHOOK
from argosy.control_plane.autoscaler.vertical import admission_controller
from argosy.control_plane.autoscaler.vertical import vpa_crds as vertical
from argosy.control_plane.controllers.snapshot import definitions as snapshots
from argosy.control_plane.ingress.controller import LEASE_NAME
from argosy.control_plane.ingress.gateway import definitions
from argosy.deploy.spec import cluster
from argosy.deploy.spec.addon_list import ALL, METRICS, Addon, named
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.objects import meta

FLAGS = {"autoscaler": ["--scan-interval=1"], "etcd": ["--log-level=debug"]}


@pytest.mark.parametrize("addon", ALL, ids=lambda item: item.name)
def test_enabling_then_disabling_an_addon_restores_the_config(addon: Addon) -> None:
    config = ClusterConfig("demo", metrics=False, load_balancer=False, flags=FLAGS)
    added = addon.switch.turned(config, on=True)
    assert [item for item in ALL if item.switch.is_on(added)] == [addon]
    assert addon.switch.turned(added, on=False) == config
    bare = ClusterConfig("demo", metrics=False, load_balancer=False)
    assert addon.switch.turned(addon.switch.turned(bare, on=True), on=False) == bare


def test_addon_flag_is_interpreted_as_its_process_parses_it() -> None:
    (keda,) = named(["keda"])
    for flags, is_on in (
        ({"autoscaler": ["--keda-scaling"]}, True),
        ({"autoscaler": ["--keda-scaling", "--no-keda-scaling"]}, False),
        ({"autoscaler-1": ["--keda-scaling"]}, True),
        ({"controllers": ["--keda-scaling"]}, False),
    ):
        config = ClusterConfig("demo", flags=flags)
        assert keda.switch.is_on(config) == is_on
        assert not keda.switch.is_on(keda.switch.turned(config, on=False))
        assert keda.switch.is_on(keda.switch.turned(config, on=True))


def test_addon_names_are_case_insensitive_and_deduplicated() -> None:
    assert [item.name for item in named(["KEDA", "Ingress", "keda"])] == ["keda", "ingress"]
    assert [item.name for item in named(["metrics-server", "metrics"])] == ["metrics"], "as minikube calls it"
    with pytest.raises(
        ValueError,
        match="unknown add-on 'metallb'; available add-ons: gateway, ingress, keda, load-balancer, metrics, "
        "registry, ",
    ):
        named(["ingress", "metallb"])


def test_addon_list_names_the_objects_that_processes_create() -> None:
    """They are other processes' modules, which what removes their objects does not import."""
    made = (*keda_crds.ALL, event_driven.SCALED_OBJECT, *vertical.ALL, *definitions.ALL, *snapshots.ALL)
    assert {kind for item in ALL for kind in item.kinds} == {meta.name(item) for item in made}
    objects = {reference[3] for item in ALL for reference in item.objects}
    assert {LEASE_NAME, WEBHOOK, admission_controller.LEASE} < objects


def test_clusters_of_earlier_releases_have_metrics(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(Layout, "state", property(lambda _self: str(tmp_path)))
    layout = Layout("demo")
    cluster.save(ClusterConfig("demo"), layout)
    assert (
        not {"load_balancer", "metrics", "local_registry_port"}
        & json.loads(Path(layout.config_file).read_text()).keys()
    )
    assert [item.name for item in ALL if item.is_added(cluster.current(layout))] == ["load-balancer", "metrics"]
    cluster.save(METRICS.switch.turned(ClusterConfig("demo"), on=False), layout)
    assert not METRICS.is_added(cluster.current(layout))
    assert not METRICS.is_added(ClusterConfig("demo", api_only=True))

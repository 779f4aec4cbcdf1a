"""Test the order of Argo CD's phases, and the patches that steer an upgrade."""

from types import SimpleNamespace

import pytest

from argosy._base.errors import UserError
from argosy._faults.check.temporary import argo, upgrading
from argosy._kube.objects import helm_hooks
from argosy._sdk.manifests.reading import Manifest


def manifest(name: str, kind: str = "Job", **annotations: str) -> Manifest:
    keys = {"hook": argo.HOOK, "wave": argo.WAVE, "helm": helm_hooks.ANNOTATION}
    metadata = {"name": name, "annotations": {keys[key]: value for key, value in annotations.items()}}
    return Manifest("", {"apiVersion": "v1", "kind": kind, "metadata": metadata})


def order(*manifests: Manifest) -> list[list[str]]:
    return [[each.name for each in wave] for wave in argo.plan_waves(manifests)]


def test_phases_come_before_waves_and_other_hooks_never_run() -> None:
    hooks = [manifest(each.lower(), hook=each) for each in ("PostSync", "SyncFail", "Skip", "PostDelete")]
    early = manifest("db", "Service", wave="-10"), manifest("migrate-", hook="PreSync", wave="5")
    found = order(*hooks, manifest("web", "Service"), *early, manifest("ignored", helm="pre-install"))
    assert found == [["migrate"], ["db"], ["web"], ["postsync"]]


def test_helms_hooks_run_only_where_argo_cd_has_none() -> None:
    helm = manifest("migrate", helm="pre-install,pre-upgrade"), manifest("test", helm="test")
    assert order(manifest("web", "Service", wave="1"), *helm) == [["migrate"], ["web"]]
    assert not argo.is_used(each.obj for each in (*helm, manifest("web", wave="0")))
    with pytest.raises(UserError, match="the wave first is no whole number"):
        order(manifest("web", wave="first"))


def side(image: str, build: str | None = None, kind: str = "Deployment", **spec) -> tuple:
    template = {"spec": {"containers": [{"name": "main", "image": image}]}}
    obj = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web"}, "spec": {"template": template, **spec}}
    sources = SimpleNamespace(list_workloads=lambda: [("default", obj)], choose_namespace=lambda: "default")
    return sources, SimpleNamespace(find_id=lambda _: build)


@pytest.mark.parametrize(
    ("old", "new", "keys"),
    [
        (side("a:1"), side("a:2"), ["minReadySeconds"]),
        (side("a:1"), side("a:1"), []),
        (side("a:1", "x"), side("a:1", "x"), []),
        (side("a:1", "x"), side("a:1", "y"), ["template", "minReadySeconds"]),
        (side("a:1", "x"), side("a:1", "y", strategy={"type": "Recreate"}), ["template"]),
        (side("a:1"), side("a:2", minReadySeconds=30), []),
        (side("a:1", kind="StatefulSet"), side("a:2", kind="StatefulSet"), []),
    ],
)
def test_only_a_workload_that_rolls_is_held_and_a_new_build_replaces_its_pods(old, new, keys: list[str]) -> None:
    patches = upgrading.plan_patches(old[0], new[0], old[1], new[1])
    assert [key for each in patches for key in each["spec"]] == keys

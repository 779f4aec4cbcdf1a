"""Test that a directory's objects are ordered so that they can be applied."""

from __future__ import annotations

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy.deploy.lifecycle import manifests
from argosy.deploy.lifecycle.manifests import ManifestError
from argosy.deploy.spec.layout import Layout

WIDGET = "apiVersion: example.dev/v1\nkind: Widget\nmetadata: {name: one}\n"
DEFINITION = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: widgets}\n"
NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"


def test_namespaces_and_crds_are_applied_first(tmp_path: Path) -> None:
    (tmp_path / "b").mkdir()
    (tmp_path / "a.yaml").write_text(f"{WIDGET}---\n{DEFINITION}---\n")
    (tmp_path / "b" / "c.yml").write_text(NAMESPACE)
    secret = '{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}'
    (tmp_path / "z.json").write_text(f'{{"apiVersion": "v1", "kind": "List", "items": [{secret}]}}')
    (tmp_path / "off.yaml").write_text(WIDGET)
    (tmp_path / "off.yaml.skip").touch()
    (tmp_path / "notes.txt").write_text("none")
    found = manifests.read([str(tmp_path)])
    assert [item.obj["kind"] for item in found] == ["Namespace", "CustomResourceDefinition", "Widget", "Secret"]
    assert found[1].where == f"{tmp_path}/a.yaml line 5"


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("just text", "a.yaml line 1: not a Kubernetes object: apiVersion and kind are required"),
        ("apiVersion: v1\nkind: Pod\n", "a.yaml line 1: Pod has no metadata.name"),
        ("apiVersion: v1\nkind: [Pod]\nmetadata: {name: a}\n", "kind must be a string"),
        ("apiVersion: v1\nkind: Pod\nmetadata: {name: n}\n", "name must be a string; put it in quotes"),
        ("{", "a.yaml line 1: invalid YAML"),
    ],
)
def test_invalid_manifest_is_rejected(tmp_path: Path, text: str, complaint: str) -> None:
    (tmp_path / "a.yaml").write_text(text)
    with pytest.raises((ManifestError, ValueError), match=complaint):
        manifests.read([str(tmp_path)])


def test_only_what_changed_is_applied_again(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(Layout, "state_dir", property(lambda _self: str(tmp_path / "state")))
    layout, file = Layout("unit"), tmp_path / "a.yaml"
    file.write_text(NAMESPACE)
    found = manifests.read([str(file)])
    assert manifests.are_applied(layout, []) and not manifests.are_applied(layout, found)
    (tmp_path / "state").mkdir()
    (tmp_path / "state" / "manifests.sha256").write_text(manifests.digest(found))
    assert manifests.are_applied(layout, found)
    file.write_text(NAMESPACE.replace("shop", "other"))
    assert not manifests.are_applied(layout, manifests.read([str(file)]))


def test_scalars_mean_what_they_mean_to_kubectl(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(f"{WIDGET}spec:\n  start: 12:30\n  ports:\n  - 2222:22\n  - =\n  - 1e3\n")
    assert manifests.read([str(tmp_path)])[0].obj["spec"] == {"start": "12:30", "ports": ["2222:22", "=", 1000]}


@pytest.mark.parametrize("name", manifests.KUSTOMIZATION_FILES)
def test_a_kustomization_is_rejected_with_the_command_that_renders_it(tmp_path: Path, name: str) -> None:
    (tmp_path / "a-patch.yaml").write_text("- op: remove\n")
    (tmp_path / name).write_text("resources: []\n")
    for path in (tmp_path, tmp_path / name):
        with pytest.raises(ManifestError, match=f"`kubectl kustomize {tmp_path} > rendered.yaml`"):
            manifests.read([str(path)])


def test_an_object_gets_a_namespace_when_its_crd_has_only_just_been_served(monkeypatch: pytest.MonkeyPatch) -> None:
    served, applied = [], []

    async def apply(obj: dict, **_: object) -> None:
        applied.append(obj["metadata"])

    async def resource_of(_: dict) -> SimpleNamespace:
        served.append(SimpleNamespace(group="example.dev", kind="Widget", plural="widgets", namespaced=True))
        return SimpleNamespace(apply=apply)

    async def discover(_: object) -> SimpleNamespace:
        return SimpleNamespace(resources=list(served))

    monkeypatch.setattr(manifests, "discover", discover)
    widget = {"apiVersion": "example.dev/v1", "kind": "Widget", "metadata": {"name": "one"}}
    asyncio.run(
        manifests._apply(
            SimpleNamespace(resource_of=resource_of, resource=lambda *_: SimpleNamespace(apply=apply)), widget
        )
    )
    assert applied == [{"name": "one", "namespace": "default"}]

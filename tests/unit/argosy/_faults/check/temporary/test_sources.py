"""Test how `argosy check -f` reads charts, manifests and patches before it has a cluster."""

import functools
import http.server
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._base.errors import UserError
from argosy._faults.check.options import Installation, Source
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.manifests.rendering import find_tool

pytestmark = pytest.mark.slow

WEB = """
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
  namespace: {namespace}
  labels: {{team: a, team: b}}
spec:
  replicas: {replicas}
  template: {{spec: {{containers: [{{name: proxy, image: a}}, {{name: web, image: b}}]}}}}
"""


@pytest.fixture(autouse=True)
def private_helm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("CONFIG", "CACHE", "DATA"):
        monkeypatch.setenv(f"HELM_{name}_HOME", str(tmp_path / f"helm-{name}"))


def write_chart(name: str, namespace: str = "default", more: str = "") -> None:
    Path(name, "templates").mkdir(parents=True)
    Path(name, "Chart.yaml").write_text(f"apiVersion: v2\nname: {Path(name).name}\nversion: 1.0.0\n{more}")
    text = WEB.format(name=Path(name).name, namespace=namespace, replicas="{{ .Values.replicas | default 1 }}")
    Path(name, "templates/web.yaml").write_text(text)


def read(*sources: Source, patches: tuple[str, ...] = ()) -> Sources:
    (directory := Path(f"work-{len(list(Path().glob('work-*')))}").absolute()).mkdir()
    return Sources(Installation(sources, patches=patches), "default", directory)


def count(sources: Sources) -> dict[str, int]:
    return {obj["metadata"]["name"]: obj["spec"]["replicas"] for _, obj in sources.list_workloads()}


def test_values_belong_to_the_chart_before_them_unless_there_is_only_one() -> None:
    write_chart("db")
    write_chart("shop", "shop")
    Path("more.yaml").write_text(WEB.format(name="more", namespace="shop", replicas=1))
    found = read(Source("db", settings=["replicas=2"]), Source("shop/Chart.yaml"), Source("more.yaml"))
    assert count(found) == {"db": 2, "shop": 1, "more": 1}
    assert found.list_targets(found.choose_namespace()) == ["helm/shop", "deployment/more"]
    assert count(read(Source("more.yaml", settings=["replicas=3"]), Source("db")))["db"] == 3
    with pytest.raises(UserError, match=r"must follow a chart, which more\.yaml is not"):
        read(Source("db"), Source("more.yaml", settings=["replicas=3"]), Source("shop"))
    with pytest.raises(UserError, match="two charts would be the release db"):
        read(Source("db"), Source("db"))


def test_a_patch_is_merged_by_the_containers_names_and_must_have_an_effect() -> None:
    write_chart("shop")
    patch = "kind: {}\napiVersion: {}\nmetadata: {{name: {}}}\n"
    change = "spec: {template: {spec: {containers: [{name: web, image: c}]}}}\n---\n"
    Path("fix.yaml").write_text(
        patch.format("Deployment", "apps/v1", "shop") + change + patch.format("PodDisruptionBudget", "policy/v1", "a")
    )
    found = read(Source("shop"), patches=("fix.yaml",))
    assert [each["image"] for each in found.objects[0]["spec"]["template"]["spec"]["containers"]] == ["a", "c"]
    assert [each.kind for each in found.list_additions()] == ["PodDisruptionBudget"]
    Path("fix.yaml").write_text(patch.format("Deployment", "apps/v1", "shopp"))
    with pytest.raises(UserError, match=r"fix\.yaml line 1: there is no Deployment shopp .* are: shop;"):
        read(Source("shop"), patches=("fix.yaml",)).list_additions()


def test_a_workload_that_is_a_hook_is_a_target_by_its_own_name() -> None:
    write_chart("shop")
    file = Path("shop/templates/web.yaml")
    file.write_text(file.read_text().replace("  labels:", "  annotations: {helm.sh/hook: post-install}\n  labels:"))
    assert read(Source("shop")).list_targets("default") == ["deployment/shop"]


def test_only_a_chart_that_may_need_a_cluster_gets_one_although_it_does_not_render() -> None:
    write_chart("shop")
    Path("shop/templates/more.yaml").write_text('a: {{ (lookup "v1" "Secret" "" "db").data.password }}')
    assert not read(Source("shop")).is_complete
    Path("shop/templates/more.yaml").write_text('{{ fail "set a password" }}')
    with pytest.raises(UserError, match="set a password"):
        read(Source("shop"))


@pytest.fixture
def repository(tmp_path: Path) -> Iterator[str]:
    write_chart("cache")
    for command in (["package", "cache", "--destination=served"], ["repo", "index", "served"]):
        subprocess.run([find_tool("helm"), *command], check=True, capture_output=True)
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path / "served")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_locked_dependencies_are_fetched_into_a_copy(repository: str) -> None:
    needs = "dependencies:\n- {{name: {}, version: 1.x, repository: '{}'}}\n"
    write_chart("libs/common", more=needs.format("cache", repository))
    write_chart("apps/shop", more=needs.format("common", "file://../../libs/common"))
    subprocess.run([find_tool("helm"), "dependency", "update", "libs/common"], check=True, capture_output=True)
    Path("libs/common/charts/cache-1.0.0.tgz").unlink()
    before = sorted([*Path("apps").rglob("*"), *Path("libs").rglob("*"), *Path().glob("helm-CONFIG/*")])
    assert set(count(read(Source("apps/shop")))) == {"shop", "common", "cache"}
    assert sorted([*Path("apps").rglob("*"), *Path("libs").rglob("*"), *Path().glob("helm-CONFIG/*")]) == before


def test_a_chart_may_be_in_a_repository(repository: str) -> None:
    subprocess.run([find_tool("helm"), "repo", "add", "ours", repository], check=True, capture_output=True)
    for source in (Source("ours/cache", version="1.0.0"), Source(f"{repository}/cache-1.0.0.tgz")):
        assert read(source).list_targets("default") == ["helm/cache"]
    for location, error in (("ours/absent", "cannot fetch ours/absent"), ("ours/a.yaml", "no such file")):
        with pytest.raises(UserError, match=error):
            read(Source(location))

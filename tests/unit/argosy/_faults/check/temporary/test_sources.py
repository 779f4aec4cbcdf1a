"""Test how `argosy check -f` reads charts, manifests and patches before it has a cluster."""

import functools
import http.server
import os
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._base.errors import UserError
from argosy._faults.check.options import Installation, Source
from argosy._faults.check.temporary import patching
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.manifests.rendering import find_tool

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("each_helm")]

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


def test_a_text_reaches_helm_as_one_unless_a_later_value_replaces_it() -> None:
    write_chart("shop")
    Path("shop/values.schema.json").write_text('{"properties": {"tag": {"type": "string"}}}')
    Path("more.yaml").write_text(WEB.format(name="more", namespace="shop", replicas=1))
    found = read(Source("shop", texts=["tag=4815162,replicas=2"]), Source("more.yaml", settings=["replicas=3"]))
    assert count(found)["shop"] == 3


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
def repository(tmp_path: Path, each_helm: None) -> Iterator[str]:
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


def list_names(sources: Sources) -> list[str]:
    return [each["metadata"]["name"] for each in sources.objects]


def test_only_the_crds_of_enabled_charts_directories_are_created_first() -> None:
    crd = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: {}}}\n"
    write_chart("shop", more="dependencies: [{name: extra, version: 1.0.0, condition: extra.enabled}]")
    write_chart("shop/charts/extra")
    for chart in (Path("shop"), Path("shop/charts/extra")):
        (chart / "crds").mkdir()
        (chart / "crds/a.yaml").write_text(f"---\n# Source: other/templates/a.yaml\n{crd.format(chart.name)}")
    Path("shop/templates/crd.yaml").write_text(crd.format("templated"))
    for is_enabled, names in (("true", ["shop", "extra"]), ("false", ["shop"])):
        found = read(Source("shop", settings=[f"extra.enabled={is_enabled}"]))
        assert [each.name for each in found.parts[0].crds] == names and "templated" in list_names(found)


def test_any_name_of_a_chart_or_of_a_dependencys_archive_will_do() -> None:
    write_chart("cache")
    write_chart("My_Shop", more="dependencies: [{name: cache, version: 1.0.0, repository: 'oci://127.0.0.1:1'}]")
    subprocess.run([find_tool("helm"), "package", "cache", "-d", "My_Shop/charts"], check=True, capture_output=True)
    Path("My_Shop/charts/cache-1.0.0.tgz").rename("My_Shop/charts/vendored.tgz")
    assert read(Source("My_Shop")).list_targets("default") == ["helm/my-shop"]


ODD = """
---
# Only a comment.
---
{{- if false }}a: b{{ end }}
---apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: listed, annotations: null}}
---
apiVersion: batch/v1
kind: Job
metadata: {generateName: migrate-, annotations: {helm.sh/hook: "Pre-Install, pre-upgrade"}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: of-helm-2, annotations: {helm.sh/hook: crd-install}}
"""


def test_odd_documents_are_read_with_and_without_a_patch() -> None:
    write_chart("shop")
    Path("shop/templates/odd.yaml").write_text(ODD)
    Path("fix.yaml").write_text("{apiVersion: apps/v1, kind: Deployment, metadata: {name: shop}}")
    for patches in ((), ("fix.yaml",)):
        found = read(Source("shop"), patches=patches)
        assert sorted(list_names(found)) == ["listed", "migrate-", "shop"]
    assert b" name: migrate-" not in patching.format_objects(found.objects)


@pytest.mark.parametrize("version", ["3.8.2", "3.12.3"])
def test_an_old_helm_gets_no_flag_that_it_lacks(version: str, monkeypatch: pytest.MonkeyPatch) -> None:
    write_chart("shop")
    Path("old").mkdir()
    cases = f'version*) echo v{version};; *--dry-run=*) exit 1;; *) exec {find_tool("helm")} "$@";;'
    Path("old/helm").write_text(f'#!/bin/sh\ncase "$*" in {cases} esac\n')
    Path("old/helm").chmod(0o755)
    monkeypatch.setenv("PATH", f"{Path('old').absolute()}:{os.environ['PATH']}")
    if version == "3.8.2":
        with pytest.raises(UserError, match=r"needs Helm 3\.9 or later, but this is v3\.8\.2"):
            read(Source("shop"))
    else:
        found = read(Source("shop"))
        assert [each.name for each in found.helm.render_with_cluster(found.parts[0].chart, "a", {}, [])] == ["shop"]

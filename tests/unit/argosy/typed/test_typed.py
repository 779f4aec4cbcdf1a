"""Tests for the optional static types, and for the examples of docs/sdk/types.md."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from argosy import typed
from tests.root import ROOT
from tests.support.scene import scene
from tests.tools import typed_kinds
from tests.unit.control_plane.apiserver.conftest import with_api as with_api

PAGE = (ROOT / "docs/sdk/types.md").read_text(encoding="utf-8")
BUILTIN_EXAMPLE, CUSTOM_EXAMPLE, _ = re.findall(r"(?s)```python\n(.*?)```", PAGE)
PROGRAM = """
from argosy import JsonObject, Resource, SyncClient, meta
from argosy.typed import ConfigMap, Pod
from argosy.typed.handles import TypedSyncResources

async def untyped_programs_still_pass(client: Client) -> JsonObject:
    handle: Resource = client.deployments
    web = await client.deployments.get("web")
    web["anything"] = 1
    return await handle.update(web)

async def builtin_kinds(client: Client) -> Resource:
    pod: Pod = (await client.typed.pods.list()).items[0]
    await client.typed.pods.exec(meta.name(pod), ["id"])
    pod["spec"]["containers"][0]["imag"]  # error: has no key "imag"
    await client.typed.configmaps.create(ConfigMap(metadata={"name": "a"}, data={"a": "b"}))
    await client.typed.configmaps.create({"dta": {}})  # error: Extra key "dta"
    await client.typed.deployments.patch("a", {"spec": {"replcas": 1}})  # error: expected "Deployment
    await client.typed.deployments.apply({"spec": {"replicas": "1"}})  # error: Incompatible types
    await client.typed.jobs.wait("a", until=lambda job: job["status"]["done"])  # error: has no key "done"
    await client.typed.jobs.run({"spec": {"backofLimit": 0}})  # error: Extra key "backofLimit"
    done = await client.typed.jobs.run(await client.typed.cronjobs.trigger("a"))
    done.pods[0]["spc"]  # error: has no key "spc"
    (await client.typed.nodes.list_pods("a"))[0]["spc"]  # error: has no key "spc"
    async for event in client.typed.services.follow():
        event.object["spec"]["clusterIp"]  # error: has no key "clusterIp"
    (await client.typed.deployments.get("a", subresource="scale"))["status"]["selector"]
    return client.typed.nodes

def sync_handles(resources: TypedSyncResources) -> None:
    resources.pods.exec(resources.pods.get("a")["metadata"]["name"], ["id"])
    resources.deployments.get("a")["spec"]["replcas"]  # error: has no key "replcas"
    resources.jobs.attach("a").job["spc"]  # error: has no key "spc"
    for event in resources.secrets.follow():
        event.object["dta"]  # error: has no key "dta"

def sync_custom_resources(client: SyncClient) -> None:
    Website.objects(client).get("a").spec.replcas  # error: has no attribute "replcas"

async def custom_resources(client: Client) -> None:
    site = await Website.objects(client).get("a")
    site.spec.replcas  # error: has no attribute "replcas"
    WebsiteSpec(replicas=1)  # error: Missing named argument "image"
    WebsiteSpec(image="a", tier="gold")  # error: incompatible type
"""


def test_the_generated_files_are_current() -> None:
    for name, text in typed_kinds.render_files().items():
        assert (typed_kinds.OUTPUT_DIR / name).read_text(encoding="utf-8") == text, "run `make docs`"


def test_at_run_time_the_types_are_dict() -> None:
    assert typed.Deployment(spec=typed.DeploymentSpec(replicas=1)) == {"spec": {"replicas": 1}}
    assert not hasattr(typed, "Deploymnt")


@scene("with_api")
async def test_the_examples_run(api) -> None:
    example: dict = {"__name__": __name__}
    exec(compile(CUSTOM_EXAMPLE, "types.md", "exec", dont_inherit=True), example)
    site = await example["install"](api.client())
    assert (site.name, site.spec.replicas) == ("shop", 1)
    assert (await api.client().typed.namespaces.get("default"))["kind"] == "Namespace"


@pytest.mark.soak  # Without a cache, mypy needs several seconds.
def test_mypy_reports_exactly_the_marked_mistakes(tmp_path: Path) -> None:
    source = BUILTIN_EXAMPLE + CUSTOM_EXAMPLE + PROGRAM
    (tmp_path / "program.py").write_text(source, encoding="utf-8")
    command = [
        sys.executable,
        "-m",
        "mypy",
        "--follow-imports=silent",
        f"--cache-dir={tmp_path}",
        tmp_path / "program.py",
    ]
    output = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    lines = enumerate(source.splitlines(), 1)
    expected = {number: line.partition("# error: ")[2] for number, line in lines if "# error: " in line}
    reported = re.findall(r"program\.py:(\d+): error: (.*)", output)
    assert {int(number) for number, _ in reported} == expected.keys(), output
    for number, text in expected.items():
        assert any(text in message for line, message in reported if int(line) == number), output

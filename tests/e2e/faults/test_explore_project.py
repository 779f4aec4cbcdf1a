"""`argosy explore DIRECTORY` on a project whose operator needs its pod's identity, volumes and webhook."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from argosy._faults.errors import SetupError
from argosy._faults.explore.project import own_crds
from argosy._faults.explore.project.configuration import Configuration
from argosy._faults.explore.project.host import can_create_namespaces
from argosy._faults.explore.project.inference import add_own_crds, infer
from argosy._faults.manifests.rendering import render


@pytest.fixture
def project(tmp_path: Path) -> Path:
    if not can_create_namespaces():
        pytest.skip("this machine forbids user namespaces")
    return shutil.copytree(Path(__file__).with_name("pod_project"), tmp_path / "my project")


def explore(project: Path, *flags: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "argosy.cli", "explore", project.name, *flags]
    return subprocess.run(command, cwd=project.parent, capture_output=True, text=True, check=False)


def test_a_chainsaw_test_runs_up_to_its_first_false_assertion(project: Path) -> None:
    with (project / "chainsaw-test.yaml").open("a") as test:
        test.write("        - assert: {file: config/samples/app.yaml, timeout: 1ms}\n")
    done = explore(project, "--scenario=chainsaw-test.yaml", "--settle=100ms", "--nodes=1")
    assert done.returncode == 2
    assert "config/samples/app.yaml line 1 fails: App web does not exist" in done.stderr
    assert not Path("/guestbook-certs").exists()


def test_the_current_directory_is_the_default_if_it_is_a_project(project: Path) -> None:
    command = [sys.executable, "-m", "argosy.cli", "explore", "--dry-run"]
    (project / "requirements.txt").touch()
    codes = [subprocess.run(command, cwd=each, check=False).returncode for each in (project, project.parent)]
    assert codes == [0, 2]


def test_a_chart_is_rendered_with_its_optional_crds(project: Path) -> None:
    objects = (project / "config/default/objects.yaml").read_text()
    shutil.rmtree(project / "config/default")
    (project / "chart/templates").mkdir(parents=True)
    (project / "chart/Chart.yaml").write_text("{apiVersion: v2, name: app, version: 1.0.0}")
    (project / "chart/values.yaml").write_text("installCRDs: false")
    (project / "chart/templates/all.yaml").write_text("{{ if .Values.installCRDs }}\n" + objects + "{{ end }}")
    settings = infer(project, Configuration()).settings
    assert (settings.operator, settings.service_account) == ("python manager.py", "default/controller-manager")


def test_a_chart_is_rendered_with_only_its_local_dependencies(tmp_path: Path) -> None:
    listed = "[{name: lib, version: 1.0.0, repository: 'file://../lib'}, {name: db, repository: 'oci://db.invalid'}]"
    files = {
        "app/Chart.yaml": f"{{apiVersion: v2, name: app, version: 1.0.0, dependencies: {listed}}}",
        "app/templates/all.yaml": '{apiVersion: v1, kind: Secret, metadata: {name: {{ include "lib.name" . }} }}',
        "lib/Chart.yaml": "{apiVersion: v2, name: lib, version: 1.0.0, type: library}",
        "lib/templates/_name.tpl": '{{ define "lib.name" }}shared{{ end }}',
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert [item.obj["metadata"]["name"] for item in render(tmp_path / "app")] == ["shared"]
    assert sorted(path.name for path in (tmp_path / "app").iterdir()) == ["Chart.yaml", "templates"]
    shutil.rmtree(tmp_path / "lib")
    with pytest.raises(SetupError, match="If it needs lib, db, run `helm dependency build"):
        render(tmp_path / "app")


def test_the_crds_are_learned_from_an_operator_that_has_the_variables_of_a_pod(project: Path) -> None:
    objects = project / "config/default/objects.yaml"
    crd, others = objects.read_text().split("---\n", 1)
    objects.write_text(others)
    (project / "chainsaw-test.yaml").unlink()
    (project / "manager.py").write_text(
        "import os, signal, subprocess\n"
        "assert os.environ['KUBERNETES_PORT'] == os.environ['KUBERNETES_PORT_443_TCP'] == 'tcp://127.0.0.1:443'\n"
        f"subprocess.run(['kubectl', 'create', '-f-'], input={crd.encode()!r}, check=True)\n"
        "signal.pause()\n"
    )
    inferred = infer(project, Configuration(nodes=1))
    add_own_crds(inferred, own_crds.discover(inferred.settings))
    assert inferred.config.samples == ["config/samples/app.yaml"]


@pytest.mark.soak
@pytest.mark.parametrize("flag", ["--scenario=chainsaw-test.yaml", "--disable-controller=all"])
def test_a_saved_project_survives_crashes(project: Path, flag: str) -> None:
    assert explore(project, flag, "--fault=crash", "--save").returncode == 0
    done = explore(project)
    assert done.returncode == 0, done.stdout + done.stderr

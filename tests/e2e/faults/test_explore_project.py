"""`argosy explore DIRECTORY` on a project whose operator needs its pod's identity, volumes and webhook."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from argosy.explore.project.configuration import Configuration
from argosy.explore.project.host import can_create_namespaces
from argosy.explore.project.inference import infer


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


@pytest.mark.soak
@pytest.mark.parametrize("flag", ["--scenario=chainsaw-test.yaml", "--disable-controller=all"])
def test_a_saved_project_survives_crashes(project: Path, flag: str) -> None:
    assert explore(project, flag, "--fault=crash", "--save").returncode == 0
    done = explore(project)
    assert done.returncode == 0, done.stdout + done.stderr

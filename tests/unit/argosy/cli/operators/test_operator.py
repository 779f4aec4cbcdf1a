"""`argosy operator init` and `manifests`, with the names and files that people bring."""

import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from argosy.cli.operators import project


def argosy(directory: Path, *words: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "argosy.cli", "operator", *words]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)


def test_a_new_project_has_manifests_even_if_its_names_are_taken_in_python(tmp_path: Path) -> None:
    project.write(tmp_path / "Operator", project.render("Operator", "model", "ML.example.com", webhooks=True))
    done = argosy(tmp_path, "manifests", "Operator", "--only", "CRDs,webhooks")
    assert [(each["kind"], each["metadata"]["name"]) for each in yaml.safe_load_all(done.stdout)] == [
        ("CustomResourceDefinition", "models.ml.example.com"),
        ("Secret", "operator-webhook-ca"),
        ("Service", "operator-webhook"),
        ("MutatingWebhookConfiguration", "operator"),
        ("ValidatingWebhookConfiguration", "operator"),
    ], done.stderr


def test_a_script_that_prints_and_calls_main_is_described_without_being_run(tmp_path: Path) -> None:
    (tmp_path / "my-script.py").write_text("import argosy\nprint('hello')\nargosy.Operator('mine').main()\n")
    done = argosy(tmp_path, "manifests", "my-script.py", "--only=deployment", "--image=mine:2")
    assert yaml.safe_load(done.stdout)["spec"]["template"]["spec"]["containers"][0]["image"] == "mine:2"


def test_existing_files_are_not_overwritten(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("mine")
    with pytest.raises(ValueError, match=r"already has README\.md"):
        project.write(tmp_path, project.render("op", "Website", "example.com", webhooks=False))
    assert [path.name for path in tmp_path.iterdir()] == ["README.md"]


@pytest.mark.parametrize(
    ("name", "kind", "group", "message"),
    [
        ("1st", "Website", "example.com", "not an operator name"),
        ("op", "Web Site", "example.com", "--kind"),
        ("op", "none", "example.com", "--kind"),
        ("op", "Website", "example", "--group"),
        ("op", "Website", "web.k8s.io", "--group"),
    ],
)
def test_unusable_names_are_rejected(name: str, kind: str, group: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        project.render(name, kind, group, webhooks=False)

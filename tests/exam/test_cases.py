"""Test that every case of the exam applies and renders, which needs no cluster."""

import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._base import yaml_io
from tests.exam import inputs
from tests.exam.cases import Change, Sort, load_applications, load_cases
from tests.exam.images import RECIPES

CASES = load_cases()
MISTAKES = [each for each in CASES.values() if each.mistake]


def test_the_exam_has_its_promised_size() -> None:
    assert len(load_applications()) >= 8
    assert len({each.mistake for each in MISTAKES}) >= 30
    assert {each.sort for each in CASES.values()} == set(Sort)
    assert {name for each in CASES.values() for name in inputs.list_images(each)} == RECIPES.keys()


def test_every_mistake_changes_its_application_and_names_its_scenarios() -> None:
    for case in MISTAKES:
        files, correct = map(inputs.build_files, (case, replace(case, changes=(), step=(), change=None)))
        assert files != correct or not case.expected, case.name
        assert not case.change or files["released/values.yaml"] != files["chart/values.yaml"], case.name
        assert files.get("next.json") != files["values.json"], case.name
        assert any(each.startswith("--only=") for each in case.flags), case.name


def test_every_python_program_still_compiles() -> None:
    for case in CASES.values():
        for name, text in inputs.build_files(case).items():
            files = json.loads(text).get("files", {}) if name.endswith(".json") or text.startswith("{\n") else {}
            for path in (each for each in files if each.endswith(".py")):
                compile(files[path], f"{case.name}/{path}", "exec")


@pytest.mark.parametrize(("file", "text"), [("settings.py", "absent"), ("settings.py", "app"), ("absent.py", "app")])
def test_a_replacement_must_match_once(file: str, text: str) -> None:
    case = replace(CASES["django"], changes=[Change(replace={file: {text: ""}})])
    with pytest.raises(ValueError, match=f"django: {file} has '{text}'"):
        inputs.build_files(case)


def test_a_step_changes_only_the_next_version() -> None:
    files = inputs.build_files(CASES["new-liveness-needs-database.django"])
    old, new = (
        json.loads(files[each])["workloads"]["web"]["containers"]["web"] for each in ("values.json", "next.json")
    )
    assert "httpGet" not in old["livenessProbe"]
    assert new["livenessProbe"]["httpGet"]["path"] == "/items"
    assert "tcpSocket" not in new["livenessProbe"]


@pytest.mark.slow
@pytest.mark.parametrize("app", load_applications())
def test_every_case_renders_the_workloads_that_it_must_blame(app: str, tmp_path: Path) -> None:
    for case in (each for each in CASES.values() if each.app == app):
        files = inputs.build_files(case)
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text, encoding="utf-8")
        for values in (each for each in files if each.endswith(".json")):
            command = [Path(sys.executable).with_name("helm"), "template", "app", "./chart", "--values", values]
            rendered = subprocess.run(command, cwd=tmp_path, check=True, stdout=subprocess.PIPE, text=True).stdout
            texts = [rendered, *(files[f"{each}.yaml"] for each in case.dependencies)]
            objects = filter(None, (yaml_io.load(each) for text in texts for each in text.split("\n---\n")))
            names = {f"{each['kind'].lower()}/{each['metadata']['name']}" for each in objects}
            assert {each.workload for each in case.expected} <= {*names, "helm/app"}, case.name


def test_the_sources_of_every_image_are_in_the_checkout() -> None:
    """Git ignores a directory with a name such as `build`."""
    assert all(any(each.sources.iterdir()) for each in RECIPES.values() if each.sources)

"""Test what `--from` takes from a Git revision, with real repositories."""

import json
import subprocess
from pathlib import Path

import pytest

from argosy._faults.check.options.file import use_file
from argosy._faults.check.options.option import Given
from argosy._faults.check.options.parsing import read_flags
from argosy._faults.check.temporary.released import NoBase, Released, find_released
from argosy._faults.check.temporary.revisions import find_pull_request_base
from argosy.deploy.faults.fault import FaultError

OLD = """install: {source: chart, values: [old.yaml, secrets.yaml]}
setup: sh seed.sh
requests: [GET service/a/kept, GET service/a/dropped]
"""
NEW = "install: {source: chart, values: new.yaml}\nrequests: [GET service/a/kept, GET service/a/added]\n"


def git(*words: str) -> str:
    identity = "-c", "user.name=test", "-c", "user.email=test@example.com"
    return subprocess.run(["git", *identity, *words], check=True, capture_output=True, text=True).stdout.strip()


def commit(files: dict[str, str]) -> str:
    for name, text in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)
    git("add", "--all")
    git("commit", "--message=change")
    return git("rev-parse", "HEAD")


@pytest.fixture
def base(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    for name in ("GITHUB_EVENT_PATH", "CI_MERGE_REQUEST_TARGET_BRANCH_SHA", "CI_MERGE_REQUEST_DIFF_BASE_SHA"):
        monkeypatch.delenv(name, raising=False)
    (tmp_path / "repository").mkdir()
    (tmp_path / "files").mkdir()
    monkeypatch.chdir(tmp_path / "repository")
    git("init")
    old = {"chart/Chart.yaml": "version: 1", "old.yaml": "a: 1", "secrets.yaml": "b: 1", "argosy-check.yaml": OLD}
    first = commit({**old, ".gitattributes": "chart/** export-ignore", ".gitignore": "secrets.yaml"})
    Path("old.yaml").unlink()
    commit({"chart/Chart.yaml": "version: 2", "new.yaml": "a: 2", "argosy-check.yaml": NEW, "added/Chart.yaml": ""})
    return first


def find(*typed: Given) -> Released:
    with use_file(typed) as (file, given):
        return find_released(read_flags(given, file).normalize(), Path.cwd().parent / "files")


def test_the_revision_gives_its_own_chart_values_and_setup_and_leaves_the_tree_alone(base: str) -> None:
    released = find(Given("--from", "HEAD~1"))
    (source,) = released.installation.sources
    assert released.name == f"HEAD~1 ({base[:7]})" and Path(source.location, "Chart.yaml").read_text() == "version: 1"
    assert [Path(each).read_text() for each in source.values] == ["a: 1", "b: 1"]
    assert released.installation.setups[0].words[:3] == ("env", "-C", str(Path(source.location).parent))
    assert list(map(str, released.options.parsed_requests)) == ["GET service/a/kept"]
    assert git("status", "--porcelain") == ""


def test_typed_sources_come_from_the_revision_too_unless_they_are_new(base: str) -> None:
    typed = Given("--from", base), Given("--filename", "chart"), Given("--values", "new.yaml")
    (source,) = find(*typed, Given("--from-set", "tag=1")).installation.sources
    assert (source.values, source.settings) == ([], ["tag=1"])


def test_a_service_that_is_new_has_no_base(base: str) -> None:
    with pytest.raises(NoBase, match="added is new"):
        find(Given("--from", base), Given("--filename", "added"))


def test_an_unknown_revision_is_an_error_and_no_pull_request_is_none(base: str) -> None:
    with pytest.raises(FaultError, match="cannot find the revision --help"):
        find(Given("--from", "--help"))
    with pytest.raises(NoBase, match="no pull request"):
        find(Given("--from", "pull-request"))


def test_a_shallow_clone_fetches_the_base_of_its_pull_request(base: str, monkeypatch: pytest.MonkeyPatch) -> None:
    git("clone", "--depth=1", Path.cwd().as_uri(), "../clone")
    monkeypatch.chdir("../clone")
    Path("../event.json").write_text(json.dumps({"pull_request": {"base": {"sha": base}}}))
    monkeypatch.setenv("GITHUB_EVENT_PATH", "../event.json")
    assert find(Given("--from", "pull-request")).name == base[:7]
    assert find_pull_request_base({"CI_MERGE_REQUEST_DIFF_BASE_SHA": base}) == base


@pytest.mark.parametrize(("version", "is_copied"), [("1.0.0", True), ("2.0.0", False)])
def test_ignored_subcharts_serve_a_revision_with_the_same_dependencies(base, version: str, is_copied: bool) -> None:
    chart = "dependencies: [{name: db, version: %s}]"
    commit({"chart/Chart.yaml": chart % "1.0.0", "chart/.gitignore": "charts/*", "chart/charts/db-1.0.0.tgz": ""})
    Path("chart/Chart.yaml").write_text(chart % version)
    (source,) = find(Given("--from", "HEAD")).installation.sources
    assert Path(source.location, "charts/db-1.0.0.tgz").exists() == is_copied

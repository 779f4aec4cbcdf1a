"""Test how kuttl and Chainsaw tests become scenarios, and how their assertions are evaluated."""

import asyncio
import subprocess
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from argosy._base import yaml_io
from argosy._base.errors import UserError
from argosy._faults.explore.run.actions import send_objects
from argosy._faults.explore.run.api import Api
from argosy._faults.explore.scenario import read_scenario
from argosy._faults.explore.settings import Action, Assertion
from argosy._faults.explore.suites.assertions import find_violation
from argosy._kube.objects.errors import status_error

APP = "{apiVersion: v1, kind: App, metadata: {name: web}}"
STEP = "apiVersion: kuttl.dev/v1beta1\nkind: TestStep\n"
LIVE = {"metadata": {"name": "web", "labels": {"a": "b"}}, "spec": {"size": 1, "ports": [{"port": 80}, {"port": 81}]}}


def read(directory: Path, files: dict[str, str]) -> list[Action]:
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(f"---\n{text}")
    return read_scenario(str(directory), "team")[1]


def chainsaw(*operations: str) -> dict[str, str]:
    bindings = "[{name: app, value: \"(join('-', [$namespace, 'app']))\"}]"
    spec = f"{{bindings: {bindings}, timeouts: {{assert: 2m}}, steps: [{{try: [{', '.join(operations)}]}}]}}"
    return {"chainsaw-test.yaml": f"kind: Test\nspec: {spec}"}


def test_a_kuttl_step_deletes_then_runs_then_applies_then_asserts(tmp_path: Path) -> None:
    step = "delete: [{apiVersion: v1, kind: App, labels: {a: b}}]\n"
    step += "commands: [{command: echo $NAMESPACE ;, namespaced: true}]"
    files = {
        "00-assert.yaml": f"{APP}\n---\napiVersion: kuttl.dev/v1beta1\nkind: TestAssert\ntimeout: 5",
        "00-delete-flag.yaml": f"{APP}\n---\n{STEP}{step}",
        "01-errors.yaml": "{apiVersion: v1, kind: Pod}",
        "unnumbered.yaml": APP,
    }
    prune, run, merge = read(tmp_path, files)
    assert (prune.verb, prune.objects[0][1]["metadata"]) == ("prune", {"labels": {"a": "b"}})
    assert subprocess.check_output(run.command, text=True) == "team ; --namespace team\n"
    assert (merge.verb, merge.namespace, len(merge.objects)) == ("merge", "team", 1)
    assert [(check.timeout_s, check.is_negated) for check in merge.checks] == [(5, False), (30, True)]


def test_chainsaw_bindings_reach_objects_and_assertions(tmp_path: Path) -> None:
    files = chainsaw("apply: {file: app.yaml}", "assert: {file: 1-assert.yaml}") | {
        "app.yaml": APP.replace("web", "($app)"),
        "1-assert.yaml": "apiVersion: v1\nkind: App\n(metadata.name == $app): true",
    }
    (action,) = read(tmp_path, files)
    (check,) = action.checks
    assert (action.objects[0][1]["metadata"], check.timeout_s) == ({"name": "team-app"}, 120)
    assert not find_violation(check, [action.objects[0][1]])
    assert "is false instead of true" in find_violation(check, [LIVE])


@pytest.mark.parametrize(
    ("files", "named"),
    [
        ({"0-a.yaml": f"{STEP}kubeconfig: other"}, "`kubeconfig` in a TestStep"),
        ({"0-a.yaml": STEP + "commands: [{command: a, background: true}]"}, "`background`"),
        ({"0-a.yaml": f"{STEP}apply: ['https://example.invalid/a']"}, "the URL"),
        ({"0-a.yaml": f"{STEP}commands: [a]"}, "wrong type"),
        ({"0-assert.yaml": STEP.replace("Step", "Assert") + "assertAll: [{celExpr: a}]"}, "`assertAll`"),
        ({"a/0-assert.yaml": APP, "b/0-assert.yaml": APP}, "has 2 kuttl or Chainsaw tests"),
        (chainsaw("proxy: {}"), "`proxy`"),
        (chainsaw("script: {content: a, outputs: [{name: a}]}"), "`outputs` in `script`"),
        (chainsaw("assert: {resource: {(x_k8s_get(a)): 1}}"), "x_k8s_get"),
        (chainsaw("assert: {resource: {a: ($values)}}"), r"\$values"),
        (chainsaw("assert: {file: absent.yaml}"), "no manifest at"),
        (chainsaw("assert: {file: a.yaml}") | {"a.yaml": "# To do"}, "a.yaml has no objects"),
        ({"0-install/app.yaml": APP, "1-check/1-assert.yaml": APP}, "has both steps and the test"),
    ],
)
def test_what_is_not_supported_is_rejected_by_name(tmp_path: Path, files: dict[str, str], named: str) -> None:
    with pytest.raises(UserError, match=named):
        read(tmp_path, files)


@pytest.mark.parametrize(
    ("pattern", "violation"),
    [
        ("metadata: {labels: {a: b}}", ""),
        ("metadata: {name: other}", "App other does not exist"),
        ("spec: {size: true}", "App web: spec.size is 1 instead of true"),
        ("status: {}", "App web: status is missing"),
        ("spec: {ports: [{port: 80}]}", "App web: the length of spec.ports is 2 instead of 1"),
        ("spec: {ports: [{}, {port: 81}]}", ""),
        ("spec: {~.ports: {(port < `81`): true}}", "App web: spec.~.ports[1].(port < `81`) is false instead of true"),
    ],
)
def test_an_assertion_names_the_first_difference(pattern: str, violation: str) -> None:
    check = Assertion("", yaml_io.load(f"kind: App\n{pattern}"), 0, has_expressions=True)
    assert find_violation(check, [LIVE]) == violation
    check.is_negated = True
    assert find_violation(check, [LIVE]) == ("" if violation else "App web exists, but must not")


@pytest.mark.parametrize("first", ["00-install.yaml", "00-install/app.yaml"])
@pytest.mark.parametrize("check", ["assert", "errors"])
def test_a_kuttl_step_can_be_a_directory(tmp_path: Path, first: str, check: str) -> None:
    _, change = read(tmp_path, {first: APP, "01-change/app.yaml": APP, f"01-change/{check}.yaml": APP})
    assert (change.name, len(change.objects)) == ("01-change/app.yaml", 1)
    assert [each.is_negated for each in change.checks] == [check == "errors"]


def test_a_numbered_test_is_not_a_step_of_its_suite(tmp_path: Path) -> None:
    (action,) = read(tmp_path, {"01-test/00-check.yaml": f"{STEP}assert: [assert.yaml]", "01-test/assert.yaml": APP})
    assert len(action.checks) == 1


def test_a_step_template_adds_to_the_operations_of_its_step(tmp_path: Path) -> None:
    def operations(owner: str) -> str:
        return ", ".join(f"{part}: [{{script: {{content: {owner} {part}}}}}]" for part in ("try", "finally"))

    files = {
        "chainsaw-test.yaml": f"kind: Test\nspec: {{steps: [{{use: {{template: t.yaml}}, {operations('own')}}}]}}",
        "t.yaml": f"spec: {{{operations('used')}}}",
    }
    scripts = [action.command[-1] for action in read(tmp_path, files)]
    assert scripts == ["own try", "used try", "own finally", "used finally"]


def test_a_kind_without_a_crd_is_not_the_error_that_a_test_expects(tmp_path: Path) -> None:
    (action,) = read(tmp_path, chainsaw(f"apply: {{resource: {APP}, expect: [check: {{($error != null): true}}]}}"))
    api = AsyncMock(Api)
    api.list_like.return_value = []
    api.create.side_effect = status_error(404, "NotFound", "no namespace")
    assert asyncio.run(send_objects(api, action)) == ""
    api.list_like.side_effect = status_error(404, "NotFound", "no kind")
    assert "no kind" in asyncio.run(send_objects(api, action))


@pytest.mark.parametrize(
    ("verb", "existing", "problem"),
    [
        ("apply", [], ""),
        ("apply", [LIVE], ""),
        ("create", [], ""),
        ("create", [LIVE], "cannot create App web: it exists"),
        ("patch", [], "cannot patch App web: it does not exist"),
        ("patch", [LIVE], ""),
    ],
)
def test_an_expected_error_must_come_from_the_write_that_the_test_names(
    tmp_path: Path, verb: str, existing: list[dict], problem: str
) -> None:
    (action,) = read(tmp_path, chainsaw(f"{verb}: {{resource: {APP}, expect: [check: {{($error != null): true}}]}}"))
    api, invalid = AsyncMock(Api), status_error(422, "Invalid", "it is invalid")
    api.list_like.return_value = existing
    api.create.side_effect = invalid
    api.patch.side_effect = invalid if existing else status_error(404, "NotFound", "no such object")
    assert asyncio.run(send_objects(api, action)).partition(": ")[2] == problem

"""Test how the GitHub Action handles its inputs, using fake programs that record their arguments."""

import ast
import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from argosy.deploy.action import steps
from argosy.deploy.config import node_image
from tests.support.action_runner import ACTION, Job

NOTING = """#!{python} -IS
import json, os, sys
with open({calls!r}, "a") as file:
    print(json.dumps(sys.argv[1:]), file=file)
if sys.argv[1] == "kind-shim" and not os.path.lexists(sys.argv[2] + "/kind"):
    os.symlink(sys.argv[0], sys.argv[2] + "/kind")
if sys.argv[1] == "clusters":
    print("theirs")
if sys.argv[1] in ("check", "judge"):
    with open(sys.argv[-1].partition("=")[2], "w") as file:
        print("## waited", os.environ.get("ARGOSY_WAIT"), file=file)
    sys.exit(int(os.environ["CHECK_CODE"]))
sys.exit(sys.argv[1] == os.environ.get("FAILS"))
"""


def build_job(folder: Path, **inputs: str) -> Job:
    program = folder / "installed" / "bin" / "argosy"
    program.parent.mkdir(parents=True)
    program.write_text(NOTING.format(python=sys.executable, calls=str(folder / "calls")))
    program.chmod(0o755)
    sudo = program.with_name("sudo")
    sudo.write_text('#!/bin/sh\nshift\nexec "$@"\n')
    sudo.chmod(0o755)
    # The `python3` on PATH may be a version manager's script, which takes longer than the step itself.
    program.with_name("python3").symlink_to(os.path.realpath(sys.executable))
    (folder / "calls").touch()
    job = Job(folder, folder / "installed", **inputs)
    job.variables["PATH"] = f"{sudo.parent}:{job.variables['PATH']}"
    return job


def recorded_calls(folder: Path) -> list[list[str]]:
    found = map(json.loads, (folder / "calls").read_text().splitlines())
    return [call for call in found if call[0] not in ("setup", "clusters", "kind-shim")]


def test_default_inputs_create_a_kind_like_cluster(tmp_path: Path) -> None:
    job = build_job(tmp_path)
    assert (job.action("main").returncode, job.action("post").returncode) == (0, 0)
    assert recorded_calls(tmp_path) == [
        ["up", "--name=chart-testing", "--like-kind"],
        ["export", "kubeconfig", "--adopt", "--name=chart-testing"],
        ["down", "--name=chart-testing"],
    ]
    assert job.lines("GITHUB_OUTPUT") == ["context=kind-chart-testing"]


def test_inputs_are_not_interpreted_by_a_shell(tmp_path: Path) -> None:
    text = "-a b'\"; $(touch x) `touch x` ä"
    texts = dict.fromkeys(("config", "kubeconfig", "node_image", "wait"), text)
    job = build_job(tmp_path, **texts, skip_unsupported="True", registry="true")
    assert job.action("main").returncode == 0
    valued = [f"--{flag}={text}" for flag in ("kubeconfig", "config", "image", "wait")]
    registry = ["--local-registry-port=5000", "--registry=kind-registry:5000=http://localhost:5000"]
    assert recorded_calls(tmp_path)[0] == ["up", "--name=chart-testing", *valued, "--skip-unsupported", *registry]
    assert "LOCAL_REGISTRY=localhost:5000" in job.lines("GITHUB_OUTPUT")
    assert not list(job.workspace.iterdir())
    assert {line.partition("=")[0] for line in job.lines("GITHUB_OUTPUT")} == {"context", "LOCAL_REGISTRY"}


@pytest.mark.parametrize(
    ("inputs", "code", "said"),
    [
        ({"registry": "true", "registry_name": "a b"}, 1, "::error::registry_name: expected a host name"),
        ({"kubectl_version": "../x"}, 1, "::error::kubectl_version: expected a release such as"),
        ({"ignore_failed_clean": "yes"}, 1, "::error::ignore_failed_clean: expected true or false, got 'yes'"),
        ({"version": "--pre x"}, 1, "::error::version: expected a tag, branch or commit of Argosy"),
        ({"version": "v1"}, 1, "::error::version: cannot be set when the action is used by its path"),
        ({"cluster_name": "theirs"}, 1, "::error::cluster 'theirs' already exists"),
        ({"install_only": "true"}, 0, ""),
        ({"check": "true", "config": "kind.yaml"}, 1, "::error::config cannot be used with check"),
        ({"shard": "1/3"}, 1, "::error::shard needs the input check"),
        ({"check": "true", "judge": "shards"}, 1, "::error::judge cannot be used with check"),
    ],
)
def test_post_step_removes_nothing_if_no_cluster_was_started(
    tmp_path: Path, inputs: dict[str, str], code: int, said: str
) -> None:
    job = build_job(tmp_path, **inputs)
    done = job.action("main")
    assert (done.returncode, said in done.stdout) == (code, True), done.stdout
    assert job.action("post", "failure").returncode == 0
    assert recorded_calls(tmp_path) == []


@pytest.mark.parametrize(("code", "verdict"), [(0, "passed"), (1, "failed"), (2, "error"), (3, "inconclusive")])
def test_a_check_publishes_its_summary_whatever_its_verdict(tmp_path: Path, code: int, verdict: str) -> None:
    job = build_job(tmp_path, check="ci/a b.yaml", wait="9m")
    job.variables["CHECK_CODE"] = str(code)
    assert (job.action("main").returncode, job.action("post").returncode) == (min(code, 1), 0)
    outputs = dict(line.split("=", 1) for line in job.lines("GITHUB_OUTPUT"))
    assert {*outputs, "context", "LOCAL_REGISTRY"} == set(ACTION["outputs"]) and outputs["verdict"] == verdict
    files = [f"--{name}={outputs[name]}" for name in ("report", "junit", "summary")]
    assert recorded_calls(tmp_path) == [["check", "--config=ci/a b.yaml", *files]]
    assert job.lines("GITHUB_STEP_SUMMARY") == ["## waited 9m"]


def test_a_shard_is_passed_on_and_a_later_job_judges_all(tmp_path: Path) -> None:
    shard, judge = build_job(tmp_path / "a", check="true", shard="2/3"), build_job(tmp_path / "b", judge="shards")
    shard.variables["CHECK_CODE"], judge.variables["CHECK_CODE"] = "0", "3"
    assert (shard.action("main").returncode, judge.action("main").returncode) == (0, 1)
    assert [each[:3] for each in recorded_calls(tmp_path / "a")] == [
        ["check", "--config=argosy-check.yaml", "--shard=2/3"]
    ]
    assert [each[:2] for each in recorded_calls(tmp_path / "b")] == [["judge", f"{judge.workspace}/shards"]]
    assert "verdict=inconclusive" in judge.lines("GITHUB_OUTPUT")


def test_a_steps_variables_pass_sudo_outside_its_arguments(tmp_path: Path) -> None:
    (tmp_path / "sudo").write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/log\nshift\nexec env -i HOME=/root "$@"\n')
    (tmp_path / "sudo").chmod(0o755)
    (temp := tmp_path / "temp").mkdir()
    passed = {"ARGOSY_WAIT": "9m", "https_proxy": "http://proxy.test", "API_TOKEN": 'it\'s $(a) "b"\nc'}
    variables = {**passed, "PATH": f"{tmp_path}:{os.defpath}", "HOME": "/home/runner", "RUNNER_TEMP": str(temp)}
    script = steps.WRAPPER_SCRIPT.format(sudo="sudo -n ", argosy="env")
    printed = subprocess.check_output(["sh", "-c", script, "argosy", "-0"], env=variables, text=True)
    seen = dict(each.split("=", 1) for each in printed.split("\0") if each)
    assert seen.items() >= {**passed, "HOME": "/root"}.items()
    assert "it's" not in (tmp_path / "log").read_text() and not list(temp.iterdir())


def test_root_gets_the_jobs_docker_logins_and_for_a_check_its_home(tmp_path: Path) -> None:
    (tmp_path / "sudo").write_text('#!/bin/sh\nshift\nexec env -i HOME=/root "$@"\n')
    (tmp_path / "sudo").chmod(0o755)
    (tmp_path / ".docker").mkdir()
    variables = {"PATH": f"{tmp_path}:{os.defpath}", "HOME": str(tmp_path), "RUNNER_TEMP": str(tmp_path)}
    script = steps.WRAPPER_SCRIPT.format(sudo="sudo -n ", argosy="printenv")
    for more, home in (({}, "/root"), ({"ARGOSY_KEEP_HOME": "1"}, str(tmp_path))):
        line = ["sh", "-c", script, "argosy", "HOME", "DOCKER_CONFIG"]
        assert subprocess.check_output(line, env=variables | more, text=True).split() == [home, f"{tmp_path}/.docker"]


def test_the_inputs_of_kind_action_are_accepted(tmp_path: Path) -> None:
    inputs = {"version": "v0.31.0", "verbosity": "2", "cloud_provider": "true", "registry_image": "registry:3"}
    inputs |= {"registry": "true", "registry_name": "mine.test", "registry_enable_delete": "true"}
    assert inputs.keys() <= ACTION["inputs"].keys()
    job = build_job(tmp_path, **inputs, kubernetes_version="1.34")
    Path(job.variables["ARGOSY_HOSTS_FILE"]).write_text("::1 theirs")
    done = job.action("main")
    assert (done.returncode, done.stdout.count("has no effect")) == (0, 4), done.stdout
    for words in ("--kind-version=v0.31.0", "--kubernetes-version=1.34"):
        assert words in (tmp_path / "calls").read_text()
    assert "LOCAL_REGISTRY=mine.test:5000" in job.lines("GITHUB_OUTPUT")
    assert job.lines("ARGOSY_HOSTS_FILE")[1].startswith("127.0.0.1 mine.test #")
    assert (job.action("post").returncode, job.lines("ARGOSY_HOSTS_FILE")) == (0, ["::1 theirs"])


def test_the_inputs_of_setup_kind_are_aliases(tmp_path: Path) -> None:
    assert set(steps.INPUT_ALIASES.values()) <= ACTION["inputs"].keys()
    job = build_job(tmp_path, name="mine", image="kindest/node:v1.34.0")
    assert job.action("main").returncode == 0
    assert recorded_calls(tmp_path)[0][:3] == ["up", "--name=mine", "--image=kindest/node:v1.34.0"]


def test_a_workflow_for_setup_kind_gets_its_default_name(tmp_path: Path) -> None:
    job = build_job(tmp_path, image="kindest/node:v1.34.0")
    assert job.action("main").returncode == 0
    assert recorded_calls(tmp_path)[0][:2] == ["up", "--name=kind"]


def test_another_docker_network_gets_a_warning(tmp_path: Path) -> None:
    job = build_job(tmp_path)
    job.variables[steps.NETWORK_VARIABLE] = "mine"
    assert f"::warning::{steps.NETWORK_VARIABLE} is ignored" in job.action("main").stdout


def test_docker_is_wrapped_where_it_is_installed(tmp_path: Path) -> None:
    job = build_job(tmp_path, install_only="true")
    (tmp_path / "installed/bin/docker").symlink_to("/bin/true")
    assert job.action("main").returncode == 0
    calls = map(json.loads, (tmp_path / "calls").read_text().splitlines())
    assert [call[-1] for call in calls if call[0] == "kind-shim"] == ["--docker"]


def test_a_cluster_that_does_not_start_is_exported_and_removed(tmp_path: Path) -> None:
    job = build_job(tmp_path)
    job.variables["FAILS"] = "up"
    assert (job.action("main").returncode, job.action("post", "failure").returncode) == (1, 0)
    assert [call[0] for call in recorded_calls(tmp_path)] == ["up", "export", "down"]


@pytest.mark.parametrize(("ignored", "code"), [("false", 1), ("true", 0)])
def test_failed_cleanup_fails_the_job_unless_ignored(tmp_path: Path, ignored: str, code: int) -> None:
    job = build_job(tmp_path, ignore_failed_clean=ignored)
    job.variables["FAILS"] = "down"
    assert (job.action("main").returncode, job.action("post").returncode) == (0, code)


def test_a_version_comes_from_the_actions_own_repository(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", {"GITHUB_SERVER_URL": "https://git.test", "GITHUB_ACTION_REPOSITORY": "a/b"})
    assert steps.pip_requirement().startswith("argosy[cluster] @ file:///")
    assert (steps.SOURCE_DIR / "pyproject.toml").is_file()
    os.environ["INPUT_VERSION"] = "v0.2"
    assert steps.pip_requirement() == "argosy[cluster] @ git+https://git.test/a/b@v0.2"


def test_python_comes_from_the_path_or_the_tool_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def install(path: str, script: str = "") -> str:
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / path).chmod(0o755)
        return str(tmp_path / path)

    for name in ("PATH", "RUNNER_TOOL_CACHE", "LD_LIBRARY_PATH"):
        monkeypatch.setenv(name, str(tmp_path))
    for unsuitable in (
        "python3",
        "Python/3.15.0/x64/bin/python3.15",
        "Python/3.14.2/x64-freethreaded/bin/python3.14",
    ):
        install(unsuitable)
    install("python3.14", 'test -n "$LD_LIBRARY_PATH"')
    with pytest.raises(steps.StepError, match=r"Python 3\.14 is needed"):
        steps.find_python()
    cached = install("Python/3.14.2/x64/bin/python3.14")
    assert steps.find_python() == cached
    install("python3.14")
    assert steps.find_python() == "python3.14"


def test_the_steps_have_the_syntax_of_a_runners_older_python() -> None:
    ast.parse(Path(steps.__file__).read_text(encoding="utf-8"), feature_version=(3, 8))


def test_pod_logs_cannot_inject_workflow_commands(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "0.log").write_bytes(b"old\n" * 100 + b"\xff\n::error::mine\n")
    steps.print_log_tails(tmp_path)
    group, stop, *lines, resume, end = capsys.readouterr().out.splitlines()
    assert (group, end, resume) == ("::group::0.log", "::endgroup::", f"::{stop.removeprefix('::stop-commands::')}::")
    assert (len(lines), lines[-1]) == (steps.MAX_LOG_LINES, "::error::mine")


def test_kubectl_is_installed_only_with_its_checksum(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    release = tmp_path / "v1.36.0/bin/linux/arm64"
    release.mkdir(parents=True)
    (release / "kubectl").write_bytes(b"program")
    (release / "kubectl.sha256").write_text("0" * 64)
    monkeypatch.setattr(steps, "KUBECTL_RELEASES_URL", tmp_path.as_uri())
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    for version, problem in (("v1.36.0", "does not match its published checksum"), ("v1.99.0", "cannot download")):
        with pytest.raises(steps.StepError, match=problem):
            steps.install_kubectl(version, tmp_path)
    assert not (tmp_path / "kubectl").exists()
    (release / "kubectl.sha256").write_text(hashlib.sha256(b"program").hexdigest())
    steps.install_kubectl("v1.36.0", tmp_path)
    assert ((tmp_path / "kubectl").read_bytes(), os.access(tmp_path / "kubectl", os.X_OK)) == (b"program", True)


def test_a_setting_that_was_not_obeyed_becomes_an_annotation(capsys: pytest.CaptureFixture[str]) -> None:
    note = node_image.describe_mismatch("kindest/node:v1.32.0", "1.36")
    lines = ["ready", f"Note: {note}", "Note: Gate is ignored: 100%", "Note: host port 1 forwards to port 2"]
    steps.start_cluster("printf", "%s\\n", *lines)
    warnings = [f"::warning::{note}", "::warning::Gate is ignored: 100%25"]
    assert capsys.readouterr().out.splitlines() == [lines[0], *warnings, lines[3]]
    with pytest.raises(steps.StepError, match="did not start"):
        steps.start_cluster("false")

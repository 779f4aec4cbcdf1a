"""`argosy explore` and `pytest --argosy-explore` as users run them, on a small operator with a known bug."""

import gzip
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from xml.etree import ElementTree

import pytest

from argosy._diagnosis.recording.file import read_recording
from argosy._diagnosis.recording.history import resolve_patches
from argosy._diagnosis.ui.story.story import TimelineBuilder
from tests.support.ports import free_ports

OPERATOR = shlex.join([sys.executable, str(Path(__file__).with_name("pair_operator.py"))])
PAIR = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web, labels: {pair: 'yes'}}\n"
CRASH = "crash,step=1,verb=create,resource=secrets,namespace=default,name=web-left"
EXPLORE = [sys.executable, "-m", "argosy.cli", "explore"]


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Work in a directory with a scenario, and check that the test leaves no temporary file or process behind."""
    (tmp_path / "steps").mkdir()
    (tmp_path / "steps" / "1-create.yaml").write_text(PAIR)
    (tmp_path / "steps" / "2-delete.yaml").write_text(PAIR)
    monkeypatch.chdir(tmp_path)
    with tempfile.TemporaryDirectory() as scratch:
        monkeypatch.setenv("TMPDIR", scratch)
        yield tmp_path
        wait_until(lambda: not list(Path(scratch).glob("argosy-explore-*")) and not list_processes(scratch))


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.25)  # Each poll reads the environment of every process on the machine.


def list_processes(scratch: str, containing: bytes = b"") -> list[int]:
    """Return the other processes that have inherited the test's TMPDIR."""
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        try:
            if f"TMPDIR={scratch}".encode() in (path / "environ").read_bytes():
                found += [int(path.name)] * (containing in (path / "cmdline").read_bytes())
        except OSError:
            continue
    return found


def explore(operator: str, *flags: str, scenario: str = "steps") -> subprocess.CompletedProcess[str]:
    command = [*EXPLORE, "--operator", operator, "--scenario", scenario, *flags]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_a_crash_between_two_writes_is_found_confirmed_and_recorded(project: Path) -> None:
    done = explore(f"{OPERATOR} buggy", "--fault=crash", "--patience=3s", "--json", "--junit=out/junit.xml")
    assert done.returncode == 1, done.stderr
    report = json.loads(done.stdout)
    (finding,) = report["findings"]
    assert finding["summary"] == (
        "When the operator crashes after its creation of secrets default/web-left in step 1 (apply 1-create.yaml), "
        "Secret default/web-right is missing."
    )
    assert report["points"] == {CRASH: "failed", CRASH.replace("left", "right"): "passed"}
    assert shlex.split(finding["replay"])[-2:] == ["--replay", CRASH]
    assert len(ElementTree.parse(project / "out/junit.xml").findall(".//failure")) == 1
    lines = list(read_recording(finding["recording"].replace(".html", ".jsonl.gz")))
    (fired,) = (line["t"] for line in lines if line["type"] == "api_fault")
    step, scenario = (line for line in lines if line["type"] == "step" and line["state"] == "failed")
    assert step["name"] == "step 1: apply 1-create.yaml" and fired < step["t"]
    assert scenario["cause"]["text"] == "Missing write: create Secret default/web-right"
    causes = TimelineBuilder().build_part(resolve_patches(lines))["findings"]
    assert causes[0]["title"] == scenario["cause"]["text"] and not any(cause["leftover"] for cause in causes)
    assert Path(finding["recording"]).is_file()
    assert f'href="{Path(finding["recording"]).name}"' in Path(report["report"]).read_text()


@pytest.mark.soak
def test_a_spent_budget_is_inconclusive_until_the_exploration_is_resumed() -> None:
    done = explore(f"{OPERATOR} fixed", "--fault=crash", "--budget=1ns", "--json")
    assert done.returncode == 3, done.stdout + done.stderr
    assert list(json.loads(done.stdout)["points"].values()).count("passed") == 1
    done = explore(f"{OPERATOR} fixed", "--fault=crash", "--budget=1ns", "--resume")
    assert done.returncode == 0 and "No findings at 2 of 2" in done.stdout, done.stdout + done.stderr


def test_a_correct_operator_on_a_fixed_port_has_no_findings() -> None:
    done = explore(f"{OPERATOR} port={free_ports(1)[0]}", "--fault=faults", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    assert set(json.loads(done.stdout)["points"].values()) == {"passed"}
    assert "cannot be forked" not in done.stderr


@pytest.mark.soak
@pytest.mark.parametrize(("argument", "code"), [("buggy", 1), ("fixed", 0)])
def test_a_script_needs_no_waits_of_its_own(project: Path, argument: str, code: int) -> None:
    script = "kubectl apply -f steps/1-create.yaml\nkubectl get secret web-right\nkubectl delete configmap web\n"
    (project / "scenario.sh").write_text(script)
    done = explore(f"{OPERATOR} {argument}", "--fault=faults", "--patience=10s", scenario="scenario.sh")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("Secret default/web-right is missing" in done.stdout) == bool(code)


@pytest.mark.soak
def test_pytest_fails_a_test_with_the_finding_and_a_replay_command(project: Path) -> None:
    (project / "test_pair.py").write_text(
        "def test_pair(cluster):\n"
        f"    with cluster.spawn(*{shlex.split(OPERATOR)}, 'buggy'):\n"
        "        cluster.kubectl('apply', '-f', 'steps/1-create.yaml')\n"
        "        cluster.wait('secret/web-right', 'create')\n"
    )
    flags = ["--argosy-explore-patience=3s", f"--argosy-explore-replay={CRASH}"]
    done = subprocess.run([sys.executable, "-m", "pytest", *flags], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "Secret default/web-right is missing" in done.stdout, done.stdout
    assert f"pytest test_pair.py::test_pair {' '.join(flags)}" in done.stdout
    assert Path(re.search(r"Report: (.*)", done.stdout)[1]).is_file()
    flags += ["--argosy-explore-accept", re.search(r"ID: +(\S+)", done.stdout)[1]]
    done = subprocess.run([sys.executable, "-m", "pytest", *flags], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "No findings besides 1 accepted" in done.stdout, done.stdout


@pytest.mark.parametrize(
    ("operator", "manifest", "message"),
    [
        ("no-such-operator", PAIR, "no-such-operator: not found"),
        (OPERATOR, PAIR.replace("ConfigMap", "Widget"), "has no kind Widget in v1; pass its CRD with --setup"),
        pytest.param(OPERATOR, PAIR.replace("pair", "other"), "the operator changes nothing", marks=pytest.mark.soak),
        pytest.param("sleep 1000", PAIR, "the operator makes no request", marks=pytest.mark.soak),
    ],
    ids=["missing operator", "missing CRD", "idle operator", "silent operator"],
)
def test_a_broken_setup_exits_with_2_and_says_why(project: Path, operator: str, manifest: str, message: str) -> None:
    (project / "one.yaml").write_text(manifest)
    done = explore(operator, "--junit=junit.xml", scenario="one.yaml")
    assert done.returncode == 2 and message in done.stderr, done.stderr
    assert message in ElementTree.parse(project / "junit.xml").findtext(".//error")


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)])
def test_an_interrupted_exploration_leaves_nothing_behind(number: int, code: int) -> None:
    operator = f"setsid sleep 1000 & {OPERATOR}"
    command = [*EXPLORE, "--operator", operator, "--scenario", "steps"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, process_group=0) as process:
        wait_until(lambda: list_processes(os.environ["TMPDIR"], b"sleep\x001000"))
        os.killpg(process.pid, number)
        assert process.wait() == code


@pytest.mark.soak
def test_an_operator_that_pauses_before_it_acts_is_given_more_time() -> None:
    done = explore(f"{OPERATOR} buggy slow", "--fault=crash", "--patience=10s")
    assert done.returncode == 1 and "Secret default/web-right is missing" in done.stdout, done.stdout + done.stderr


@pytest.mark.soak
def test_an_operator_that_a_fault_stops_at_startup_is_restarted() -> None:
    point = "error,step=0,verb=get,resource=serviceaccounts,namespace=default,name=default"
    done = explore(f"kubectl get serviceaccount default && {OPERATOR} fixed", f"--replay={point}")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.soak
@pytest.mark.parametrize(("flag", "code"), [("--argosy-explore", 1), ("-oaddopts=--argosy-explore", 0)])
def test_pytest_fails_if_a_requested_exploration_does_not_happen(project: Path, flag: str, code: int) -> None:
    (project / "test_plain.py").write_text("def test_plain(): pass")
    done = subprocess.run([sys.executable, "-m", "pytest", flag], capture_output=True, text=True, check=False)
    assert done.returncode == code and "nothing was explored" in done.stdout.lower(), done.stdout


def test_no_report_has_the_value_of_a_secret(project: Path) -> None:
    value = "Vk9mQ2xw7Lp0"
    (project / "secret.yaml").write_text(
        f"apiVersion: v1\nkind: Secret\nmetadata: {{name: db}}\nstringData: {{k: {value}}}\n"
    )
    (project / "value").write_text(f"connecting with {value}\n")
    operator = shlex.join(["sh", "-c", f"cat value; exec {OPERATOR} buggy"])
    flags = ("--setup=secret.yaml", f"--replay={CRASH}", "--patience=3s", "--junit=out/junit.xml", "--results=out")
    done = explore(operator, *flags)
    assert done.returncode == 1, done.stderr
    written = [path.read_bytes() for path in (project / "out").rglob("*") if path.is_file()]
    text = b"".join(gzip.decompress(each) if each[:2] == b"\x1f\x8b" else each for each in written).decode()
    assert "connecting with (redacted)" in text and value not in text + done.stdout + done.stderr
    broken = explore("sh -c 'cat value; exit 1'", "--setup=secret.yaml", "--json")
    assert "connecting with (redacted)" in broken.stderr and value not in broken.stdout + broken.stderr

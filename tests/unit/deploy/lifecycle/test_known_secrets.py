"""Test that the values of Secrets are hidden in what Argosy prints while a test runs."""

from pathlib import Path

import pytest

from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.recording import secret_values
from argosy._diagnosis.recording.secret_history import SecretHistory
from argosy._diagnosis.recording.secret_values import SecretValue
from argosy._faults.explore.run.sandbox import RunLayout
from argosy._faults.report.console import Console
from argosy.deploy.lifecycle import known_secrets
from argosy.deploy.spec.layout import Layout
from argosy.testing import reports


@pytest.fixture
def layout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Layout:
    made = RunLayout("known-secrets", str(tmp_path / "run"))
    for directory in (made.state_dir, made.pki_dir):
        Path(directory).mkdir(exist_ok=True)
    Path(made.secret_history_key_file).write_text("a private key")
    monkeypatch.setattr(known_secrets, "Layout", type("Found", (Layout,), {"__new__": lambda *_: made}))
    return made


def add_secret(layout: Layout, value: bytes) -> None:
    history = SecretHistory(f"{layout.secret_history_dir}/api", layout.secret_history_key_file, list)
    history.add([SecretValue("default/db", "password", value)])


def test_a_line_has_no_value_that_a_followed_cluster_has_just_got(
    layout: Layout, capsys: pytest.CaptureFixture[str]
) -> None:
    with known_secrets.follow(layout.name):
        add_secret(layout, b"Vk9mQ2xw7Lp0")
        Console().say("progress Vk9mQ2xw7Lp0")
        add_secret(layout, b"Zr5tYh3nLast")
    Console().say("result Zr5tYh3nLast")
    assert capsys.readouterr().out == "progress (redacted)\nresult (redacted)\n"


def test_a_password_stays_only_within_the_names_of_objects(layout: Layout) -> None:
    pod = {"metadata": {"labels": {"app": "synapse-web"}}, "spec": {"containers": [{"name": "synapse-main"}]}}
    known_secrets.learn_objects([{"metadata": {"name": "my-synapse"}, "spec": {"template": pod}}])
    names = "deployment/my-synapse my-synapse-5d9f7-x2k app=synapse-web synapse-main"
    with known_secrets.follow(layout.name):
        add_secret(layout, b"synapse")
        saved = known_secrets.redact_value({"login synapse": [(names, "user-synapse")], "count": 3})
    assert saved == {"login (redacted)": [[names, "user-(redacted)"]], "count": 3}


def test_another_process_learns_the_values_that_the_user_gave(layout: Layout) -> None:
    Path(layout.secret_history_dir).mkdir()
    given = GivenValues()
    given.hide_header("Authorization: Bearer Vk9mQ2xw7Lp0")
    given.remember()
    known_secrets.synchronize(layout.name)
    secret_values.known.clear()
    known_secrets.load_secret_values(layout)
    assert secret_values.known.replace("got Vk9mQ2xw7Lp0") == "got (redacted)"


@pytest.mark.parametrize("has_dropped", [False, True])
def test_a_failed_test_says_if_the_history_has_dropped_values(layout: Layout, has_dropped: bool) -> None:
    Path(layout.secret_history_dir).mkdir()
    if has_dropped:
        Path(layout.secret_history_dir, "api.large.dropped").touch()
    known_secrets.load_secret_values(layout)
    report = pytest.TestReport("test_it", ("test_it.py", 1, ""), {}, "failed", "it broke", "call")
    reports._redact_report(report)
    assert ("may not be redacted" in str(report.sections)) == has_dropped

"""Test that a chaos test's files are redacted, while its result stays as the test's code receives it."""

from pathlib import Path

from argosy._diagnosis.recording import secret_values
from argosy._diagnosis.recording.secret_values import SecretValue
from argosy._faults.chaos_test.history import ClientOperation
from argosy._faults.chaos_test.report import plan_files
from argosy._faults.chaos_test.result import ChaosTestResult, ClusterEvent, LogLine


def test_no_file_has_a_credential(tmp_path: Path) -> None:
    secret_values.known.add([SecretValue("default/db", "k", b"Vk9m<Q2xw7Lp0")])
    text = "denied Vk9m<Q2xw7Lp0 at redis://app:Zr5tYh3n@db"
    result = ChaosTestResult("sts/db", "redis", 1, "", elapsed_s=2.0, report=str(tmp_path / "report.html"))
    result.operations = [ClientOperation("write", 1, pod="db-0", failed=2, error=text)]
    result.events, result.logs, result.doubts = [ClusterEvent(1, "db-0", text)], [LogLine(1, "db-0/c", text)], [text]
    for file in plan_files(result):
        file.write()
    files = [path.read_text() for path in tmp_path.iterdir()]
    assert len(files) == 3 and result.logs[0].text == text
    for written in files:
        assert "denied (redacted) at redis://app:(redacted)@db" in written and "Q2xw7Lp0" not in written

"""Test how the values of `--setup` get into the requests, and stay out of the output."""

from pathlib import Path

import pytest

from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.check.options import CheckOptions, Installation, Source, build_replay_command
from argosy._faults.check.options.handed_over import fill_requests, validate_setup
from argosy._faults.check.temporary.setup import read_values
from argosy.deploy.faults.fault import FaultError


def build(*setups: str, request: str = "POST service/api/?key={setup.id} -d {setup.id}") -> CheckOptions:
    installation = Installation([Source("chart")], setups=setups)
    headers = ["Authorization: Bearer {setup.token}"]
    return CheckOptions(requests=[request], headers=headers, installation=installation).normalize()


def test_values_stay_text_and_the_replay_asks_for_them_again(tmp_path: Path) -> None:
    (file := tmp_path / "values").write_bytes(b"token=old\r\n\r\n id = a'b\r\ntoken=tangerine=\r\n")
    options = build("true")
    (sent,) = fill_requests(options, read_values(file)).parsed_requests
    assert sent.request.body == b"a'b" and "Bearer tangerine=" in str(sent.request.headers)
    assert "tangerine" not in redact_text("it printed tangerine=")
    replay = build_replay_command("", options)
    assert "Bearer {setup.token}" in replay and "?key={setup.id}" in replay


@pytest.mark.parametrize(
    ("written", "target"),
    [
        ("GET service/api/{setup.id}?limit=1", "service/api/!a:b%20c&d?limit=1"),
        ("service/api/?q={setup.id}&n='", "service/api/?q=%21a%3Ab%20c%26d&n='"),
        ("PUT  service/api/{setup.id}/{key}\t-d '{setup.id}'", "service/api/!a:b%20c&d/{key}"),
    ],
)
def test_a_value_in_a_target_is_encoded_and_not_quoted(written: str, target: str) -> None:
    (sent,) = fill_requests(build("true", request=written), {"id": "!a:b c&d", "token": "t"}).parsed_requests
    assert sent.request.target == target


def test_the_request_of_eventually_gets_its_values_too() -> None:
    written = "PUT service/api/{key} -d {setup.id} --eventually 'GET service/api/{setup.id}/{key}?a=1'"
    (sent,) = fill_requests(build("true", request=written), {"id": "a 'b", "token": "t"}).parsed_requests
    assert (sent.write.request.body, sent.reads[0].request.target) == (b"a 'b", "service/api/a%20'b/{key}?a=1")


def test_a_value_that_nothing_provides_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(FaultError, match=r"\{setup.id\} needs a --setup"):
        validate_setup(build())
    with pytest.raises(FaultError, match="no value for token"):
        fill_requests(build("true"), {"id": "1", "token": ""})
    (file := tmp_path / "values").write_text("a=b\nonly-a-token\n")
    with pytest.raises(FaultError, match="line 2 of"):
        read_values(file)

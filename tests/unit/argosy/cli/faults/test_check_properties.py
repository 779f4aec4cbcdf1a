"""Test two properties over all options of a check: a replay is the parser's inverse, and no output has a secret."""

import json
import lzma
import random
import re
import string
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._diagnosis.recording import secret_values
from argosy._diagnosis.recording.secret_values import SecretValue
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import BY_FLAG, build_replay_command
from argosy._faults.check.reporting.report import Destinations, publish
from argosy._faults.report.console import Console
from argosy.deploy.lifecycle.known_secrets import redact_output, redact_value
from tests.unit.argosy.cli.faults.check_command import Command

ODD_FILE = "it's a $(file) `x` *;é.yaml"
HARMLESS = {
    "targets": ["helm/shop", "app in (a,b)"],
    "--request": ["GET service/api/a?n=2", "POST ingress/shop/{key} -d '{\"a\": \"tea\"}' -H 'Accept: */*'"],
    "--eventually": ["GET service/api/orders/{key} --contains done"],
    "--traffic": ["true", "sh -c 'echo a && true'"],
    "--proto": ["a.proto"],
    "--header": ["Content-Type: text/html; a=$b", "Authorization: Bearer {setup.token}"],
    "--optional": ["redis", "a, b"],
    "--rate": ["1", "2.5", "33.333333333333336"],
    "--timeout": ["1ms", "1.5s"],
    "--jobs": ["1"],
    "--step": [f'echo "{ODD_FILE}"', "echo a\\ b ''"],
    "--step-until": ["test -e db.yaml"],
    "--singleton": ["deployment/worker"],
    "--max-downtime": ["30s", "1m0.5s"],
    "--provided": ["secret/db", "PVC/a, sa/b"],
    "--only": ["rollout", "dependency-hangs:db,drain"],
    "--skip": ["scale-down", "Rollout:admin, rollback"],
    "--skip-reason": ["It's $(slow)."],
    "--learnt": ["a=unused"],
    "--outage": ["1m30s", "10us"],
    "--recovery-timeout": ["2h"],
    "--accept": ["001e23", "risk no-pdb deployment/api"],
    "--namespace": ["shop"],
    "--name": ["other", "argosy"],
    "--filename": ["./chart", ODD_FILE, "oci://registry.test/shop"],
    "--values": ["ci.yaml", ODD_FILE],
    "--set": ["a=1,b.c=true", "image.repository=registry.test/shop"],
    "--set-string": ["tag=12,on=true"],
    "--from-set-string": ["tag=11"],
    "--release": ["shop"],
    "--chart-version": [">=1.2 <2"],
    "--image": ["shop:1", "-odd.tar"],
    "--from": ["main", "HEAD@{1}", "pull-request"],
    "--from-chart": ["./chart", "oci://registry.test/shop"],
    "--from-chart-version": ["1.2.3"],
    "--from-values": [ODD_FILE],
    "--from-set": ["image.tag=1"],
    "--from-image": ["shop:1"],
    "--patch": [ODD_FILE],
    "--setup": ["echo '${HOME}'"],
    "--allow-host": ["10.0.0.0/8", "[::1]:5432"],
}
"""Values without secrets, for each option that is replayed and is no switch."""
WITH_SECRETS = [
    *(("--set", each) for each in ("licence=@", "dbPassword=@", "a=1,db.rootPw=@", "dsn=pg://me:@\0db/x")),
    ("--from-set", "dbPassword=@"),
    ("--from-chart", "https://me:@\0charts.test/old.tgz?sig=@"),
    *(("--header", each) for each in ("X-Shop: @", "Authorization: Bearer @", "Cookie: a=@; b=@")),
    *(
        ("--request", f"POST service/api/{each}")
        for each in ("?sig=@", " -d a=@", ' -d \'{"token": "@"}\'', " -H 'X-Id: @'", " --contains @")
    ),
    ("--request", "PUT service/api/{key} --eventually 'GET service/api/{key}?sig=@'"),
    ("--filename", "https://me:@\0charts.test/shop.tgz?sig=@"),
    *(
        (flag, f"echo {each}")
        for flag in ("--setup", "--step", "--step-until", "--traffic")
        for each in (
            *("@", "--password @", "--any=@", "-p@", "API_KEY=@", "-u admin:@", "-b session=@", "'login @ && true'"),
            *("https://ci.test/hook/@", "kubectl create secret generic a --from-literal=b=@", "helm --set a=@"),
        )
    ),
]
"""Each @ becomes another marker, and a NUL becomes an @."""


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Command:
    made = Command(tmp_path, monkeypatch)
    Path(ODD_FILE).touch()
    Path("a.proto").write_text('syntax = "proto3";')
    monkeypatch.setattr("argosy.deploy.faults.pods.protocols.grpc_messages.read_descriptors", str.encode)
    return made


def run_in_shell(line: str) -> list[str]:
    """Return the arguments that a real shell passes to `argosy check`."""
    script = f"argosy() {{ shift; printf '%s\\0' \"$@\"; }}; {line}"
    return subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout.split("\0")[:-1]


def draw_flags(rng: random.Random) -> list[str]:
    words, has_sources = [], rng.random() < 0.7
    for flag, option in BY_FLAG.items():
        is_for_sources = option.heading in ("Temporary cluster", "Chart", "Released version")
        is_needed = flag == ("--filename" if has_sources else "targets")
        is_contradiction = flag == "--allow-host" and "--no-uplink" in words
        is_contradiction = is_contradiction or (flag == "--name" and has_sources)
        is_alone = flag == "--eventually" and not (words and "{key}" in words[-1])
        is_alone = is_alone or (flag == "--max-downtime" and "--singleton" not in words) or option.is_required
        if not option.is_replayed or (is_for_sources and not has_sources) or is_contradiction or is_alone:
            continue
        for _ in range(rng.randint(is_needed, 2 if option.is_list else 1)):
            words += [flag] if flag != "targets" else []
            words += [] if option.opposite else [rng.choice(HARMLESS[flag])]
            words += [
                word for each in option.followers if each.is_required for word in (each.flag, *HARMLESS[each.flag])
            ]
    return words


@pytest.mark.parametrize("seed", range(25))
def test_a_replay_through_a_shell_gives_the_same_options(command: Command, seed: int) -> None:
    options, cluster = command.parse(draw_flags(random.Random(seed))), command.cluster
    again = command.parse(run_in_shell(redact_output(build_replay_command(cluster, options))))
    assert replace(again, name="") == replace(options, name="")
    assert options.installation or command.cluster == cluster


def _read(path: Path) -> str:
    return lzma.decompress(path.read_bytes()).decode() if path.suffix == ".xz" else path.read_text()


def draw_secrets(rng: random.Random) -> tuple[list[str], list[str]]:
    """Return flags with a different marker in each place that may hold a secret, and those markers."""
    markers = []

    def mark(_: object) -> str:
        # A value that has the placeholder in it must be hidden too.
        markers.append(rng.choice(["Zq7", "SECRET7"]) + "".join(rng.choices(string.ascii_letters, k=10)))
        return markers[-1]

    chosen = dict.fromkeys(rng.sample(WITH_SECRETS, 12))
    last_until = [each for each in chosen if each[0] == "--step-until"][-1:]
    flags = [each for each in chosen if each[0] != "--step-until"] + last_until
    words = [word for flag, text in flags for word in (flag, re.sub("@", mark, text).replace("\0", "@"))]
    return ["-f", "./chart", *words], markers


@pytest.mark.parametrize("seed", range(25))
def test_no_output_has_a_marker_and_the_replay_still_runs(
    command: Command, seed: int, capsys: pytest.CaptureFixture[str]
) -> None:
    words, markers = draw_secrets(random.Random(seed))
    options = command.parse(words)
    logged = f"a pod has logged {' and '.join(markers)}"
    replay = build_replay_command("argosy", options)
    logbook = Logbook(" ".join(options.installation.locations), doubts=[logged], replay=replay, report="out/a.html")
    Console().say(logged)
    to = Destinations("out/a.html", "out/a.xml", "out/a.md")
    publish(conclude(logbook, Policy()), to, Console(as_json=seed % 2 == 1))
    outputs = [*capsys.readouterr(), json.dumps(redact_value({logged: [logged]}))]
    outputs += [_read(each) for each in Path("out").iterdir()]
    assert [each for each in markers if each in "".join(outputs)] == []
    assert f"\n{replay}\n" in Path("out/a.md").read_text()
    command.parse(run_in_shell(replay))


@pytest.mark.parametrize("seed", range(10))
def test_init_writes_no_marker_and_a_file_that_can_be_read(
    command: Command, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("argosy.cli.faults.check_init.starter._inspect", lambda *_: None)  # It would fetch a chart.
    words, markers = draw_secrets(random.Random(seed))
    said = command.run(["--init", *words])
    written = Path("argosy-check.yaml").read_text()
    assert [each for each in markers if each in said + written] == []
    command.parse(**dict.fromkeys(re.findall(r"CHECK_\w+", said), "value"))


def test_a_password_that_is_part_of_a_name_leaves_the_replay_valid(command: Command) -> None:
    Path("synapse").mkdir()
    options = command.parse("-f ./synapse deployment/matrix-synapse --set db.user=synapse")
    secret_values.known.add([SecretValue("default/db", "password", b"synapse")])
    words = run_in_shell(redact_output(build_replay_command("argosy", options)))
    assert words == ["deployment/matrix-synapse", "-f", "./synapse", "--set", "db.user=SECRET"]

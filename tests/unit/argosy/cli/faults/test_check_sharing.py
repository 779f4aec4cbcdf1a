"""Test `extends`, `skip`, `--shard` and `--name`, as far as they are decided before a check starts."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from argosy._faults.check.options import Shard, Skip, build_replay_command
from argosy._faults.check.temporary.fingerprints import digest_options
from tests.unit.argosy.cli.faults.check_command import Command

FILE = Path("argosy-check.yaml")


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Command:
    return Command(tmp_path, monkeypatch)


def write(name: str, text: str = "") -> None:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    Path(name).chmod(0o755)


def test_a_file_replaces_the_keys_that_it_extends_and_adds_to_the_tolerances(command: Command) -> None:
    write("root.yaml", "rate: 3\ntimeout: 2s\nskip: {scenario: drain, reason: A.}")
    write("a.yaml", "extends: root.yaml\nrate: 4\nstrict: true\nonly: burst\nheaders: {X-A: a, X-B: b}")
    write("b.yaml", "extends: root.yaml\nrate: 5\naccepted: {finding: risk no-pdb deployment/a, reason: B.}")
    FILE.write_text(
        "extends: [a.yaml, b.yaml]\ninstall: ./chart\nstrict: false\nonly: []\nheaders: {x-b: c}\ntimeout:\n"
        "skip: [{scenario: 'Scale_Down:api', reason: C.}]\naccepted: {finding: risk no-pdb deployment/b, reason: D.}"
    )
    options = command.parse()
    assert (options.rate, options.timeout_s, options.strict, options.only) == (5, 2, False, [])
    assert options.headers == ["X-A: a", "x-b: c"]
    assert options.skip == [Skip("drain", "A."), Skip("scale-down:api", "C.")]
    assert [(each.place, each.is_inherited) for each in options.policy.accepted] == [
        ("b.yaml line 3", True),
        ("argosy-check.yaml line 8", False),
    ]
    (warning,) = options.policy.list_outdated([], is_complete=True)
    assert "deployment/b" in warning
    assert command.parse("--rate 6").rate == 6


def test_the_paths_and_commands_of_each_file_are_its_own(command: Command) -> None:
    for name in ("shared/db.yaml", "shared/fix.yaml", "services/a/db.yaml", "services/a/body.json"):
        write(name, "own" if "services" in name else "")
    write("shared/body.json", "shared")
    write("shared/login.sh", "#!/bin/sh\npwd")
    write(
        "shared/base.yaml",
        "install: [db.yaml, bitnami/redis]\npatches: fix.yaml\nsetup: ./login.sh\nimages: shop:1\n"
        "requests: [POST service/a/ -d @body.json --contains a@b]",
    )
    write("services/a/check.yaml", "extends: ../../shared/base.yaml\npatches: db.yaml")
    options = command.parse("--config services/a/check.yaml")
    installation = options.installation
    assert installation.locations == ["../../shared/db.yaml", "bitnami/redis"] and installation.images == ["shop:1"]
    assert installation.patches == ["../../shared/fix.yaml", "db.yaml"]
    assert options.requests == ["POST service/a/ -d @../../shared/body.json --contains a@b"]
    printed = subprocess.check_output(installation.setups[0].words, cwd=command.directory, text=True)
    assert printed.strip() == os.path.abspath("shared")


@pytest.mark.parametrize(
    ("base", "line", "said"),
    [
        ("extends: ../argosy-check.yaml", "", "argosy-check.yaml extends x/base.yaml extends argosy-check.yaml"),
        ("extends: ./base.yaml", "", "x/base.yaml line 1, extends[0]: the files form a cycle"),
        ("extends: [gone.yaml]", "", "x/base.yaml line 1, extends[0]: gone.yaml: there is no file"),
        ("extends: https://a.test/b.yaml", "", "only files can be extended"),
        ("\nrates: 3", "", "x/base.yaml line 2, rates"),
        ("patches: db.yaml", "", "x/base.yaml line 1, patches[0]: db.yaml: there is no such file"),
        ("skip: [{scenario: drain}]", "", "skip[0]: reason is missing"),
        ("skip: [{scenario: drain, reason: ' '}]", "", "skip[0].reason: is empty"),
        ("skip: [{scenario: drian, reason: A.}]", "", "x/base.yaml line 1, skip[0]: drian: expected KIND"),
        ("", "--skip without-faults --skip-reason a", "expected KIND"),
        ("", "--skip drain", "--skip drain needs a --skip-reason"),
        *(("", f"--shard={each}", "expected K/N") for each in ("0/3", "4/3", "1", "1/0", "-1/2", "1/2/3", "a/b")),
        ("", "--shard 1/2 --failed", "--failed cannot be used with --shard"),
        ("", "--shard 1/2 --name dev helm/shop", "--shard needs -f"),
        ("", "--failed --only drain", "cannot be used with --only"),
        ("", "--name dev", "name the application too"),
        ("", "--name dev -f ./chart", "--name dev names a cluster that runs"),
        ("name: dev", "", "--name dev names a cluster that runs"),
    ],
)
def test_a_mistake_is_named(command: Command, base: str, line: str, said: str) -> None:
    write("x/base.yaml", base)
    FILE.write_text("extends: x/base.yaml\ninstall: ./chart")
    assert said in command.run(line)


def test_name_checks_a_running_cluster_with_the_files_requests_unless_it_is_reused(command: Command) -> None:
    FILE.write_text("install: ./chart\nsetup: 'true'\njobs: 3\nrequests: GET service/api/")
    options = command.parse("--name dev helm/shop")
    assert (command.cluster, options.installation, options.requests) == ("dev", None, ["GET service/api/"])
    assert options.file.unused == ["install", "jobs", "setup"]
    options = command.parse("--name check-1 --reuse --failed")
    assert (options.installation.reused_name, options.installation.is_kept, options.failed) == ("check-1", True, True)
    assert build_replay_command("check-1", options) == "argosy check"


def test_shards_agree_on_their_options_wherever_they_run(command: Command, tmp_path: Path) -> None:
    write("a/seed.sh", "#!/bin/sh")
    write("a/check.yaml", "install: ../chart\nsetup: ./seed.sh\nheaders: {Authorization: '${TOKEN:-Zq7first}'}")
    shutil.copytree("a", "b")

    def digest(directory: str, line: str = "", **variables: str) -> dict[str, str]:
        options = command.parse(f"--config {directory}/check.yaml {line}", **variables)
        os.chdir(directory)
        try:
            return digest_options(options)
        finally:
            os.chdir(tmp_path)

    first = digest("a", "--shard ' 1 / 2'")
    assert command.options.shard == Shard(1, 2)
    assert digest("b", "--shard 2/2 --jobs 3 --junit j.xml --reuse", TOKEN="Zq7second") == first
    for line in ("--rate 3", "--set tag=Zq7long1", "--strict", "--skip drain --skip-reason a", "--only drain"):
        assert digest("b", line) != first, line
    write("b/seed.sh", "#!/bin/sh\ntrue")
    assert digest("b") != first

"""`argosy check` takes its options from `argosy-check.yaml`, and flags override them."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._base import yaml_io
from argosy._diagnosis.recording import secret_values
from argosy._faults.check.options import CheckOptions, Singleton, Source, build_replay_command
from argosy._faults.check.planning import parse_planned
from argosy._faults.engine.learnt import Learnt
from argosy.cli.faults import check
from argosy.cli.faults.check_init.suggestions import suggest
from tests.unit.argosy.cli.faults.check_command import Command

FILE = Path("argosy-check.yaml")
FULL = """
install:
  - db.yaml
  - source: ./chart
    values: ci.yaml
    set: {image.tag: 1.10, hosts: "a,b", list: "{a,b}", debug: true}
    release: shop
requests:
  - GET service/api/
  - request: POST service/api/orders -d '{"id":"{key}"}'
    eventually: GET service/api/orders/{key}
headers:
  Content-Type: application/json
setup: "true"
patches: [ci.yaml]
allowHosts: [db.example:5432]
singletons: deployment/worker
only: [rollout]
rate: 20
timeout: 5s
strict: true
accepted:
  - {finding: Risk  no-pdb deployment/api, reason: Later., expires: 2999-01-01}
  - {finding: 001e23, reason: Later.}
  - {finding: no-timeout deployment/api with db, reason: Later., expires: 2020-01-01}
"""


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Command:
    return Command(tmp_path, monkeypatch)


def test_the_file_means_what_its_flags_mean(command: Command) -> None:
    FILE.write_text(FULL)
    options = command.parse()
    settings = ["image.tag=1.10", r"hosts=a\,b", "list={a,b}", "debug=true"]
    assert options.installation.sources == [
        Source("db.yaml", [], [], texts=[]),
        Source("./chart", ["ci.yaml"], settings, "shop", texts=[]),
    ]
    assert options.requests[1].endswith("""'{"id":"{key}"}' --eventually 'GET service/api/orders/{key}'""")
    assert (options.headers, options.singletons) == (
        ["Content-Type: application/json"],
        [Singleton("deployment/worker")],
    )
    assert (options.rate, options.timeout_s, options.strict) == (20, 5, True)
    assert [each.finding for each in options.policy.accepted if not each.is_expired] == [
        "risk no-pdb deployment/api",
        "001e23",
    ]


def test_flags_replace_keys_or_add_to_them_and_replays_repeat_that(command: Command) -> None:
    FILE.write_text(FULL)
    line = "deployment/api --rate 10 --only drain --allow-host b.example --set a=1 --accept abcdef --junit j.xml"
    options = command.parse(line)
    assert (options.targets, options.rate, options.only) == (["deployment/api"], 10, ["drain"])
    assert options.installation.allowed_hosts == ["db.example:5432", "b.example"]
    assert options.installation.sources[1].settings[-1] == "a=1" and options.accept[0] == "abcdef"
    replay = build_replay_command("argosy", options, [parse_planned("pod-kill:api")], Learnt.parse(["a=unused"]))
    again = command.parse(replay.removeprefix("argosy check"))
    assert (again.only, again.learnt, again.strict, again.junit) == (["pod-kill:api"], ["a=unused"], False, "")
    assert (again.rate, again.installation, again.requests) == (10, options.installation, options.requests)
    assert command.parse("-f db.yaml").installation.locations == ["db.yaml"]


@pytest.mark.parametrize(
    "request_text",
    ["GRPC service/api:50051/shop.Shop/List", "WS ingress/shop/feed", "GET service/api/?t={setup.token}"],
)
def test_requests_of_every_kind_pass_through(command: Command, request_text: str) -> None:
    FILE.write_text(f"install: ./chart\nrequests: {request_text}\nheaders: {{A: 'Bearer {{setup.token}}'}}")
    assert command.parse().requests == [request_text]


def test_a_value_is_sent_as_it_is_written(command: Command) -> None:
    FILE.write_text("targets: no\nheaders:\n  A: NO\n  B: on\n  C:\n  D: null\n  E: 1.10\n")
    options = command.parse()
    assert (options.targets, options.headers) == (["no"], ["A: NO", "B: on", "C:", "D: null", "E: 1.10"])


@pytest.mark.parametrize("start", ["- ", "  "])
def test_a_text_under_set_stays_one_until_a_flag_replaces_it(command: Command, start: str) -> None:
    values = ['a: "${N}"', "b: ${N}", "c: ${N:-latest}", "d: ${N:-2}", "e: 'true'", "f: true", 'g: "{1,2}"']
    lines = "".join(f"\n    {each}" for each in values)
    FILE.write_text(f'install:\n{start}source: ./chart\n  set:{lines}\nfromSet: {{a: "1", b: 1}}')
    installation = command.parse("--set e=false", N="48").installation
    assert installation.sources[0].texts == ["a=48", "c=48"]
    assert installation.sources[0].settings == ["b=48", "d=48", "f=true", "g={1,2}", "e=false"]
    assert (installation.released_texts, installation.released_settings) == (["a=1"], ["b=1"])


def test_init_keeps_the_types_of_values(command: Command) -> None:
    Path("chart/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0")
    Path("chart/templates").mkdir()
    Path("chart/templates/a.yaml").write_text('{{ fail "not yet" }}')
    command.run("--init --set replicas=3,debug=false --set-string tag=12")
    (source,) = command.parse().installation.sources
    assert (source.settings, source.texts) == (["replicas=3", "debug=false"], ["tag=12"])


def test_a_check_without_the_file_is_replayed_without_it(command: Command) -> None:
    FILE.write_text("not: valid")
    options = command.parse("-f db.yaml --no-config")
    assert build_replay_command("argosy", options) == "argosy check --no-config -f db.yaml"
    assert "--singleton" in command.run("--help")


def test_paths_are_relative_to_the_file_or_to_where_they_were_typed(command: Command, tmp_path: Path) -> None:
    Path("chart/other.yaml").write_text("install: .\nrequests: POST service/api/ -d @body\njunit: out/j.xml")
    Path("chart/body").write_text("tea")
    options = command.parse("--config chart/other.yaml --values ci.yaml")
    assert (command.directory, Path.cwd()) == (tmp_path / "chart", tmp_path)
    assert options.installation.sources == [Source(".", [f"{tmp_path}/ci.yaml"], [], texts=[])]
    assert (options.junit, options.report) == (f"{tmp_path}/chart/out/j.xml", f"{tmp_path}/argosy-results/")
    assert options.parsed_requests[0].request.body == b"tea"
    assert build_replay_command("argosy", options) == "argosy check --config chart/other.yaml --values ci.yaml"


def test_a_variable_stays_one_value_and_out_of_the_output(command: Command) -> None:
    FILE.write_text("""
        install: {source: ./chart, set: {password: "${TOKEN}", tag: "${TAG:-latest}"}}
        requests: POST service/api/ -d ${TOKEN}
        setup: echo '$${TOKEN}' ${TOKEN}
        images: ${UNSET}
    """)
    token = '{it\'s, a "b" --contains c}'
    options = command.parse("--image a.tar -H 'X-Key: hunter2hunter'", TOKEN=token)
    assert options.installation.sources[0].settings == [r"""password=\{it's\, a "b" --contains c\}""", "tag=latest"]
    assert options.parsed_requests[0].request.body == token.encode()
    assert options.installation.setups[0].words == ("echo", "${TOKEN}", token)
    assert token not in secret_values.known.replace(f"refused {token}")
    assert build_replay_command("argosy", options) == "argosy check --image a.tar -H 'X-Key: SECRET'"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("stirct: true", "stirct: unknown field; did you mean strict?"),
        ("values: ci.yaml", "values: belongs in an entry of `install`"),
        ("targets: b", "duplicate key, first set on line 1"),
        ("strict: maybe", "strict: expected true or false"),
        ("rate: 500", "rate: 500: expected 1 to 100"),
        ("timeout: soon", "timeout: soon: expected a duration"),
        ("only: [rollout, rolout]", "only[1]: rolout: expected KIND"),
        ("install: ./absent", "install[0]: ./absent: there is no such file"),
        ("install: {source: ./chart, values: absent}", "install[0].values[0]: absent: there is no such file"),
        ("requests: [GET service/api/ -H 'A: b']", "put the text in quotes"),
        ("requests: GET service/api/ --wrong", "requests[0]: cannot read what follows"),
        ("steps: echo a && echo b", "steps[0]: it runs without a shell"),
        ("traffic: |\n  echo a\n  echo b", "traffic[0]: "),
        ("steps: |\n  echo ${HOME}\n  echo b", "steps[0]: "),
        ("setup: echo ${HOME} && echo b", "setup[0]: it runs without a shell"),
        ("install: {source: ./chart, set: {country: NO}}", 'write false for a switch, or "NO" in quotes'),
        ("headers: {On: a}", "put it in quotes"),
        ("headers: {A: '${EMPTY}'}", "headers.A: the variable EMPTY is not set, or is empty"),
        ("accepted: {finding: a b}", "accepted[0]: reason is missing"),
        ("accepted: {finding: a, reason: b}", "accepted[0].finding: expected one name or ID"),
        ("accepted: {finding: a b, reason: c, expires: 01/02/2027}", "expected a day such as"),
    ],
)
def test_an_error_names_its_line_in_every_output(command: Command, text: str, problem: str) -> None:
    Path("r.html").write_text("Passed")
    FILE.write_text(f"targets: helm/shop\r\n{text}\r\n")
    said = command.run("--junit j.xml --summary s.md --report r.html", EMPTY="")
    assert "did not finish" in Path("r.html").read_text()
    for each in (said, Path("j.xml").read_text(), Path("s.md").read_text()):
        assert "argosy-check.yaml line 2" in each and problem in each, each


def test_the_schema_and_the_manual_have_a_key_for_each_flag(command: Command) -> None:
    properties = json.loads(command.run("--schema"))["properties"]
    assert properties["rate"]["default"] == 10 and properties["allowHosts"]["description"].endswith("(--allow-host)")
    page = (Path(check.__file__).parents[3] / "docs/reference/check-file.md").read_text()
    assert [key for key in properties if f"`{key}`" not in page] == []


MANIFESTS = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec: {template: {spec: {containers: [{name: api, image: "api:1"}]}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec: {rules: [{http: {paths: [{path: /products}, {path: "/a(.*)"}]}}]}
"""


def test_init_writes_what_it_found_and_never_overwrites(command: Command) -> None:
    assert "found no chart" in command.run("--init") and not FILE.exists()
    Path("k8s").mkdir()
    Path("k8s/all.yaml").write_text(MANIFESTS)
    assert "Found deployment/api, with one replica of api:1" in command.run("--init")
    written = FILE.read_text()
    assert command.parse().installation.locations == ["./k8s"]
    assert json.loads(Path("argosy-check.schema.json").read_text()) == json.loads(command.run("--schema"))
    assert "does not overwrite" in command.run("--init --strict") and FILE.read_text() == written
    FILE.write_text(re.sub(r"(?m)^#(?=requests|singletons|- GET|- deployment|rate)", "", written))
    options = command.parse()
    assert (options.requests, options.singletons) == (["GET ingress/shop/products"], [Singleton("deployment/api")])


def test_init_turns_flags_into_keys_and_secrets_into_variables(command: Command) -> None:
    Path("db.yaml").write_text(MANIFESTS)
    line = "-f db.yaml -H 'X-Key: hunter2hunter' --request 'GET service/api/ --contains tea' --rate 5 --strict"
    line += " --setup 'echo ${HOME}' --only drain"
    expected = command.parse(line)
    assert "so set CHECK_X_KEY." in command.run(f"--init {line}") and "hunter2" not in FILE.read_text()
    options = command.parse(CHECK_X_KEY="hunter2hunter")
    assert options.installation.setups[0].words == ("echo", "${HOME}")
    assert replace(options, file=None, installation=None, policy=expected.policy) == replace(
        expected, installation=None
    )


def test_init_writes_a_count_as_an_integer(command: Command) -> None:
    Path("db.yaml").write_text(MANIFESTS)
    command.run("--init -f db.yaml --jobs 2 --rate 2.5")
    assert {"jobs: 2", "rate: 2.5"} <= set(FILE.read_text().splitlines())


def test_init_writes_the_file_for_a_chart_that_cannot_be_rendered_yet(command: Command) -> None:
    Path("chart/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0")
    Path("chart/templates").mkdir()
    Path("chart/templates/a.yaml").write_text('{{ required "set a password" .Values.password }}')
    assert "Solve this before" in command.run("--init --set host=db.example.com,token=hunter2hunter")
    assert command.parse(CHECK_TOKEN="x").installation.sources[0].settings == ["host=db.example.com", "token=x"]


def test_an_empty_file_names_no_application(command: Command) -> None:
    FILE.write_text("# Nothing yet.")
    assert "argosy-check.yaml names no application" in command.run()


def test_init_does_not_guess_between_charts(command: Command) -> None:
    for name in ("a", "a/charts/db", "b"):
        Path(name).mkdir(parents=True)
        Path(name, "Chart.yaml").touch()
    assert "could be ./a, ./b; choose" in command.run("--init")


def test_a_singleton_may_have_a_limit_in_the_file_in_flags_and_in_python(command: Command) -> None:
    expected = [Singleton("a"), Singleton("deployment/b", 90)]
    assert (
        command.parse("helm/shop --singleton a --singleton deployment/b --max-downtime 1m30s").singletons == expected
    )
    assert CheckOptions(["helm/shop"], singletons={"a": None, "deployment/b": 90}).normalize().singletons == expected
    assert "needs a --singleton" in command.run("helm/shop --max-downtime 5s")
    assert "--max-downtime 0s: expected" in command.run("helm/shop --singleton a --max-downtime 0s")
    command.run("--init helm/shop --singleton a --singleton deployment/b --max-downtime 1m30s")
    assert "maxDowntime" in FILE.read_text() and command.parse().singletons == expected
    FILE.write_text("targets: helm/shop\nsingletons: {workload: a, maxDowntime: soon}")
    assert "line 2" in command.run()


def test_provided_objects_have_one_spelling_and_flags_add_to_them(command: Command) -> None:
    FILE.write_text("install: db.yaml\nprovided: [Secret/DB, PersistentVolumeClaim/data]")
    provided = command.parse("--provided 'cm/a, sa/b,'").installation.provided
    assert provided == ["secret/db", "pvc/data", "configmap/a", "serviceaccount/b"]
    for wrong in ("db", "service/db", "secret/", "shop/secret/db"):
        assert "expected secret/NAME" in command.run(f"--provided {wrong}")


def test_init_declares_what_is_lacking_unless_it_looks_misspelled(command: Command) -> None:
    uses = "envFrom: [{secretRef: {name: stripe}}, {secretRef: {name: api-kyes}}], image:"
    own = "---\n{apiVersion: v1, kind: Secret, metadata: {name: api-keys}}"
    Path("db.yaml").write_text(MANIFESTS.replace("image:", uses) + own)
    assert "it has the Secret api-keys" in command.run("--init -f db.yaml --provided pvc/data")
    assert command.parse().installation.provided == ["pvc/data", "secret/stripe"]


@pytest.mark.parametrize(
    ("ports", "requests"),
    [
        ("{name: tcp-postgresql, port: 5432}, {name: http-metrics, port: 9187}", []),
        ("{name: nats, port: 4222}, {name: monitor, port: 8222}", []),
        ("{port: 6379}, {name: http, port: 4200}", ["GET service/api:4200/"]),
        ("{port: 81, targetPort: main}", ["GET service/api/"]),
    ],
)
def test_init_suggests_requests_only_for_what_looks_like_http(ports: str, requests: list[str]) -> None:
    container = "{ports: [{name: main, containerPort: 8222}], readinessProbe: {httpGet: {port: 8222}}}"
    template = f"{{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{container}]}}}}"
    specs = {"Deployment": f"template: {template}", "Service": f"selector: {{a: b}}, ports: [{ports}]"}
    found, suggested = suggest(
        [yaml_io.load(f"{{kind: {kind}, metadata: {{name: api}}, spec: {{{spec}}}}}") for kind, spec in specs.items()]
    )
    assert suggested["requests"] == requests and ("--traffic" in found[-1]) == (not requests)

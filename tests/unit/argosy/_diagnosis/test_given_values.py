"""Test that the values in commands and requests are hidden, unless they are numbers, switches or short words."""

import shlex

import pytest

from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._diagnosis.traffic.patches import read_get_path

VALUE = "Zk29xQ7mPw41"


@pytest.mark.parametrize(
    ("command", "shown"),
    [
        ("helm --set a=@,n=3,on=true,env=staging,cpu=500m", "helm --set a=SECRET,n=3,on=true,env=staging,cpu=500m"),
        (r"helm --set=a={x,@},b=x\,@", "helm --set=a=SECRET,b=SECRET"),
        ("helm --set-string a.pass=tiger", "helm --set-string a.pass=SECRET"),
        ("helm --set a=x,@ --set-json a=[1,@] --set a.b=", "helm --set a=x,SECRET --set-json a=SECRET --set a.b="),
        ("curl 'http://me:@@db/x?page=2&k=@&@'", "curl 'http://me:SECRET@db/x?page=2&k=SECRET&SECRET'"),
        ("curl 'http://kv/?key={key}&sig=@&set=rs0'", "curl 'http://kv/?key={key}&sig=SECRET&set=rs0'"),
        ("curl -d a=@ -d @== --data-raw=4111111111111111", "curl -d a=SECRET -d SECRET --data-raw=SECRET"),
        ("""curl -d '{"a": ["@", 2], "b": "tea"}'""", """curl -d '{"a": ["SECRET", 2], "b": "tea"}'"""),
        ("curl -H 'X-Id: @' -H 'Accept: text/html'", "curl -H 'X-Id: SECRET' -H 'Accept: text/html'"),
        ("sh -c 'helm --set a=@ && true'", "sh -c 'helm --set a=SECRET && true'"),
        ("""sh -c 'helm --set a="@"'""", "sh -c SECRET"),
        ("./seed.sh --password tiger @ -t@ --as=@", "./seed.sh --password SECRET SECRET -tSECRET --as=SECRET"),
        ("env API_KEY=@ A=@ mysql -ptiger -h db.test", "env API_KEY=SECRET A=SECRET mysql -pSECRET -h db.test"),
        ("curl -u me:tiger -b id=@ https://ci/hook/@", "curl -u me:SECRET -b SECRET https://ci/hook/SECRET"),
        ("kubectl exec my-db-0 -- login my-pass-phrase", "kubectl exec my-db-0 -- login SECRET"),
        ("grpcurl -plaintext api:50051 -h my-db -p@", "grpcurl -plaintext api:50051 -h my-db -pSECRET"),
        ("helm upgrade my-shop ./chart -n my-ns --wait", "helm upgrade my-shop ./chart -n my-ns --wait"),
        ("k6 run --vus 10 tests/smoke.js http://api:80/a", "k6 run --vus 10 tests/smoke.js http://api:80/a"),
    ],
)
def test_a_command_keeps_only_plain_values(command: str, shown: str) -> None:
    words = shlex.split(command.replace("\\", "\\\\").replace("@@", "@\0").replace("@", VALUE).replace("\0", "@"))
    assert GivenValues().hide_command(words) == shlex.split(shown)


def test_output_that_quotes_a_value_is_redacted_but_names_stay_in_reports() -> None:
    given = GivenValues()
    given.hide_settings(rf"a={VALUE}\,x,fullnameOverride=my-shop,relay=mail.example.com")
    text = f"{VALUE},x my-shop mail.example.com"
    assert given.redact(text) == "(redacted) my-shop (redacted)"
    given.remember()
    assert redact_text(text) == "(redacted) my-shop mail.example.com"


def test_a_file_of_values_keeps_the_settings_that_patches_quote() -> None:
    kept = {"type": "RollingUpdate", "topologyKey": "kubernetes.io/hostname", "existingSecret": "shop-login"}
    env = [{"name": "DB_PASSWORD", "value": "tigers"}]
    given = GivenValues()
    given.hide_document({**kept, "licence": VALUE, "env": env, "db": {"rootPw": "correct-horse"}})
    given.remember()
    shown = " ".join(kept.values())
    assert redact_text(f"{shown} {VALUE} tigers correct-horse") == shown + " (redacted)" * 3


@pytest.mark.parametrize(
    ("name", "path"), [("GET service/api/a?n=2 #2", "/a?n=2"), ("GET service/api/?k=SECRET", "")]
)
def test_no_placeholder_gets_into_the_path_of_a_suggested_probe(name: str, path: str) -> None:
    assert read_get_path(name) == path


def test_a_key_that_is_filled_in_later_makes_no_value_secret() -> None:
    body = '{"name": "o{key}", "password": "hunter{key}"}'
    assert GivenValues().hide_body(body) == body.replace("hunter{key}", "SECRET")

"""Tests which objects a spec is taken to name."""

import pytest

from argosy._faults.explore.core.checks.named_objects import INVENTED_NAME, build_placeholders, invent_reference

TEXT = {"type": "string"}
SELECTOR = {"properties": {"name": TEXT, "key": {"description": "The key of the secret to select from."}}}
LOGIN = "password,token,username"


def describe(spec: dict, **schemas: dict) -> list[str]:
    resource = {"metadata": {"namespace": "team"}, "spec": spec}, {"properties": {"spec": {"properties": schemas}}}
    return [
        " ".join([obj["kind"], *obj["metadata"].values(), ",".join(obj.get("data", ()))]).strip()
        for obj in build_placeholders([resource], "system")
    ]


@pytest.mark.parametrize(
    ("spec", "described"),
    [
        ({"auth": {"existingSecret": "a", "existingSecretPasswordKey": "pw"}}, ["Secret a team pw"]),
        ({"env": [{"secretKeyRef": {"name": "a", "key": key}} for key in "xy"]}, ["Secret a team x,y"]),
        ({"configMap": {"name": "a", "items": [{"key": "x", "path": "y"}]}}, ["ConfigMap a team x"]),
        ({"secret": {"secretName": "a"}}, [f"Secret a team {LOGIN}"]),
        ({"secretRef": {"name": "a", "namespace": "b"}}, ["Namespace b", f"Secret a b {LOGIN}"]),
        ({"token": "a-token", "apiToken": "abc"}, [f"Secret a-token team {LOGIN}"]),
        ({"tlsSecretName": "a"}, ["Secret a team ca.crt,tls.crt,tls.key"]),
        ({"targetNamespaces": ["a", "default", "*"]}, ["Namespace a"]),
        ({"password": {"name": "a", "key": "x"}}, ["Secret a team x"]),
        ({"targetSecret": "a", "secretKey": "b", "clientSecret": "Not a name", "secrets": 3}, []),
    ],
)
def test_a_named_object_gets_the_named_keys(spec: dict, described: list[str]) -> None:
    assert describe(spec, password=SELECTOR) == described


@pytest.mark.parametrize(
    ("field", "schema", "described"),
    [
        ("configMapRef", {"properties": {"name": TEXT}}, "ConfigMap {} team explore"),
        ("password", SELECTOR, "Secret {} team key"),
        ("login", TEXT | {"description": "The name of a Secret with the key `user`."}, "Secret {} team user"),
        ("secrets", {"type": "array", "items": TEXT}, f"Secret {{}} team {LOGIN}"),
        ("envFrom", {"type": "array"}, f"Secret {{}} team {LOGIN}"),
    ],
)
def test_an_invented_reference_names_a_placeholder(field: str, schema: dict, described: str) -> None:
    assert describe({field: invent_reference(field, schema)}, **{field: schema}) == [described.format(INVENTED_NAME)]

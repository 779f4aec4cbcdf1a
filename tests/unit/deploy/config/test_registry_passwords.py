"""Test that each registry password is sent as a header only to its own host."""

import tomllib

import pytest

from argosy.deploy.config.registry_passwords import add_auth_headers

ME = {"username": "me", "password": "pw"}
HEADER = {"Authorization": "Basic bWU6cHc="}


def trees(hosts, logins):
    return {registry: tomllib.loads(text) for registry, text in add_auth_headers(hosts, logins).items()}


def test_a_mirror_gets_its_password_and_the_registry_behind_it_none() -> None:
    hosts = {"a.test": 'server = "https://a.test"\n[host."http://m.test:5000/v2/a"]\n[host."https://n.test"]\n'}
    assert trees(hosts, {"m.test:5000": ME})["a.test"] == {
        "server": "https://a.test",
        "host": {"http://m.test:5000/v2/a": {"header": HEADER}, "https://n.test": {}},
    }


def test_a_registry_with_a_password_keeps_the_mirrors_of_all() -> None:
    mirror = {"https://m.test": {}}
    assert trees({"_default": '[host."https://m.test"]\n'}, {"registry-1.docker.io": {"auth": "bWU6cHc="}}) == {
        "_default": {"host": mirror},
        "docker.io": {"header": HEADER, "host": mirror},
    }


def test_an_identity_token_is_refused() -> None:
    with pytest.raises(ValueError, match=r"not accept an identity token for a\.test: put it in an image pull secret"):
        add_auth_headers({}, {"a.test": {"identitytoken": "t"}})

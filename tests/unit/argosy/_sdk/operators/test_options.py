"""An operator's flags and declarations are parsed, and mistakes in them are rejected."""

import dataclasses
import math

import pytest

from argosy import Operator, OperatorOptions, Permission, Reconciler, Watch
from argosy._sdk.operators.options import join_address, parse, split_address
from argosy._sdk.operators.resource_types import resolve
from tests.e2e.operators.widgets import Widget


def declare(**attributes: object) -> Operator:
    return Operator(
        "op", [type("Idle", (Reconciler,), {"resource": Widget, "reconcile": lambda *_: None} | attributes)]
    )


def test_flags_have_the_defaults_of_the_options_and_override_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WATCH_NAMESPACE", "shop")
    assert parse("op", []) == (OperatorOptions(watch_namespaces=("shop",)), "info")
    flags = ["--watch-namespace=a, b,", "--watch-namespace=b", "--no-leader-elect", "--log-level=DEBUG"]
    assert parse("op", flags) == (OperatorOptions(watch_namespaces=("a", "b"), leader_elect=False), "debug")


@pytest.mark.parametrize(
    "flag",
    [
        "--lease=5",
        "--own-namespace=A",
        "--watch-namespace=a_b",
        "--http-address=80",
        "--http-address=a:b",
        "--webhook-address=:65536",
    ],
)
def test_an_invalid_or_abbreviated_flag_is_a_usage_error(flag: str) -> None:
    with pytest.raises(SystemExit, match="2"):
        parse("op", [flag])


@pytest.mark.parametrize(("name", "least", "most"), [("lease_s", 1, 3600), ("shutdown_timeout_s", 0, 86400)])
def test_a_duration_may_be_anything_in_its_range(name: str, least: int, most: int) -> None:
    for valid, invalid in ((least, least - 0.5), (most, most + 0.5)):
        options = OperatorOptions(**{name: valid})
        with pytest.raises(ValueError, match=f"from {least} to {most} seconds"):
            OperatorOptions(**{name: invalid})
        with pytest.raises(dataclasses.FrozenInstanceError):
            setattr(options, name, invalid)


@pytest.mark.parametrize(("address", "parts"), [(":0", ("", 0)), ("[::1]:65535", ("::1", 65535))])
def test_an_address_is_split_and_joined(address: str, parts: tuple) -> None:
    assert (split_address(address), join_address(*parts)) == (parts, address)


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda: Operator("a" * 53), "at most 52"),
        (lambda: Operator("Op"), "not an operator name"),
        (lambda: Operator("op", [dict]), "not a subclass"),
        (lambda: Operator("op", [{}]), "not a subclass"),
        (lambda: Operator("op", namespaces="shop"), "must be a list"),
        (lambda: Operator("op").manifests(replicas=-1), "cannot be -1"),
        (lambda: Operator("op", permissions=[Permission("pods", "get")]).manifests(), "must be lists"),
        (lambda: Operator("op").mutate("pods", operations=["DELETE"]), "among CREATE, UPDATE, not"),
        (lambda: Operator("op").validate("pods", operations=[]), "among CREATE, UPDATE, DELETE, not"),
        (lambda: Operator("op").validate("pods", failure_policy="Retry"), "Fail or Ignore"),
        (lambda: Operator("op").validate("pods", labels="a>1"), "cannot compare numbers"),
        (lambda: Operator("op").convert(Widget, Widget), "different versions"),
        (lambda: declare(workers=0), "at least 1"),
        (lambda: declare(resync_period_s=0), "positive number"),
        (lambda: declare(resync_period_s=-1), "positive number"),
        (lambda: declare(reconcile_timeout_s=math.inf), "positive number"),
        (lambda: declare(watches=[Watch("pods", keys=lambda pod: [])]), "takes the reconciler"),
        (lambda: resolve(dict), "not a resource"),
        (lambda: resolve("deployments.batch"), "not a built-in"),
        (lambda: resolve("jobs.apps"), "not a built-in"),
    ],
)
def test_a_mistake_is_explained(mistake, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        mistake()


def test_the_extremes_are_accepted() -> None:
    assert Operator("a" * 52).manifests(replicas=0)[-1]["spec"]["replicas"] == 0
    assert declare(workers=1, resync_period_s=0.5).manifests()

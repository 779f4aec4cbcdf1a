"""Test the short forms that select pods and peers."""

import pytest

from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.selectors import parse_peers, parse_target


def test_names_services_and_labels_combine() -> None:
    assert parse_target(["a", "Pod/b", "svc/db", "app.kubernetes.io/name=db"], "shop", "tier=1") == {
        "namespaces": ["shop"],
        "names": ["a", "b"],
        "service": "db",
        "labelSelector": {"matchLabels": {"app.kubernetes.io/name": "db", "tier": "1"}},
    }
    (expression,) = parse_target(["role!=primary"], "shop")["labelSelector"]["matchExpressions"]
    assert expression == {"key": "role", "operator": "NotIn", "values": ["primary"]}


def test_peers_are_addresses_or_targets_in_any_namespace() -> None:
    assert parse_peers(["10.0.0.0/8", "fd00::1", "db-0", "other:service/db"], "shop") == {
        "cidrs": ["10.0.0.0/8", "fd00::1"],
        "peers": [{"namespaces": ["shop"], "names": ["db-0"]}, {"namespaces": ["other"], "service": "db"}],
    }


@pytest.mark.parametrize("words", [[], ["deployment/web"], ["svc/a", "svc/b"], ["a in (b"]])
def test_anything_else_is_rejected(words: list[str]) -> None:
    with pytest.raises(FaultError):
        parse_target(words, "shop")

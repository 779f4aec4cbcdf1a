"""Test the secret references of ServiceAccounts."""

from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.objects.types import JsonObject


def test_secret_references_keep_only_the_name() -> None:
    (kind,) = (item for item in BUILTIN_KINDS if item.kind == "ServiceAccount")
    account: JsonObject = {"secrets": [{"name": "a", "kind": "Secret", "namespace": "b"}]}
    kind.prepare_create(account)
    assert account == {"secrets": [{"name": "a"}]}

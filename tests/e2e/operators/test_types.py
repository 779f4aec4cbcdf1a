"""`argosy operator types` reads CRDs from a cluster."""

import pytest

from argosy.cli.operators.operator import types
from argosy.testing import Cluster
from tests.e2e.operators.widgets import create


def test_generated_classes_read_the_objects_of_a_cluster(api: Cluster, space: str, capfd) -> None:
    types(["Widgets.operators.test", "operators.test"], from_cluster=True, kubeconfig=str(api.kubeconfig))
    exec(capfd.readouterr().out, module := {"__name__": __name__})
    stored = create(api, space, "a", copies=2)
    widget = module["Widget"].from_dict(stored)
    assert (widget.spec.copies, widget.to_dict()) == (2, stored)
    with pytest.raises(ValueError, match="no CRD with the name or API group 'gadgets'"):
        types(["gadgets"], from_cluster=True, kubeconfig=str(api.kubeconfig))

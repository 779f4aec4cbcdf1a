"""Test the RBAC kinds: roles and their bindings."""

from tests.unit.argosy._kube.kinds.rules import create_errors, kind_of, prepare_for_create, table_cells, update_errors


def test_rbac() -> None:
    role = {"rules": [{"verbs": [], "resources": ["pods"]}, {"verbs": ["get"], "nonResourceURLs": ["/x"]}]}
    assert create_errors("Role", role) == [
        "rules[0].verbs: Required value: verbs must contain at least one value",
        "rules[0].apiGroups: Required value: resource rules must supply at least one api group",
        'rules[1].nonResourceURLs: Invalid value: ["/x"]: namespaced rules cannot apply to non-resource URLs',
    ]
    assert create_errors("ClusterRole", {"rules": [{"verbs": ["get"], "nonResourceURLs": ["/x"]}]}) == []
    expression = {"key": "a", "operator": "Like"}
    assert create_errors(
        "ClusterRole", {"aggregationRule": {"clusterRoleSelectors": [{"matchExpressions": [expression]}]}}
    ) == [
        "aggregationRule.clusterRoleSelectors[0].matchExpressions[0].operator: Invalid value: "
        '"Like": not a valid selector operator',
        "aggregationRule.clusterRoleSelectors[0]: Invalid value: null: invalid label selector.",
    ]
    binding = prepare_for_create(
        "RoleBinding", {"roleRef": {"kind": "Role", "name": "r"}, "subjects": [{"kind": "User", "name": "u"}]}
    )
    assert binding["roleRef"]["apiGroup"] == binding["subjects"][0]["apiGroup"] == "rbac.authorization.k8s.io"
    assert [str(error) for error in kind_of("RoleBinding").validate(binding)] == []
    assert update_errors("RoleBinding", {**binding, "roleRef": {"kind": "Role", "name": "s"}}, binding) == [
        'roleRef: Invalid value: {"kind":"Role","name":"s"}: cannot change roleRef'
    ]
    assert table_cells("RoleBinding", binding)["Role"] == "Role/r"

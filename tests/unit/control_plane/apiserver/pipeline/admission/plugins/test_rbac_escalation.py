"""Tests for privilege escalation prevention in roles, bindings and certificate names."""

from __future__ import annotations

from argosy.client import PatchType
from tests.scene import scene
from tests.unit.control_plane.apiserver.api_cases import RBAC, bind, entitled, refused, simple

AGGREGATION = {"clusterRoleSelectors": [{"matchLabels": {"kubernetes.io/bootstrapping": "rbac-defaults"}}]}
TO_VIEW = {"metadata": {"labels": {"rbac.authorization.k8s.io/aggregate-to-view": "true"}}}
CLUSTER_ADMIN_ONLY = "must have cluster-admin privileges to use the aggregationRule"
ALL_KINDS = ["roles", "clusterroles", "rolebindings", "clusterrolebindings"]
PODS = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}


def editing(*verbs):
    return {"apiGroups": [RBAC], "resources": ALL_KINDS, "verbs": list(verbs)}


@scene("with_api")
async def test_editing_cluster_roles_cannot_escalate_to_cluster_admin(api) -> None:
    erin = await entitled(api, "erin", editing("create", "get", "patch", "update"), PODS)
    roles = erin.resource(RBAC, "v1", "clusterroles")
    error = await refused(roles.patch("of-erin", {"aggregationRule": AGGREGATION}))
    assert error.message == f'clusterroles.{RBAC} "of-erin" is forbidden: {CLUSTER_ADMIN_ONLY}'
    assert "permissions not currently held" in (await refused(roles.patch("cluster-admin", TO_VIEW))).message
    whole = await roles.get("cluster-admin")
    await refused(roles.update({**whole, "metadata": {**whole["metadata"], "annotations": {"a": "b"}}}))
    applied = {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": "cluster-admin"}}
    await refused(roles.patch("cluster-admin", {**applied, **TO_VIEW}, type=PatchType.APPLY))
    made = {**applied, "metadata": {"name": "new"}, "aggregationRule": AGGREGATION}
    assert CLUSTER_ADMIN_ONLY in (await refused(roles.create(made))).message
    assert CLUSTER_ADMIN_ONLY in (await refused(roles.patch("new", made, type=PatchType.APPLY))).message
    # An aggregated role cannot be narrowed either.
    await refused(roles.patch("view", {"aggregationRule": None, "rules": []}))


@scene("with_api")
async def test_user_holding_all_rules_of_a_role_may_modify_it(api) -> None:
    erin = await entitled(api, "erin", editing("create", "get", "patch"), PODS)
    roles = erin.resource(RBAC, "v1", "clusterroles")
    made = await roles.create(simple("ClusterRole", "pods", RBAC, rules=[PODS]))
    assert (await roles.patch("pods", TO_VIEW))["metadata"]["labels"] == TO_VIEW["metadata"]["labels"]
    assert (await roles.patch("pods", {"rules": []}))["metadata"]["uid"] == made["metadata"]["uid"]
    root = await entitled(
        api,
        "root",
        {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]},
        {"nonResourceURLs": ["*"], "verbs": ["*"]},
    )
    changed = await root.resource(RBAC, "v1", "clusterroles").patch("pods", {"aggregationRule": AGGREGATION})
    assert changed["aggregationRule"] == AGGREGATION


@scene("with_api")
async def test_removing_finalizers_skips_the_escalation_check(api) -> None:
    erin = await entitled(api, "erin", editing("patch", "update", "get"))
    for plural, name in (("clusterroles", "cluster-admin"), ("clusterrolebindings", "cluster-admin")):
        objects = erin.resource(RBAC, "v1", plural)
        held = await objects.patch(name, {"metadata": {"finalizers": ["example.com/held"]}})
        held["metadata"].pop("finalizers")
        held["metadata"]["ownerReferences"] = []
        assert "finalizers" not in (await objects.update(held))["metadata"]


@scene("with_api")
async def test_escalate_verb_is_checked_against_the_request_name(api) -> None:
    one = {"apiGroups": [RBAC], "resources": ["clusterroles"], "verbs": ["escalate"], "resourceNames": ["known"]}
    erin = await entitled(api, "erin", editing("create", "patch"), one)
    roles = erin.resource(RBAC, "v1", "clusterroles")
    await refused(roles.create(simple("ClusterRole", "known", RBAC, rules=[PODS])))
    await api.client().resource(RBAC, "v1", "clusterroles").create(simple("ClusterRole", "known", RBAC))
    assert (await roles.patch("known", {"rules": [PODS]}))["rules"] == [PODS]
    assert (await roles.patch("known", {"aggregationRule": AGGREGATION}))["aggregationRule"]


@scene("with_api")
async def test_updating_a_binding_requires_permission_to_bind_its_role(api) -> None:
    label = {"metadata": {"labels": {"team": "a"}}}
    bind = {"apiGroups": [RBAC], "resources": ["clusterroles"], "verbs": ["bind"], "resourceNames": ["view"]}
    erin = await entitled(api, "erin", editing("create", "patch"), bind)
    admins = api.client().resource(RBAC, "v1", "clusterrolebindings")
    reference = {"kind": "ClusterRole", "name": "view", "apiGroup": RBAC}
    await admins.create(simple("ClusterRoleBinding", "viewers", RBAC, roleRef=reference))
    bindings = erin.resource(RBAC, "v1", "clusterrolebindings")
    error = await refused(bindings.patch("cluster-admin", label))
    assert "permissions not currently held" in error.message
    assert (await bindings.patch("viewers", label))["metadata"]["labels"] == {"team": "a"}


@scene("with_api")
async def test_users_cannot_grant_permissions_they_do_not_hold(api) -> None:
    rules = [
        {"apiGroups": [RBAC], "resources": ["roles", "rolebindings"], "verbs": ["create", "update"]},
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]},
    ]
    roles = api.client().resource(RBAC, "v1", "roles")
    await roles.create(simple("Role", "granter", RBAC, rules=rules))
    await bind(api, "granter", "bob", kind="Role")
    await roles.list()
    bobs = api.client("bob").resource(RBAC, "v1", "roles")
    allowed = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}
    await bobs.create(simple("Role", "fine", RBAC, rules=[allowed]))
    error = await refused(bobs.create(simple("Role", "more", RBAC, rules=[{**allowed, "verbs": ["*"]}])))
    assert error.message == (
        'roles.rbac.authorization.k8s.io "more" is forbidden: user "bob" (groups=["system:authenticated"]) is '
        'attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["configmaps"], '
        'Verbs:["*"]}'
    )
    reference = {"kind": "ClusterRole", "name": "cluster-admin", "apiGroup": RBAC}
    subject = {"kind": "User", "name": "bob", "apiGroup": RBAC}
    binding = simple("RoleBinding", "up", RBAC, roleRef=reference, subjects=[subject])
    await refused(api.client("bob").resource(RBAC, "v1", "rolebindings").create(binding))

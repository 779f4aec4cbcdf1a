"""Test what the temporary cluster gets for the things that only production has."""

import base64
import random
from dataclasses import replace

import pytest
from cryptography import x509

from argosy._base import yaml_io
from argosy._base.host import real_host
from argosy._base.well_known import HOSTNAME_LABEL, ZONE_LABEL
from argosy._faults.check.judging.acceptance import Acceptance, Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.temporary import providing
from argosy._faults.check.temporary.cluster import Shape
from argosy._faults.check.temporary.diagnosis import list_used
from argosy._faults.check.temporary.scalers import choose_annotations
from argosy._faults.check.temporary.stand_ins.catalog import list_stand_ins
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, StandIn
from argosy._faults.check.temporary.stand_ins.lacks import find_lacks, list_missing_keys
from argosy._faults.check.temporary.stand_ins.nodes import choose_nodes
from argosy._faults.check.temporary.stand_ins.oversized import find_oversized
from argosy._kube.kinds.networking.ingress_ownership import should_serve_ingress
from argosy._kube.scheduling.node_affinity import REQUIRED_FIELD, node_matches_pod
from argosy.deploy.startup.settings.process_flags import parse_process_flags

GIB = 1 << 30


def obj(api_version: str, kind: str, name: str = "web", **fields: object) -> dict:
    metadata = {"name": name, **fields.pop("metadata", {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def deployment(spec: str | dict, name: str = "web", replicas: int = 2) -> dict:
    spec = yaml_io.load(spec) if isinstance(spec, str) else spec
    return obj("apps/v1", "Deployment", name, spec={"replicas": replicas, "template": {"spec": spec}})


def ingress(annotations: dict | None = None, **spec: object) -> dict:
    return obj("networking.k8s.io/v1", "Ingress", spec=spec, metadata={"annotations": annotations or {}})


def provide(*objects: dict, later: tuple = (), served: tuple = ()) -> dict[str, StandIn]:
    found = list_stand_ins(Inventory(objects, "shop", later), served, real_host(), "crun")
    return {str(each.reference): each for each in found if str(each.reference) != "Namespace shop"}


def test_only_a_custom_kind_that_nobody_defines_gets_a_crd() -> None:
    names = {"group": "example.com", "names": {"kind": "Site"}}
    found = provide(
        obj("monitoring.coreos.com/v1", "ServiceMonitor"),
        obj("kyverno.io/v1", "ClusterPolicy"),
        obj("kyverno.io/v2", "ClusterPolicy", "other"),
        obj("example.com/v1", "Site"),
        obj("served.example.com/v1", "Thing"),
        obj("policy/v1beta1", "PodSecurityPolicy"),
        obj("networking.k8s.io/v1", "Ingres"),
        later=(obj("apiextensions.k8s.io/v1", "CustomResourceDefinition", spec=names),),
        served=(("served.example.com", "Thing"),),
    )
    specs = {name.split()[1]: each.obj["spec"] for name, each in found.items()}
    assert {name: (spec["scope"], len(spec["versions"])) for name, spec in specs.items()} == {
        "servicemonitors.monitoring.coreos.com": ("Namespaced", 1),
        "clusterpolicies.kyverno.io": ("Cluster", 2),
    }


def test_pods_that_only_a_missing_operator_would_create_are_a_doubt() -> None:
    objects = [
        obj("monitoring.coreos.com/v1", "PodMonitor", spec={"podMetricsEndpoints": [{"port": "metrics"}]}),
        obj("kafka.strimzi.io/v1", "KafkaTopic", spec={"replicas": 3}),
        obj("postgresql.cnpg.io/v1", "Cluster", "db", spec={"instances": 3}),
        obj("argoproj.io/v1alpha1", "Rollout", spec={"template": {"spec": {"containers": []}}}),
    ]
    inventory, provided = Inventory(objects, "shop"), list(provide(*objects).values())
    assert [each.workload for each in providing.list_doubts(inventory, provided)] == ["cluster/db", "rollout/web"]
    assert list(providing.list_gaps(inventory, provided)) == [
        "podmonitor/web, kafkatopic/web: no controller acts on them"
    ]


def test_a_doubt_about_a_stand_in_names_what_accepts_it() -> None:
    objects = [obj("postgresql.cnpg.io/v1", "Cluster", "db")]
    doubts = providing.list_doubts(Inventory(objects, "shop"), list(provide(*objects).values()))
    logbook, entry = Logbook("shop", stand_in_doubts=doubts * 2), Acceptance("no-operator cluster/db", "Unused.", "a")
    first, *others = conclude(logbook, Policy()).result.doubts
    assert first.endswith("pass --accept 'no-operator cluster/db'") and "cluster/db" not in str(others)
    result = conclude(logbook, Policy([entry])).result
    assert "cluster/db" not in str(result.doubts) and result.accepted_doubts == [entry.finding]
    assert result.not_covered[0].endswith("postgresql.cnpg.io (accepted: Unused)")
    assert "cluster/db" in conclude(logbook, Policy([replace(entry, is_expired=True)])).result.doubts[0]


def test_argosys_own_add_ons_act_on_their_kinds_unless_the_user_brings_the_crds() -> None:
    groups = ("keda.sh", "scaling.argosy.io", "snapshot.storage.k8s.io", "autoscaling.k8s.io")
    objects = [obj(f"{each}/v1", "Any") for each in groups]
    flags = [each.removeprefix("--flag=") for each in Shape.choose(Inventory(objects, "shop")).addon_flags]
    assert "--keda-scaling" in parse_process_flags(flags)["autoscaler"] and len(flags) == 5
    own = obj("apiextensions.k8s.io/v1", "CustomResourceDefinition", spec={"group": "keda.sh"})
    assert Shape.choose(Inventory([objects[0], own], "shop")).addon_flags == []


def test_nodes_are_chosen_for_an_autoscalers_minimum() -> None:
    scaled = obj("keda.sh/v1alpha1", "ScaledObject", spec={"scaleTargetRef": {"name": "web"}, "minReplicaCount": 6})
    assert len(choose_nodes(Inventory([deployment(APART, replicas=1), scaled], ""), 2, GIB).labels) == 7


@pytest.mark.parametrize(
    ("spec", "status", "steering"),
    [
        ({"minReplicaCount": 3}, {"conditions": [{"type": "Ready", "reason": "TriggerError"}]}, {}),
        ({}, {}, {"force-activation": "true"}),
        ({"minReplicaCount": 3, "idleReplicaCount": 0}, {}, {"force-activation": "true"}),
        ({"minReplicaCount": 3}, {"health": {"a": {"numberOfFailures": 1}}}, {"paused-replicas": "3"}),
        (
            {},
            {"conditions": [{"type": "Ready", "reason": "ScaledObjectCheckFailed", "message": "unsupported"}]},
            {"paused-replicas": "1"},
        ),
    ],
)
def test_keda_is_steered_only_if_it_would_leave_the_minimum(spec: dict, status: dict, steering: dict) -> None:
    scaled = obj("keda.sh/v1alpha1", "ScaledObject", spec=spec, status=status)
    scaled["metadata"]["annotations"] = chosen = choose_annotations(scaled)
    assert {key.split("/")[1]: value for key, value in chosen.items() if "keda.sh" in key} == steering
    assert choose_annotations(scaled) == {}


USES_CONTENTS = """
containers:
- env:
  - {name: A, valueFrom: {secretKeyRef: {name: db, key: password}}}
  - {name: B, valueFrom: {secretKeyRef: {name: db, key: replica, optional: true}}}
  - {name: C, valueFrom: {secretKeyRef: {name: sentry, key: dsn, optional: true}}}
  - {name: D, valueFrom: {configMapKeyRef: {name: own, key: absent}}}
  envFrom: [{secretRef: {name: vault}}]
  volumeMounts: [{name: settings, subPath: app.ini}]
volumes:
- {name: settings, configMap: {name: settings}}
- {name: all, projected: {sources: [{secret: {name: db, items: [{key: user}]}}]}}
"""


def test_missing_secrets_get_the_keys_that_pods_require_and_the_users_own_stay_as_they_are() -> None:
    external = obj("external-secrets.io/v1", "ExternalSecret", "vault", spec={"data": [{"secretKey": "TOKEN"}]})
    found = provide(deployment(USES_CONTENTS), external, later=(obj("v1", "ConfigMap", "own"),))
    assert {name: sorted(each.obj["data"]) for name, each in found.items() if "data" in each.obj} == {
        "Secret db": ["password", "user"],
        "Secret vault": ["TOKEN"],
        "ConfigMap settings": ["app.ini"],
    }
    assert str(found["Secret vault"]).endswith("the chart lacks it and only externalsecret/vault would create it")
    assert not any(each.may_appear for each in found.values())
    pod = {"metadata": {"namespace": "shop"}, "spec": {"containers": [{"envFrom": [{"secretRef": {"name": "db"}}]}]}}
    assert list_used([pod], list(found.values())) == [found["Secret db"]]


def test_a_secret_that_the_application_may_create_is_deferred() -> None:
    role = obj("rbac.authorization.k8s.io/v1", "Role", rules=[{"resources": ["secrets"], "verbs": ["create"]}])
    found = provide(deployment(USES_CONTENTS), role)
    assert found["Secret db"].may_appear and not found["ConfigMap settings"].may_appear


def test_a_tls_secret_has_a_certificate_for_its_hosts() -> None:
    data = provide(ingress(tls=[{"hosts": ["shop.example.com"], "secretName": "edge"}]))["Secret edge"].obj["data"]
    certificate, ca = (x509.load_pem_x509_certificate(base64.b64decode(data[key])) for key in ("tls.crt", "ca.crt"))
    certificate.verify_directly_issued_by(ca)
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert "shop.example.com" in names.get_values_for_type(x509.DNSName)


@pytest.mark.parametrize("route", [ingress(ingressClassName="alb"), ingress({"kubernetes.io/ingress.class": "alb"})])
def test_an_ingress_of_any_class_is_served_and_says_so(route: dict) -> None:
    assert should_serve_ingress(route, [provide(route)["IngressClass alb"].obj])
    assert "the real controller of ingress/web (alb)" in next(providing.list_gaps(Inventory([route], "shop"), []))


def test_a_route_names_the_retries_and_timeouts_that_it_has_lost() -> None:
    route = ingress({"nginx.ingress.kubernetes.io/proxy-read-timeout": "5", "haproxy.org/retries": "3", "a": "b"})
    assert list(providing.list_gaps(Inventory([route], "shop"), [])) == [
        "haproxy.org/retries of ingress/web, which the stand-in ignores"
    ]


def test_a_route_names_the_snippets_and_actions_that_it_has_lost() -> None:
    names = "nginx.ingress.kubernetes.io/configuration-snippet", "alb.ingress.kubernetes.io/actions.closed"
    gaps = providing.list_gaps(Inventory([ingress(dict.fromkeys(names, "a"))], "shop"), [])
    assert tuple(each.split()[0] for each in gaps) == names


def test_an_application_with_its_own_ingress_class_gets_no_add_on() -> None:
    route, own = ingress(ingressClassName="nginx"), obj("networking.k8s.io/v1", "IngressClass", "nginx")
    assert Shape.choose(Inventory([route], "shop")).addon_flags == ["--ingress", "--flag=ingress:--stand-in"]
    assert Shape.choose(Inventory([route, own], "shop")).addon_flags == []


def test_a_missing_gateway_has_the_listeners_that_its_routes_name() -> None:
    parents = [{"name": "edge", "namespace": "infra", "sectionName": each} for each in ("http", "https")]
    route = obj("gateway.networking.k8s.io/v1", "HTTPRoute", spec={"parentRefs": parents})
    found = provide(route, served=(("gateway.networking.k8s.io", "HTTPRoute"),))
    assert list(found) == ["Namespace infra", "GatewayClass argosy-stand-in", "Gateway edge"]
    listeners = found["Gateway edge"].obj["spec"]["listeners"]
    assert {each["name"]: each["port"] for each in listeners} == {"http": 80, "https": 81}


def test_classes_accounts_and_claims() -> None:
    spec = {"priorityClassName": "high", "runtimeClassName": "gvisor", "serviceAccountName": "irsa"}
    spec["volumes"] = [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in ("own", "other")]
    own = obj(
        "v1", "PersistentVolumeClaim", "own", spec={"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"]}
    )
    system = deployment({"priorityClassName": "system-node-critical", "serviceAccountName": "default"}, "agent")
    assert set(provide(deployment(spec), own, system)) == {
        *("PriorityClass high", "RuntimeClass gvisor", "ServiceAccount irsa", "StorageClass gp3"),
        *("PersistentVolumeClaim other", "PersistentVolume shop-other"),
    }


def require(*terms: list[tuple[str, str, list[str]]]) -> dict:
    listed = [
        {"matchExpressions": [dict(zip(("key", "operator", "values"), one, strict=True)) for one in term]}
        for term in terms
    ]
    return {"affinity": {"nodeAffinity": {REQUIRED_FIELD: {"nodeSelectorTerms": listed}}}}


APART = {"affinity": {"podAntiAffinity": {REQUIRED_FIELD: [{"topologyKey": HOSTNAME_LABEL}]}}}


@pytest.mark.parametrize(
    ("specs", "total", "suiting"),
    [
        ([{}], 4, 4),
        ([APART], 6, 6),
        ([{"nodeSelector": {"kubernetes.io/arch": "arm64", "kubernetes.io/os": "linux"}}], 4, 4),
        ([{"nodeSelector": {"pool": "a"}}, {"nodeSelector": {"pool": "b"}}], 7, 3),
        ([{"nodeSelector": {"spot": "true"}}, require([("spot", "DoesNotExist", [])])], 7, 3),
        ([{"nodeSelector": {ZONE_LABEL: "eu-1a"}}, {"nodeSelector": {ZONE_LABEL: "eu-1b"}}], 5, 2),
        ([{"nodeSelector": {HOSTNAME_LABEL: "big"}}], 5, 1),
        ([require([("kubernetes.io/os", "In", ["windows"])], [("cores", "Gt", ["7"])])], 4, 4),
        ([{"nodeSelector": {"kubernetes.io/os": "windows"}}], 4, 0),
    ],
)
def test_each_workload_gets_nodes_with_its_labels(specs: list[dict], total: int, suiting: int) -> None:
    objects = [deployment(each, f"web-{index}", 5) for index, each in enumerate(specs)]
    nodes = [{"kubernetes.io/os": "linux", **each} for each in choose_nodes(Inventory(objects, ""), 2, GIB).labels]
    counts = [sum(node_matches_pod({"spec": spec}, each, "node") for each in nodes) for spec in specs]
    assert (len(nodes), min(counts)) == (total, suiting)


def test_only_requests_that_exceed_the_machine_are_granted() -> None:
    def grant(**requests: str) -> dict:
        objects = [deployment({"containers": [{"resources": {"requests": requests}}]})]
        return dict(choose_nodes(Inventory(objects, ""), 2, 16 * GIB).granted)

    assert grant(cpu="100m", memory="128Mi") == {}
    assert grant(cpu="4", memory="8Gi", **{"nvidia.com/gpu": "1"}) == {
        "cpu": 16000,
        "memory": 32 * GIB,
        "nvidia.com/gpu": 4,
    }


def damage(value: object, rng: random.Random) -> object:
    if rng.random() < 0.08:
        return rng.choice([None, "text", 3, [], [{}], ["text"], {}, [value], True])
    if isinstance(value, dict):
        return {key: damage(each, rng) for key, each in value.items()}
    return [damage(each, rng) for each in value] if isinstance(value, list) else value


def test_a_wrong_type_anywhere_is_left_to_the_api_server() -> None:
    spec = yaml_io.load(USES_CONTENTS) | require([("a", "In", ["b"])]) | {"nodeSelector": {ZONE_LABEL: "z"}}
    spec["containers"][0]["resources"] = {"requests": {"cpu": "9"}}
    spec["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteMany"], "storageClassName": "efs"}}
    objects = [
        deployment(spec),
        obj("apps/v1", "StatefulSet", spec={"replicas": 2, "volumeClaimTemplates": [claim]}),
        ingress(tls=[{"hosts": ["a.test"], "secretName": "tls"}], ingressClassName="alb"),
        obj("gateway.networking.k8s.io/v1", "HTTPRoute", spec={"parentRefs": [{"name": "edge", "port": 80}]}),
        obj("external-secrets.io/v1", "ExternalSecret", "vault", spec={"target": {"template": {"data": {"A": "b"}}}}),
        obj("example.com/v1", "Mail", spec={"template": "Hello"}),
    ]
    rng = random.Random(130)
    for _ in range(300):
        damaged = [each | {"spec": damage(each["spec"], rng)} for each in objects]
        inventory, provided = Inventory(damaged, "shop"), provide(*damaged)
        assert len(Shape.choose(inventory).nodes.labels) >= 4
        assert all(
            map(str, [*find_lacks(inventory, ()), *list_missing_keys(inventory, ()), *find_oversized(inventory)])
        )
        assert any("mail/web" in each for each in providing.list_gaps(inventory, list(provided.values())))

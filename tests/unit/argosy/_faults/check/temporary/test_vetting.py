"""Test which objects end a check before its cluster starts, because their pods could not start in production."""

import contextlib
import json
from pathlib import Path

import pytest

from argosy._base import yaml_io
from argosy._faults.check.judging.acceptance import Acceptance, Policy
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import Installation, Source
from argosy._faults.check.options.parsing import parse_installation
from argosy._faults.check.temporary.helm import Chart
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.check.temporary.stand_ins.inventory import Inventory
from argosy._faults.check.temporary.stand_ins.lacks import find_lacks
from argosy._faults.check.temporary.vetting import NoPods, Vetting
from argosy._faults.errors import SetupError
from tests.unit.argosy._faults.check.temporary.test_stand_ins import deployment, ingress, obj

NEEDS_KEY = deployment("containers: [{env: [{name: A, valueFrom: {secretKeyRef: {name: db, key: password}}}]}]")


@pytest.fixture(autouse=True)
def _work_in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read(*objects: dict, **fields: object) -> tuple[Sources, Installation]:
    Path("all.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    installation = parse_installation(Installation([Source("all.yaml")], **fields))
    return Sources(installation, "default", Path()), installation


def list_doubts(sources: Sources, installation: Installation, *, has_cluster: bool = False) -> list[str]:
    logbook = Logbook("")
    try:
        Vetting(sources, installation, Policy(), logbook).vet([] if has_cluster else sources.parts)
    except NoPods:
        assert logbook.doubts
        return logbook.doubts
    assert not logbook.doubts
    return []


def vet(*objects: dict, **fields: object) -> str:
    return "\n".join(list_doubts(*read(*objects, **fields)))


def custom(kind: str, spec: str, name: str = "db") -> dict:
    group = {"Certificate": "cert-manager.io"}.get(kind, "external-secrets.io")
    return obj(f"{group}/v1", kind, name, spec=yaml_io.load(spec))


def test_each_kind_must_be_declared_and_the_printed_line_does_that() -> None:
    pods = deployment("""
        serviceAccountName: irsa
        imagePullSecrets: [{name: registry}]
        containers: [{envFrom: [{secretRef: {name: sentry, optional: true}}, {configMapRef: {name: settings}}]}]
        volumes: [{name: a, persistentVolumeClaim: {claimName: files}}, {configMap: {name: kube-root-ca.crt}}]
    """)
    objects = pods, ingress(tls=[{"secretName": "edge"}])
    (line,) = (each for each in vet(*objects, provided=["pvc/files"]).splitlines() if each.startswith("provided:"))
    assert line == "provided: [pvc/files, configmap/settings, serviceaccount/irsa, secret/edge]"
    assert vet(*objects, **yaml_io.load(line)) == ""
    assert "the PersistentVolumeClaim files, which the chart lacks" in vet(*objects)


@pytest.mark.parametrize(
    ("maker", "problem"),
    [
        (custom("ExternalSecret", "data: [{secretKey: password}]"), None),
        (custom("ExternalSecret", "{target: {name: db}, dataFrom: [{}]}", "vault"), None),
        (custom("ClusterExternalSecret", "{externalSecretName: db}", "vault"), None),
        (custom("SealedSecret", "encryptedData: {password: x}"), None),
        (custom("Certificate", "secretName: db", "web"), None),
        (custom("SecretProviderClass", "secretObjects: [{secretName: db, data: [{key: password}]}]", "a"), None),
        (custom("VaultStaticSecret", "destination: {name: db, create: true}", "a"), None),
        (ingress({"cert-manager.io/issuer": "a"}, tls=[{"secretName": "db"}]), None),
        (custom("VaultStaticSecret", "destination: {name: db}"), "which the chart lacks"),
        (custom("ExternalSecret", "target: {name: other}"), "which the chart lacks"),
        (custom("ExternalSecret", "target: {creationPolicy: Merge}"), "which the chart lacks"),
        (custom("ExternalSecret", "target: {name: bd}"), "it has the Secret bd from externalsecret/db"),
        (custom("ExternalSecret", "data: [{secretKey: pasword}]"), "from externalsecret/db, which has only pasword"),
        (obj("v1", "Secret", "db", stringData={"user": "a"}), "key password of the Secret db, which has only user"),
        (obj("v1", "Secret", "db", metadata={"namespace": "other"}), "it has the Secret db in the namespace other"),
        (obj("v1", "ConfigMap", "db"), "it has the ConfigMap db"),
    ],
)
def test_only_an_object_that_would_create_the_secret_with_its_key_accounts_for_it(maker: dict, problem: str) -> None:
    doubts = vet(NEEDS_KEY, maker)
    assert problem in doubts if problem else not doubts


@pytest.mark.parametrize(
    ("wanted", "rendered", "is_similar"),
    [
        ("api-kyes", "api-keys", True),
        ("shop-apy", "shop-api", True),
        ("upload", "uploads", True),
        ("apikeys", "api-keys", True),
        ("keys", "shop-keys", True),
        ("release-matrix-synapse-db", "release-matrix-synapse-tls", False),
        ("stripe", "shop", False),
    ],
)
def test_a_likely_misspelling_is_named_and_gets_no_line(wanted: str, rendered: str, is_similar: bool) -> None:
    secret = obj("v1", "Secret", rendered)
    doubts = vet(deployment({"volumes": [{"secret": {"secretName": wanted}}]}), secret)
    assert (f"it has the Secret {rendered}" in doubts, "\nprovided: [" in doubts) == (is_similar, not is_similar)
    assert bool(vet(deployment({"imagePullSecrets": [{"name": wanted}]}), secret)) == is_similar


def test_the_claims_of_a_statefulset_are_not_lacking() -> None:
    owner = obj("apps/v1", "StatefulSet", "db", spec={"volumeClaimTemplates": [{"metadata": {"name": "data"}}]})
    assert vet(owner, deployment("volumes: [{name: a, persistentVolumeClaim: {claimName: data-db-0}}]")) == ""


def test_what_a_hook_or_a_setup_may_create_is_awaited_without_a_stand_in() -> None:
    role = obj("rbac.authorization.k8s.io/v1", "Role", rules=[{"resources": ["secrets"], "verbs": ["create"]}])
    assert vet(NEEDS_KEY, role) == "" and find_lacks(Inventory([NEEDS_KEY, role], "default"), ())
    Path("seed.sh").write_text("kubectl create secret generic db --from-literal=password=a")
    Path("login.sh").write_text("kubectl get secret db")
    assert vet(NEEDS_KEY, setups=["sh seed.sh"]) == ""
    assert "which the chart lacks" in vet(NEEDS_KEY, setups=["sh login.sh"])


def test_a_chart_that_asks_the_cluster_is_judged_once_there_is_one() -> None:
    sources, installation = read(NEEDS_KEY)
    (part,) = sources.parts
    part.chart = Chart(Source("chart"), "chart", "shop")
    (template := Path("chart/templates/a.yaml")).parent.mkdir(parents=True)
    template.write_text('{{ if lookup "v1" "Namespace" "" "a" }}\nkind: Service')
    assert list_doubts(sources, installation)
    template.write_text('{{ if .Capabilities.APIVersions.Has "external-secrets.io/v1" }}\nkind: ExternalSecret')
    assert not list_doubts(sources, installation) and list_doubts(sources, installation, has_cluster=True)
    part.chart, part.problem = None, SetupError("it needs a cluster")
    assert not list_doubts(sources, installation)


@pytest.mark.parametrize(
    ("containers", "advice"),
    [
        (
            "containers: [{name: a, resources: {requests: {cpu: 500}}}]",
            "500m instead of 500 in resources.requests.cpu",
        ),
        ("initContainers: [{name: a, resources: {limits: {cpu: '500'}}}]", "500m instead of 500 in resources.limits"),
        ("containers: [{name: a, resources: {requests: {memory: 500Ti}}}]", "500Mi instead of 500Ti"),
        ("containers: [{resources: {requests: {cpu: 250}}}, {resources: {requests: {cpu: 250}}}]", "lower the"),
    ],
)
def test_a_request_that_no_machine_grants_ends_the_check_unless_it_is_accepted(containers: str, advice: str) -> None:
    large = deployment("containers: [{resources: {requests: {cpu: 96, memory: 1Ti}, limits: {cpu: 500}}}]", "large")
    logbook, given = Logbook(""), read(deployment(containers), large)
    for accepted, outcome in (
        ("deployment/large", pytest.raises(NoPods)),
        ("deployment/web", contextlib.nullcontext()),
    ):
        with outcome:
            Vetting(*given, Policy([Acceptance(f"request-exceeds-any-machine {accepted}")]), logbook).vet([])
    (defect,) = logbook.defects
    assert (defect.workload, logbook.doubts) == ("deployment/web", []) and advice in defect.advice

"""Test that kinds reject the same fields as kube-apiserver, in cases that `tests.peers.writes` has found."""

import pytest
import yaml

from tests.unit.argosy._kube.kinds.rules import (
    create_errors,
    kind_of,
    prepare_for_create,
    update_errors,
    workload_spec,
)

ISCSI = f"iscsi: {{targetPortal: {'x' * 64}, iqn: 'iqn.2001-04.a:b', initiatorName: 'iqn.2001-04.a:c'}}"
CONTAINER = {"name": "c", "image": "i"}


def rejected(kind, obj, prefix):
    return {error.partition(": ")[0].removeprefix(prefix) for error in create_errors(kind, obj)}


def parse(fields):
    return yaml.safe_load(f"{{{fields}}}")


@pytest.mark.parametrize(
    ("source", "fields"),
    [
        ("awsElasticBlockStore: {volumeID: a, partition: -1}", "awsElasticBlockStore.partition"),
        ("gcePersistentDisk: {pdName: a, partition: 256}", "persistentDisk.partition"),
        ("gcePersistentDisk: {pdName: a, partition: 255}", ""),
        ("azureDisk: {diskName: a, diskURI: 'https://a', kind: ''}", "azureDisk.kind"),
        ("cinder: {volumeID: a, secretRef: {}}", "cinder.secretRef.name"),
        ("storageos: {volumeName: a.b, volumeNamespace: A}", "storageos.volumeName storageos.volumeNamespace"),
        ("flexVolume: {driver: a, options: {K8s.io/a: b, ak8s.io/a: b}}", "flexVolume.options[K8s.io/a]"),
        ("gitRepo: {repository: a, directory: ../a}", "gitRepo.directory"),
        ("quobyte: {volume: a, registry: 'fd00::1'}", "quobyte.registry"),
        (f"quobyte: {{volume: a, registry: 'a:1', tenant: {'x' * 65}}}", "quobyte.tenant"),
        (ISCSI, "name"),
        (
            "projected: {sources: [{serviceAccountToken: {}}]}",
            "projected.path projected.sources[0].serviceAccountToken",
        ),
        ("downwardAPI: {items: [{path: /a}]}", "downwardAPI downwardAPI.path"),
        ("configMap: {}, secret: {}", "configMap secret.secretName"),
        (
            "projected: {sources: [{configMap: {name: a}, secret: {}}]}",
            "projected.sources[0] projected.sources[0].secret.name",
        ),
    ],
)
def test_pod_volumes(source, fields):
    pod = {"spec": {"containers": [CONTAINER], "volumes": [parse(f"name: v, {source}")]}}
    assert rejected("Pod", pod, "spec.volumes[0].") == set(fields.split())


@pytest.mark.parametrize(
    ("source", "field"),
    [
        ("glusterfs: {endpoints: a, path: a, endpointsNamespace: A}", "glusterfs.endpointsNamespace"),
        ("azureFile: {secretName: a, shareName: a, secretNamespace: ''}", "azureFile.secretNamespace"),
        ("storageos: {volumeName: a, secretRef: {name: a}}", "storageos.secretRef.namespace"),
        (ISCSI, "iscsi.targetportal"),
    ],
)
def test_persistent_volumes(source, field):
    spec = parse(f"accessModes: [ReadWriteOnce], capacity: {{storage: 1Gi}}, {source}")
    assert rejected("PersistentVolume", {"spec": spec}, "spec.") == {field}


def test_an_inline_volume_lacks_the_fields_of_a_persistent_volume():
    extra = parse("claimRef: {}, storageClassName: a, volumeMode: Block, persistentVolumeReclaimPolicy: Delete")
    volume = parse("accessModes: [ReadWriteOnce], csi: {driver: a, volumeHandle: a}") | extra
    spec = {"attacher": "a", "nodeName": "a", "source": {"inlineVolumeSpec": volume}}
    assert rejected("VolumeAttachment", {"spec": spec}, "spec.source.inlineVolumeSpec.") == set(extra)


def test_ephemeral_containers():
    added = parse("name: e, image: i, lifecycle: {}, resources: {claims: [{name: a}]}")
    pod = {"spec": {"containers": [CONTAINER], "ephemeralContainers": [added]}}
    assert rejected("Pod", pod, "spec.ephemeralContainers[0].") > {"lifecycle", "resources.claims[0]"}


def test_an_init_container_may_ask_for_a_restart_on_resize_before_1_36(emulate):
    first = parse("name: i, image: i, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]")
    pod = {"spec": {"containers": [CONTAINER], "initContainers": [first]}}
    assert create_errors("Pod", pod)
    emulate("1.35")
    assert not create_errors("Pod", pod)


def test_claim_templates_come_first_among_the_volumes_of_a_stateful_set():
    spec = workload_spec(volumeClaimTemplates=[{"metadata": {"name": "A"}}])
    spec["template"]["spec"]["volumes"] = [{"name": "v"}]
    assert "volumes[0].name" in rejected("StatefulSet", {"spec": spec}, "spec.template.spec.")


def test_only_the_labels_and_annotations_of_a_suspended_jobs_template_metadata_can_change(emulate):
    emulate("1.34")

    def job(metadata):
        return {"spec": {"suspend": True, "template": {"metadata": metadata, "spec": {}}}}

    assert not update_errors("Job", job({"labels": {"a": "b"}}), job({"annotations": {"a": "b"}}))
    assert update_errors("Job", job({"name": "a"}), job({}))


@pytest.mark.parametrize(
    ("kind", "ingress", "field"),
    [
        ("Ingress", {"hostname": "010.1.2.3"}, "hostname"),
        ("Service", {"hostname": "010.1.2.3"}, "hostname"),
        ("Service", {"ip": "10.1.2.3", "ipMode": ""}, "ipMode"),
    ],
)
def test_load_balancer_status(kind, ingress, field):
    obj = {"spec": {"type": "LoadBalancer"}, "status": {"loadBalancer": {"ingress": [ingress]}}}
    kind_of(kind).default(obj)
    assert [error.field for error in kind_of(kind).validate_status_update(obj, {})] == [
        f"status.loadBalancer.ingress[0].{field}"
    ]


def test_a_status_update_keeps_the_template_generation_of_a_daemon_set():
    old = prepare_for_create("DaemonSet", {"spec": workload_spec()})
    new = {"metadata": {}}
    kind_of("DaemonSet").prepare_status_update(new, old, "now")
    assert new["metadata"]["annotations"] == {"deprecated.daemonset.template.generation": "1"}


def test_conditions_of_a_csr_get_times_and_keep_their_last_transition():
    failed = {"type": "Failed", "status": "True"}
    old = {"status": {"conditions": [failed | {"lastTransitionTime": "then"}]}}
    new = {"status": {"conditions": [failed, {"type": "Other", "status": "True"}]}}
    kind_of("CertificateSigningRequest").prepare_status_update(new, old, "now")
    times = [(item["lastUpdateTime"], item["lastTransitionTime"]) for item in new["status"]["conditions"]]
    assert times == [("now", "then"), ("now", "now")]


def test_1_33_accepts_any_stateful_set_pod_and_any_api_version_of_a_scale_target(emulate):
    spec = workload_spec(volumeClaimTemplates=[{}])
    spec["template"]["spec"] = {"restartPolicy": "Never"}
    hpa = {"spec": parse("maxReplicas: 1, scaleTargetRef: {kind: Deployment, name: a}")}
    assert create_errors("HorizontalPodAutoscaler", hpa)
    assert "containers" in rejected("StatefulSet", {"spec": spec}, "spec.template.spec.")
    emulate("1.33")
    assert not create_errors("HorizontalPodAutoscaler", hpa)
    assert rejected("StatefulSet", {"spec": spec}, "spec.template.spec.") == {"restartPolicy"}


def test_a_repeated_condition_completes_a_job():
    job = {"status": {"conditions": [{"type": "Complete", "status": status} for status in ("False", "True")]}}
    assert "status.completionTime" in [error.field for error in kind_of("Job").validate_status_update(job, {})]


def test_an_external_name_service_has_not_even_an_empty_ip_family_policy():
    spec = parse("type: ExternalName, externalName: a, ipFamilyPolicy: ''")
    assert rejected("Service", {"spec": spec}, "spec.") == {"ipFamilyPolicy"}


def test_each_label_key_that_must_both_match_and_mismatch_is_rejected():
    terms = "requiredDuringSchedulingIgnoredDuringExecution"
    term = parse("topologyKey: a, labelSelector: {}, matchLabelKeys: [a, a], mismatchLabelKeys: [a]")
    template = {"spec": {"containers": [CONTAINER], "affinity": {"podAffinity": {terms: [term]}}}}
    prefix = f"template.spec.affinity.podAffinity.{terms}[0].matchLabelKeys"
    assert rejected("PodTemplate", {"template": template}, prefix) == {"[0]", "[1]"}


def test_1_33_requires_the_status_of_a_cron_jobs_pod_condition(emulate):
    def rejected_fields():
        job = parse("podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}")
        job["template"] = {"spec": {"containers": [CONTAINER], "restartPolicy": "Never"}}
        cron_job = {"spec": {"schedule": "@daily", "jobTemplate": {"spec": job}}}
        return rejected("CronJob", cron_job, "spec.jobTemplate.spec.podFailurePolicy.")

    emulate("1.34")
    assert not rejected_fields()
    emulate("1.33")
    assert rejected_fields() == {"rules[0].onPodConditions[0].status"}


@pytest.mark.parametrize(
    ("addresses", "change", "message"),
    [
        ("None", "ipFamilyPolicy: ''", 'Unsupported value: ""'),
        ("None", "ipFamilies: [IPv4]", "to release the secondary IP family"),
        ("None", "ipFamilies: [IPv4], ipFamilyPolicy: SingleStack", None),
        ("None", "", None),
        ("10.96.0.5 fd00::5", "ipFamilies: [IPv4]", "to release the secondary IP family"),
        ("10.96.0.5 fd00::5", "clusterIPs: [10.96.0.5]", "to release the secondary cluster IP"),
        ("10.96.0.5 fd00::5", "ipFamilyPolicy: SingleStack", None),
    ],
)
def test_updates_of_a_dual_stack_service(addresses, change, message):
    def service(fields):
        spec = parse(f"ports: [{{port: 80}}], clusterIP: {addresses.split()[0]}, {fields}")
        return prepare_for_create("Service", {"spec": spec})

    old = service(f"ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], clusterIPs: {addresses.split()}")
    kind, new = kind_of("Service"), service(change)
    kind.prepare_update(new, old)
    found = [(error.field, message in str(error)) for error in kind.validate(new) + kind.validate_update(new, old)]
    assert found == ([("spec.ipFamilyPolicy", True)] if message else [])


POD_AFFINITY_TERM = "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{%s}]}}"


@pytest.mark.parametrize(
    ("template", "field"),
    [
        ("schedulingGates: [{name: a}], %s", "affinity"),
        ("topologySpreadConstraints: [{%s}]", "labelSelector"),
        (POD_AFFINITY_TERM, "labelSelector"),
        (POD_AFFINITY_TERM, "namespaceSelector"),
        ("volumes: [{ephemeral: {volumeClaimTemplate: {spec: {%s}}}}]", "selector"),
    ],
)
def test_a_pod_update_cannot_add_an_empty_struct(template, field):
    new, old = ({"spec": parse(template % fields)} for fields in (f"{field}: {{}}", ""))
    assert [error.field for error in kind_of("Pod").validate_update(new, old)] == ["spec"]

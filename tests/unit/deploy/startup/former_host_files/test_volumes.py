"""Test which volumes of a cluster from before 0.9.0 get the host's files on which node."""

from argosy._kube.objects import times
from argosy._kube.scheduling.uncopied_volumes import Volume
from argosy.deploy.startup.former_host_files.volumes import Objects, find_volumes

BEFORE, UPGRADE, AFTER = (f"2027-01-0{day}T00:00:00Z" for day in (1, 2, 3))


def build(spec: dict, created: str = BEFORE, **metadata) -> dict:
    return {"metadata": {"name": "a", "namespace": "default", "creationTimestamp": created, **metadata}, "spec": spec}


def use(path: str = "", **spec) -> dict:
    source = {"hostPath": {"path": path}} if path else {"persistentVolumeClaim": {"claimName": "db"}}
    return {"volumes": [{"name": "v", **source}], "containers": [{"volumeMounts": [{"name": "v"}]}], **spec}


def test_pods_workloads_and_pvs_count_on_the_nodes_that_they_can_use() -> None:
    running = {"status": {"phase": "Running"}}
    claim = {"namespace": "default", "name": "db"}
    objects = Objects(
        nodes=[{"metadata": {"name": name, "labels": {"disk": name}}} for name in ("one", "two")],
        pods=[
            *(build(use(path, nodeName="one")) | running for path in ("/srv//pod/", "", "/", "/var/own")),
            build(use("/srv/later", nodeName="one"), AFTER),
        ],
        persistent_volumes=[build({"local": {"path": "/mnt/pv"}, "claimRef": claim})],
        daemon_sets=[build({"template": {"spec": use("/opt/agent")}})],
        other_workloads=[
            build({"replicas": 0, "template": {"spec": use("/srv/idle", nodeSelector={"disk": "two"})}}),
            build({"jobTemplate": {"spec": {"template": {"spec": use("/srv/nightly")}}}}),
            build(
                {"template": {"spec": use("/srv/old")}}, ownerReferences=[{"kind": "Deployment", "controller": True}]
            ),
        ],
    )
    one, two = (find_volumes(objects, name, times.parse_rfc3339(UPGRADE)) for name in ("one", "two"))
    common = {"/opt/agent": Volume(), "/srv/nightly": Volume(holds_data=True)}
    assert one == common | dict.fromkeys(("/srv/pod", "/mnt/pv"), Volume(holds_data=True, is_in_use=True))
    assert two == common | dict.fromkeys(("/srv/idle", "/mnt/pv"), Volume(holds_data=True))

"""A kopf operator whose result depends on which events it sees (rabbitmq/cluster-operator#758).

It ignores a request to scale down. So scaling from 1 to 3 to 2 ends with 3 replicas, or with 2 if both changes arrive
as one. The fix always follows the spec.
"""

import kopf
from common import FIXED, GROUP, VERSION, stateful_set
from kubernetes import client


@kopf.on.create(GROUP, VERSION, "queues", backoff=0.5)
@kopf.on.update(GROUP, VERSION, "queues", backoff=0.5)
def scale(name: str, namespace: str, spec: kopf.Spec, logger: kopf.Logger, **_: object) -> None:
    apps = client.AppsV1Api()
    try:
        current = apps.read_namespaced_stateful_set(name, namespace)
    except client.ApiException as error:
        if error.status != 404:
            raise
        wanted = stateful_set(name, spec["replicas"])
        kopf.adopt(wanted)
        apps.create_namespaced_stateful_set(namespace, wanted)
        return
    if spec["replicas"] < current.spec.replicas and not FIXED:
        logger.warning("Scaling down is not supported.")
        return
    apps.patch_namespaced_stateful_set(name, namespace, {"spec": {"replicas": spec["replicas"]}})


kopf.configure()
kopf.run(standalone=True, clusterwide=True)

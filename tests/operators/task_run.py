"""A kopf operator that fails a task if the response to creating its pod is lost (tektoncd/pipeline#4741).

It retries server errors, and takes any other error to mean that the task is invalid. The retry of a create that did
succeed gets AlreadyExists. The fix accepts that.
"""

import kopf
from common import FIXED, GROUP, VERSION, pod_spec
from kubernetes import client


@kopf.on.create(GROUP, VERSION, "taskruns", backoff=0.5)
def start(name: str, namespace: str, patch: kopf.Patch, **_: object) -> None:
    pod = {"metadata": {"name": f"{name}-pod"}, "spec": pod_spec()}
    kopf.adopt(pod)
    try:
        client.CoreV1Api().create_namespaced_pod(namespace, pod)
    except client.ApiException as error:
        if error.status >= 500 or error.status == 429:
            raise
        if not (FIXED and '"AlreadyExists"' in str(error.body)):
            patch.status["phase"] = "Failed"
            raise kopf.PermanentError(f"The pod could not be created: {error.reason}") from error
    patch.status["phase"] = "Running"


kopf.configure()
kopf.run(standalone=True, clusterwide=True)

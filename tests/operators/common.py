"""What the sample operators share. Each reproduces a public bug, and runs its fixed version if FIXED=1 is set."""

import os

FIXED = os.environ.get("FIXED") == "1"
GROUP, VERSION = "example.com", "v1"


def pod_spec() -> dict:
    """Return the spec of a pod that does nothing and stops at once."""
    container = {"name": "main", "image": "busybox:1.35", "command": ["sleep", "9999"]}
    return {"containers": [container], "terminationGracePeriodSeconds": 0}


def stateful_set(name: str, replicas: int, **more_spec: object) -> dict:
    """Return a StatefulSet whose pods have the label `app: NAME`."""
    template = {"metadata": {"labels": {"app": name}}, "spec": pod_spec()}
    spec = {"replicas": replicas, "serviceName": name, "selector": {"matchLabels": {"app": name}}}
    spec |= {"podManagementPolicy": "Parallel", "template": template, **more_spec}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": spec}


def claim_spec(size: str) -> dict:
    """Return the spec of a PersistentVolumeClaim in the storage class `manual`."""
    return {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "manual",
        "resources": {"requests": {"storage": size}},
    }

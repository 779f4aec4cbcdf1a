"""An operator on the official client that deletes live data after a restart onto a stale view.

Its finalizer deletes claims by the Ensemble's name. A stale API server can show it the deletion of an earlier
Ensemble with that name (pravega/zookeeper-operator#312, k8ssandra/cass-operator#118). The fix selects claims by UID.
"""

from common import FIXED, claim_spec
from with_client import core, run_informer, set_finalizers

FINALIZER = "example.com/delete-claims"


def reconcile(ensemble: dict) -> None:
    metadata = ensemble["metadata"]
    name, namespace, finalizers = metadata["name"], metadata["namespace"], metadata.get("finalizers", [])
    if "deletionTimestamp" in metadata:
        if FINALIZER in finalizers:
            selector = f"ensemble-uid={metadata['uid']}" if FIXED else f"ensemble={name}"
            for claim in core.list_namespaced_persistent_volume_claim(namespace, label_selector=selector).items:
                core.delete_namespaced_persistent_volume_claim(claim.metadata.name, namespace)
            set_finalizers("ensembles", ensemble, [other for other in finalizers if other != FINALIZER])
    elif FINALIZER not in finalizers:
        set_finalizers("ensembles", ensemble, [*finalizers, FINALIZER])
    elif not core.list_namespaced_persistent_volume_claim(namespace, label_selector=f"ensemble={name}").items:
        create_claim(metadata)


def create_claim(owner: dict) -> None:
    labels = {"ensemble": owner["name"], "ensemble-uid": owner["uid"]}
    claim = {"metadata": {"name": f"data-{owner['name']}", "labels": labels}, "spec": claim_spec("1Gi")}
    core.create_namespaced_persistent_volume_claim(owner["namespace"], claim)


run_informer("ensembles", reconcile)

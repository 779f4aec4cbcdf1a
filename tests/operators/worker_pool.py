"""An SDK operator that creates too many pods if its watch lags (ray-project/kuberay#715).

It counts pods in its cache, which may not show the ones that it has just created, and later deletes the surplus. The
fix reads from the API server. scylladb/scylla-operator#2492 has the same cause.
"""

from common import FIXED, GROUP, VERSION, pod_spec
from with_sdk import get_or_none, owned_by, run

from argosy import Context, Controller, JsonObject, ResourceName, meta

POOLS = ResourceName(GROUP, VERSION, "workerpools")
PODS = ResourceName("", "v1", "pods")


class WorkerPools(Controller[None]):
    name, watches, writes = "worker-pools", (POOLS, PODS), (POOLS, PODS)

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        self.enqueue_changes(self.informer(POOLS))
        self.informer(PODS).add_handler(added=self.enqueue_pool, deleted=self.enqueue_pool)

    def enqueue_pool(self, pod: JsonObject) -> None:
        if pool_name := meta.labels(pod).get("pool"):
            self.queue.add(f"{meta.namespace(pod)}/{pool_name}")

    async def reconcile(self, key: str) -> None:
        namespace, name = meta.split_key(key)
        if FIXED:
            pool = await get_or_none(self.reader(POOLS), key)
            pods = (await self.reader(PODS).list(namespace=namespace, labels=f"pool={name}")).items
        else:
            pool = self.informer(POOLS).get(key)
            pods = [pod for pod in self.informer(PODS).list(namespace) if meta.labels(pod).get("pool") == name]
        if pool is None:
            return
        pods = [pod for pod in pods if not meta.is_deleting(pod)]
        replicas = meta.spec(pool)["replicas"]
        for _ in range(replicas - len(pods)):
            metadata = {"generateName": f"{name}-", "labels": {"pool": name}}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec()}
            await self.writer(PODS).create(owned_by(pool, pod))
        for pod in pods[replicas:]:
            await self.writer(PODS).delete(meta.name(pod), namespace=namespace)
        if meta.status(pool).get("replicas") != replicas:
            await self.writer(POOLS).update_status({**pool, "status": {"replicas": replicas}})


run(WorkerPools)

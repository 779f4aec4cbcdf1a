"""An SDK operator that fails for good after a conflict on a status update (rancher/eks-operator#848 and #35).

It refuses to provision a cluster whose name is taken. If the status update after provisioning fails, the retry finds
the name taken by its own cluster. The fix recognizes that cluster. A ConfigMap stands for the cloud's resource.
"""

from common import FIXED, GROUP, VERSION
from with_sdk import get_or_none, owned_by, run

from argosy import Context, Controller, ResourceName, meta

CLUSTERS = ResourceName(GROUP, VERSION, "hostedclusters")
CONFIG_MAPS = ResourceName("", "v1", "configmaps")


class HostedClusters(Controller[None]):
    name, watches, writes = "hosted-clusters", (CLUSTERS,), (CLUSTERS, CONFIG_MAPS)

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        self.enqueue_changes(self.informer(CLUSTERS))

    async def reconcile(self, key: str) -> None:
        cluster = await get_or_none(self.reader(CLUSTERS), key)
        if cluster is None or meta.status(cluster).get("phase"):
            return
        status = {"phase": "Active"}
        existing = await get_or_none(self.reader(CONFIG_MAPS), key)
        if existing is None:
            metadata, data = {"name": meta.name(cluster)}, {"region": meta.spec(cluster)["region"]}
            provisioned = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
            await self.writer(CONFIG_MAPS).create(owned_by(cluster, provisioned))
        elif not (FIXED and meta.is_controlled_by(existing, cluster)):
            status = {"phase": "Failed", "message": "a cluster with this name already exists"}
        await self.writer(CLUSTERS).update_status({**cluster, "status": status})


run(HostedClusters)

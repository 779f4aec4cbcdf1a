"""An SDK operator that loses a volume resize if it crashes between two writes (rabbitmq/cluster-operator#782).

A StatefulSet's claim templates are immutable, so the operator deletes the StatefulSet, grows the claims and creates
it again. Only the old StatefulSet shows that a resize is due. The fix deletes it last.
"""

from common import FIXED, GROUP, VERSION, claim_spec, stateful_set
from with_sdk import get_or_none, owned_by, run

from argosy import Context, Controller, JsonObject, ResourceName, meta

BROKERS = ResourceName(GROUP, VERSION, "brokers")
STATEFUL_SETS = ResourceName("apps", "v1", "statefulsets")
CLAIMS = ResourceName("", "v1", "persistentvolumeclaims")


class Brokers(Controller[None]):
    name, watches, writes = "brokers", (BROKERS, STATEFUL_SETS), (STATEFUL_SETS, CLAIMS)

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        for resource in self.watches:
            self.enqueue_changes(self.informer(resource))

    async def reconcile(self, key: str) -> None:
        broker = self.informer(BROKERS).get(key)
        if broker is None:
            return
        size_gi = meta.spec(broker)["sizeGi"]
        current = await get_or_none(self.reader(STATEFUL_SETS), key)
        if current is None:
            claim = {"metadata": {"name": "data"}, "spec": claim_spec(f"{size_gi}Gi")}
            wanted = stateful_set(meta.name(broker), 1, volumeClaimTemplates=[claim])
            await self.writer(STATEFUL_SETS).create(owned_by(broker, wanted))
        elif not meta.is_deleting(current) and template_size_gi(current) < size_gi:
            if FIXED:
                await self.grow_claim(broker)
                await self.delete_keeping_pods(current)
            else:
                await self.delete_keeping_pods(current)
                await self.grow_claim(broker)

    async def grow_claim(self, broker: JsonObject) -> None:
        patch = {"spec": {"resources": {"requests": {"storage": f"{meta.spec(broker)['sizeGi']}Gi"}}}}
        await self.writer(CLAIMS).patch(f"data-{meta.name(broker)}-0", patch, namespace=meta.namespace(broker))

    async def delete_keeping_pods(self, current: JsonObject) -> None:
        name, namespace = meta.name(current), meta.namespace(current)
        await self.writer(STATEFUL_SETS).delete(name, namespace=namespace, propagation="Orphan")


def template_size_gi(current: JsonObject) -> int:
    (template,) = meta.spec(current)["volumeClaimTemplates"]
    return int(template["spec"]["resources"]["requests"]["storage"].removesuffix("Gi"))


run(Brokers)

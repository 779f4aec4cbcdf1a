"""An SDK operator whose database has two primaries if the first is isolated (cloudnative-pg/cloudnative-pg#7407).

The operator promotes a replica when no replica can reach the primary, but nothing tells the old primary. The fix is a
liveness probe that restarts a primary, as a replica, when it can reach no peer.
"""

from common import FIXED, GROUP, VERSION, stateful_set
from with_sdk import get_or_none, owned_by, run

from argosy import Context, Controller, JsonObject, Pods, ResourceName, meta

DATABASES = ResourceName(GROUP, VERSION, "databases")
STATEFUL_SETS = ResourceName("apps", "v1", "statefulsets")
SERVICES = ResourceName("", "v1", "services")
INSTANCES = 3
SERVE = "mkdir -p /data; echo replica >/data/role; exec httpd -f -p 5432 -h /data"
CHECK_ISOLATION = """grep -q primary /data/role || exit 0
for peer; do
  [ "${peer%%.*}" != "$HOSTNAME" ] && timeout 1 wget -qO- "http://$peer:5432/role" && exit 0
done
exit 1"""


class Databases(Controller[None]):
    name, watches, writes = "databases", (DATABASES,), (DATABASES, STATEFUL_SETS, SERVICES)

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        self.pods: Pods = context.client.pods
        self.enqueue_changes(self.informer(DATABASES))

    async def reconcile(self, key: str) -> float | None:
        database = await get_or_none(self.reader(DATABASES), key)
        if database is None:
            return None
        namespace, name = meta.split_key(key)
        await self.writer(SERVICES).apply(owned_by(database, service(name)), field_manager=self.name)
        current = await self.writer(STATEFUL_SETS).apply(owned_by(database, instances(name)), field_manager=self.name)
        primary = meta.status(database).get("primary")
        if primary is None and meta.status(current).get("readyReplicas") != INSTANCES:
            return 1
        replicas = [pod for pod in pod_names(name) if pod != primary]
        if primary is None or not await self.is_reachable(primary, replicas, database):
            await self.pods.exec(replicas[0], ["sh", "-c", "echo primary >/data/role"], namespace=namespace)
            await self.writer(DATABASES).update_status({**database, "status": {"primary": replicas[0]}})
        return 1

    async def is_reachable(self, primary: str, replicas: list[str], database: JsonObject) -> bool:
        namespace = meta.namespace(database)
        address = meta.status(await self.pods.get(primary, namespace=namespace))["podIP"]
        for replica in replicas:
            command = ["timeout", "3", "wget", "-qO-", f"http://{address}:5432/role"]
            if b"primary" in (await self.pods.exec(replica, command, namespace=namespace)).stdout:
                return True
        return False


def pod_names(name: str) -> list[str]:
    return [f"{name}-{index}" for index in range(INSTANCES)]


def service(name: str) -> JsonObject:
    spec = {"clusterIP": "None", "selector": {"app": name}}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def instances(name: str) -> JsonObject:
    wanted = stateful_set(name, INSTANCES)
    (container,) = wanted["spec"]["template"]["spec"]["containers"]
    container["command"] = ["sh", "-c", SERVE]
    if FIXED:
        command = ["sh", "-c", CHECK_ISOLATION, "sh", *(f"{pod}.{name}" for pod in pod_names(name))]
        container["livenessProbe"] = {"exec": {"command": command}, "periodSeconds": 1, "timeoutSeconds": 5}
    return wanted


run(Databases)
